package bench

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/pgstore"
)

// inSQLTransaction is inTransaction with database/sql.
func inSQLTransaction(tb testing.TB, dsn string) *bench.Workload {
	p := postgresGate(tb, dsn, pgstore.Options{})
	connect(tb, dsn, createCredits)
	return &bench.Workload{Do: func(ctx context.Context, n int) error {
		r := pawl.Request{Under: pawl.Key(keyOf(n)), Caller: bench.Alice(), Intent: bench.NewCredit()}
		_, err := pawl.ExecuteTx(ctx, p.Gate, r, func(
			ctx context.Context, tx *sql.Tx, c pawl.Call[bench.Credit],
		) (any, error) {
			_, err := tx.ExecContext(ctx, insertCredit, c.OperationID, c.Intent.Account, c.Intent.Amount)
			return "done", err
		})
		return err
	}}
}

func transactionTypes(tb testing.TB, server *pgtest.Server) *group {
	return &group{title: "ExecuteTx with pgx and with database/sql", ratiosOnly: true, subjects: []*bench.Workload{
		withName("`pgx.Tx`", inTransaction(tb, database(tb, server))),
		withName("`*sql.Tx`", inSQLTransaction(tb, database(tb, server))),
	}}
}

// BenchmarkSQL compares the two types of ExecuteTx's transaction.
func BenchmarkSQL(b *testing.B) {
	g := transactionTypes(b, startPostgres(b))
	g.measure(b, 15, 200*time.Millisecond)
	printLines(g.table())
}

// TestEachTransactionTypeRuns runs both for a moment. It checks no times.
func TestEachTransactionTypeRuns(t *testing.T) {
	transactionTypes(t, startPostgres(t)).measure(t, 1, 50*time.Millisecond)
}
