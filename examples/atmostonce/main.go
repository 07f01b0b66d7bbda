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

// Record is a refund as the provider describes it.
type Record struct {
	ID        string `json:"id"`
	Reference string `json:"reference"`
	OrderID   string `json:"order_id"`
	Amount    string `json:"amount"`
	Status    string `json:"status"`
}

// outcomeOf reads the provider's status, because a response without an error can be a failed or pending refund.
func outcomeOf(r Record) pawl.Outcome {
	switch r.Status {
	case "succeeded":
		return pawl.Succeeded(r.ID)
	case "failed":
		return pawl.Failed("the refund failed")
	case "pending":
		return pawl.Pending(r.ID)
	}
	return pawl.Outcome{} // an unexpected status leaves the outcome unknown
}

// Payments is the handler: the code that calls the provider. Here, each refund is a file.
type Payments struct{}

// Perform makes the refund. c.OperationID identifies it at the provider.
func (Payments) Perform(_ context.Context, c pawl.Call[Refund]) (pawl.Outcome, error) {
	r := Record{ID: "re_" + c.Intent.Order, OrderID: c.Intent.Order, Amount: c.Intent.Amount, Status: "succeeded"}
	data, err := json.Marshal(r)
	if err != nil {
		return pawl.Outcome{}, err
	}
	if err := os.WriteFile(c.OperationID+".refund", data, 0o600); err != nil {
		return pawl.Outcome{}, err // after an error, the outcome is unknown
	}
	fmt.Println("provider: refunded", r.Amount, "for order", r.OrderID)
	if os.Getenv("CRASH") != "" {
		os.Exit(1) // the refund is made, and Pawl hasn't recorded that
	}
	return outcomeOf(r), nil
}

// Find is the lookup. After a crash, it returns the provider's refund, which Pawl compares with the requested one.
func (Payments) Find(_ context.Context, c pawl.Call[Refund]) (Refund, pawl.Outcome, error) {
	data, err := os.ReadFile(c.OperationID + ".refund")
	if errors.Is(err, fs.ErrNotExist) {
		return Refund{}, pawl.Absent(), nil
	}
	if err != nil {
		return Refund{}, pawl.Outcome{}, err
	}
	var r Record
	if err := json.Unmarshal(data, &r); err != nil {
		return Refund{}, pawl.Outcome{}, err
	}
	fmt.Println("provider: found the refund for order", r.OrderID)
	return Refund{Order: r.OrderID, Amount: r.Amount}, outcomeOf(r), nil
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
	handler := pawl.Handle(Payments{})
	gate, err := pawl.New(ctx, store, &pawl.Config{StrictNames: true}, handler)
	if err != nil {
		return err
	}
	defer gate.Close()

	// Keys are scoped to the caller, so every user's click must have the same one.
	shop := pawl.Caller{Principal: "shop"}
	request := pawl.Request{Under: pawl.Key("refund-" + refund.Order), Caller: shop, Intent: refund}
	op, err := gate.Execute(ctx, request)
	if errors.Is(err, pawl.ErrPending) {
		fmt.Println("the refund isn't finished: waiting for its outcome")
		op, err = gate.Wait(ctx, request)
	}
	if err != nil {
		return err
	}
	fmt.Println(op.Status, op.Result)
	return nil
}
