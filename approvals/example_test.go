package approvals_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/memstore"
)

// Refund is the intent: it describes the action.
type Refund struct {
	Order  string `json:"order"`
	Amount string `json:"amount"`
}

func (Refund) Kind() string { return "refund.create" }

// Payments is the handler. A real handler would call a payment API.
type Payments struct{}

func (Payments) Perform(context.Context, pawl.Call[Refund]) (pawl.Outcome, error) {
	return pawl.Succeeded("re_1"), nil
}

// Alice requests a refund, Bob approves it, and Alice runs it.
func Example() {
	ctx := context.Background()
	store, err := memstore.New(nil)
	check(err)
	defer store.Close()
	// A gate that isn't passive would also start the approved action in the background.
	gate, err := pawl.New(ctx, store, &pawl.Config{Passive: true}, pawl.Handle(Payments{}))
	check(err)
	defer gate.Close()
	desk, err := approvals.New(ctx, gate, approvals.Rule{Kind: "refund.create", Role: "lead"})
	check(err)

	alice := pawl.Caller{Principal: "alice"}
	request := approvals.Request{ID: "ticket-42", For: alice, Intent: Refund{Order: "17", Amount: "250.00"}}
	_, err = desk.Ask(ctx, request)
	fmt.Println("pending:", errors.Is(err, pawl.ErrPending))

	// review.Seen binds Bob's approval to what he read.
	bob := pawl.Caller{Principal: "bob", Scopes: []string{"lead"}}
	review, err := desk.Get(ctx, bob, "ticket-42")
	check(err)
	review, err = desk.Approve(ctx, bob, review.Seen, "the parcel was lost")
	check(err)
	fmt.Println(review.Status, "by", review.Approved)

	// The same request now returns the grant.
	grant, err := desk.Ask(ctx, request)
	check(err)
	op, err := gate.Execute(ctx, pawl.Request{Under: grant, Caller: alice})
	check(err)
	fmt.Println(op.Status, op.Result)
	// Output:
	// pending: true
	// approved by [bob]
	// succeeded re_1
}

// Small refunds are auto-approved, up to a daily quota. Other refunds require a lead's approval.
func ExampleRule_autoApproval() {
	ctx := context.Background()
	store, err := memstore.New(nil)
	check(err)
	defer store.Close()
	gate, err := pawl.New(ctx, store, nil, pawl.Handle(Payments{}))
	check(err)
	defer gate.Close()
	desk, err := approvals.New(ctx, gate,
		approvals.Rule{Kind: "refund.create", UpTo: "20.00", Free: true, PerDay: 2},
		approvals.Rule{Kind: "refund.create", Role: "lead"})
	check(err)

	for _, order := range []string{"17", "18", "19"} {
		_, err := desk.Ask(ctx, approvals.Request{
			ID:     "refund-" + order,
			For:    pawl.Caller{Principal: "alice"},
			Intent: Refund{Order: order, Amount: "5.00"},
		})
		if errors.Is(err, pawl.ErrPending) {
			fmt.Println(order, "requires approval")
			continue
		}
		check(err)
		fmt.Println(order, "is auto-approved")
	}
	// Output:
	// 17 is auto-approved
	// 18 is auto-approved
	// 19 requires approval
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
