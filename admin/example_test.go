package admin_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/memstore"
)

// Refund is the intent: it describes the action.
type Refund struct {
	Order  string `json:"order"`
	Amount string `json:"amount"`
}

func (Refund) Kind() string { return "refund.create" }

// A provider call times out, so its outcome is unknown. An operator finds the operation, checks the provider's records,
// and records the outcome.
func Example() {
	ctx := context.Background()
	store, err := memstore.New(nil)
	check(err)
	defer store.Close()
	gate, err := pawl.New(ctx, store, &pawl.Config{Passive: true}) // no automatic recovery in this example
	check(err)
	defer gate.Close()

	request := pawl.Request{
		Under:  pawl.Key("order-17"),
		Caller: pawl.Caller{Principal: "shop"},
		Intent: Refund{Order: "17", Amount: "25.00"},
	}
	_, err = pawl.ExecuteFunc(ctx, gate, request, func(context.Context, pawl.Call[Refund]) (pawl.Outcome, error) {
		return pawl.Outcome{}, context.DeadlineExceeded
	})
	fmt.Println("pending:", errors.Is(err, pawl.ErrPending))

	operations, _, err := admin.List(ctx, store, admin.Filter{Statuses: []string{"unknown", "needs_reconciliation"}})
	check(err)
	op, err := admin.Resolve(ctx, store, operations[0].ID, admin.Resolution{
		Succeeded: true,
		Result:    "re_1",
		By:        "nina",
		Reason:    "found the refund in the provider's dashboard",
	})
	check(err)
	fmt.Println(op.Key, op.Status, "according to", op.SettledBy)
	// Output:
	// pending: true
	// order-17 succeeded according to nina
}

// The audit log records who made each administrative change.
func ExampleLog() {
	ctx := context.Background()
	store, err := memstore.New(nil)
	check(err)
	defer store.Close()

	check(admin.InvalidateGrants(admin.WithActor(ctx, "nina"), store))

	entries, _, err := admin.Log(ctx, store, admin.LogFilter{})
	check(err)
	for _, entry := range entries {
		fmt.Println(entry.What, "by", entry.By)
	}
	// Output:
	// invalidate-grants by nina
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
