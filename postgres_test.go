package pawl_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/pgstore"
)

// This is ExampleExecuteTx with the transaction type of PostgreSQL.
func TestExecuteTxOnPostgreSQL(t *testing.T) {
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	dsn := server.DSN("postgres", "postgres")
	server.Exec(t, `CREATE TABLE accounts (id TEXT PRIMARY KEY, balance NUMERIC);
		INSERT INTO accounts VALUES ('A-1187', 0)`)
	ctx := t.Context()
	store, err := pgstore.Open(ctx, dsn, nil)
	check(err)
	defer store.Close()
	gate, err := pawl.New(ctx, store, nil)
	check(err)
	defer gate.Close()
	request := pawl.Request{
		Under:  pawl.Key("order-17"),
		Caller: pawl.Caller{Principal: "alice"},
		Intent: Credit{Account: "A-1187", Amount: "250.00"},
	}
	for range 2 {
		op, err := pawl.ExecuteTx(ctx, gate, request,
			func(ctx context.Context, tx pgx.Tx, c pawl.Call[Credit]) (any, error) {
				_, err := tx.Exec(ctx, "UPDATE accounts SET balance = balance + $1 WHERE id = $2",
					c.Intent.Amount, c.Intent.Account)
				return nil, err
			})
		if err != nil || op.Status != pawl.StatusSucceeded {
			t.Errorf("ExecuteTx returned %+v and %v", op, err)
		}
	}
	server.Await(t, "SELECT balance = 250 FROM accounts")
}
