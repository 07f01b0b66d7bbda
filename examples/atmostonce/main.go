// Command atmostonce is the program in docs/quickstarts/at-most-once.md. It refunds an order at most once.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/sqlitestore"
)

// Refund is the intent: the description of the action.
type Refund struct {
	Order  string `json:"order"`
	Amount string `json:"amount"`
}

// Kind names the type of action. It selects the handler.
func (Refund) Kind() string { return "refund.create" }

// Payments is the handler: the code that calls the provider. Here, each refund is a file.
type Payments struct{}

// Perform makes the refund. Send c.OperationID to your provider as the idempotency key.
func (Payments) Perform(_ context.Context, c pawl.Call[Refund]) (pawl.Outcome, error) {
	record, err := json.Marshal(c.Intent)
	if err != nil {
		return pawl.Outcome{}, err
	}
	if err := os.WriteFile(c.OperationID+".refund", record, 0o600); err != nil {
		return pawl.Outcome{}, err // after an error, the outcome is unknown
	}
	fmt.Println("provider: refunded", c.Intent.Amount, "for order", c.Intent.Order)
	if os.Getenv("CRASH") != "" {
		os.Exit(1) // the refund is made, and Pawl hasn't recorded that
	}
	return pawl.Succeeded("re_" + c.Intent.Order), nil
}

// Find is the lookup. After a crash, it returns the refund that the provider has under the idempotency key.
func (Payments) Find(_ context.Context, c pawl.Call[Refund]) (Refund, pawl.Outcome, error) {
	record, err := os.ReadFile(c.OperationID + ".refund")
	if errors.Is(err, fs.ErrNotExist) {
		return Refund{}, pawl.Absent(), nil
	}
	if err != nil {
		return Refund{}, pawl.Outcome{}, err
	}
	var found Refund
	if err := json.Unmarshal(record, &found); err != nil {
		return Refund{}, pawl.Outcome{}, err
	}
	fmt.Println("provider: found the refund for order", found.Order)
	return found, pawl.Succeeded("re_" + found.Order), nil
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: go run . ORDER AMOUNT")
	}
	if err := run(Refund{Order: os.Args[1], Amount: os.Args[2]}); err != nil {
		log.Fatal(err)
	}
}

func run(refund Refund) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()

	// Open Pawl's database (the store), and start its engine (the gate). A service does this once.
	store, err := sqlitestore.Open(ctx, "pawl.db", nil)
	if err != nil {
		return err
	}
	defer store.Close()
	gate, err := pawl.New(ctx, store, &pawl.Config{StrictNames: true}, pawl.Handle(Payments{}))
	if err != nil {
		return err
	}
	defer gate.Close()

	// Keys are scoped to the caller, so every user's click must have the same one.
	shop := pawl.Caller{Principal: "shop"}
	request := pawl.Request{Under: pawl.Key("refund-" + refund.Order), Caller: shop, Intent: refund}
	op, err := gate.Execute(ctx, request)
	if errors.Is(err, pawl.ErrPending) {
		fmt.Println("the refund has started: waiting for its outcome")
		op, err = gate.Wait(ctx, request)
	}
	if err != nil {
		return err
	}
	fmt.Println(op.Status, op.Result)
	return nil
}
