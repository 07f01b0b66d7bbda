package pawl_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/jwtgrant"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/sqlitestore"
)

// These examples use Credit, Billing, and outcomeOf from example_test.go.

// The agent gets the approval as a signed token, and sends it with the request.
func ExampleGate_IssueToken() {
	ctx := context.Background()
	store, err := memstore.New(nil)
	check(err)
	dir, err := os.MkdirTemp("", "pawl-")
	check(err)
	defer os.RemoveAll(dir)
	keys, err := jwtgrant.OpenKeys(filepath.Join(dir, "grants.keys")) // creates the file if it is missing
	check(err)
	verifier, err := jwtgrant.NewVerifier(store.Identity().Realm, keys)
	check(err)
	gate, err := pawl.New(ctx, store, &pawl.Config{Verifier: verifier}, pawl.Handle(Billing{}))
	check(err)
	defer gate.Close()

	alice := pawl.Caller{Principal: "alice"}
	credit := Credit{Account: "A-1187", Amount: "250.00"}
	token, err := gate.IssueToken(ctx, keys, pawl.Approval{ID: "ticket-42", By: "bob", For: alice, Intent: credit})
	check(err)
	for range 2 {
		op, err := gate.Execute(ctx, pawl.Request{Under: token, Caller: alice})
		fmt.Println(op.Status, op.Result, err)
	}
	// Output:
	// billing: 250.00 to A-1187
	// succeeded cr_8812 <nil>
	// succeeded cr_8812 <nil>
}

// An action that needs no approval uses an idempotency key, which makes the request safe to retry.
func ExampleKey() {
	ctx := context.Background()
	store, err := memstore.New(nil)
	check(err)
	gate, err := pawl.New(ctx, store, nil, pawl.Handle(Billing{}))
	check(err)
	defer gate.Close()

	shop := pawl.Caller{Principal: "shop"} // one caller for all users, because keys are scoped to the caller
	credit := Credit{Account: "A-1187", Amount: "250.00"}
	for range 2 {
		op, err := gate.Execute(ctx, pawl.Request{Under: pawl.Key("order-17"), Caller: shop, Intent: credit})
		fmt.Println(op.Status, op.Result, err)
	}
	// Output:
	// billing: 250.00 to A-1187
	// succeeded cr_8812 <nil>
	// succeeded cr_8812 <nil>
}

// The call is made here, for example in a queue's worker, and not by a registered handler.
func ExampleExecuteFunc() {
	ctx := context.Background()
	store, err := memstore.New(nil)
	check(err)
	gate, err := pawl.New(ctx, store, nil)
	check(err)
	defer gate.Close()

	var api billingAPI
	request := pawl.Request{
		Under:  pawl.Key("order-17"),
		Caller: pawl.Caller{Principal: "shop"},
		Intent: Credit{Account: "A-1187", Amount: "250.00"},
	}
	for range 2 {
		op, err := pawl.ExecuteFunc(ctx, gate, request,
			func(ctx context.Context, c pawl.Call[Credit]) (pawl.Outcome, error) {
				record, err := api.CreateCredit(ctx, c.OperationID, c.Intent.Account, c.Intent.Amount)
				return outcomeOf(record), err // outcomeOf reads the provider's status
			})
		fmt.Println(op.Status, op.Result, err)
	}
	// Output:
	// billing: 250.00 to A-1187
	// succeeded cr_8812 <nil>
	// succeeded cr_8812 <nil>
}

// The action is a write to the same database. It commits together with its record, or not at all.
func ExampleExecuteTx() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "pawl-")
	check(err)
	defer os.RemoveAll(dir)
	store, err := sqlitestore.Open(ctx, filepath.Join(dir, "shop.db"), nil)
	check(err)
	defer store.Close()
	const accounts = `CREATE TABLE accounts (id TEXT PRIMARY KEY, balance NUMERIC);
		INSERT INTO accounts VALUES ('A-1187', 0)`
	check(store.InTx(ctx, func(ctx context.Context, tx *sqlitestore.Tx, _ driver.Writer) error {
		_, err := tx.ExecContext(ctx, accounts)
		return err
	}))
	gate, err := pawl.New(ctx, store, nil)
	check(err)
	defer gate.Close()

	request := pawl.Request{
		Under:  pawl.Key("order-17"),
		Caller: pawl.Caller{Principal: "shop"},
		Intent: Credit{Account: "A-1187", Amount: "250.00"},
	}
	for range 2 {
		op, err := pawl.ExecuteTx(ctx, gate, request,
			func(ctx context.Context, tx *sqlitestore.Tx, c pawl.Call[Credit]) (any, error) {
				var balance int
				err := tx.QueryRowContext(ctx,
					"UPDATE accounts SET balance = balance + ? WHERE id = ? RETURNING balance",
					c.Intent.Amount, c.Intent.Account).Scan(&balance)
				return balance, err
			})
		fmt.Println(op.Status, op.Result, err)
	}
	// Output:
	// succeeded 250 <nil>
	// succeeded 250 <nil>
}
