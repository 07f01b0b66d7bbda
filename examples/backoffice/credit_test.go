package main

import (
	"errors"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/memstore"
)

func TestApprovedCreditRuns(t *testing.T) {
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	store, err := memstore.New(nil)
	check(err)
	gate, err := pawl.New(ctx, store, &pawl.Config{Passive: true}, pawl.Handle(Billing{})) // no background worker
	check(err)
	defer gate.Close()
	desk, err := newDesk(ctx, gate) // the application's own rules
	check(err)

	credit := Credit{Account: "A-1187", Amount: "250.00", Currency: "USD"}
	request := approvals.Request{ID: "ticket-42", For: pawl.Caller{Principal: "alice"}, Intent: credit}
	if _, err := desk.Run(ctx, request); !errors.Is(err, approvals.ErrWaiting) {
		t.Fatalf("the request doesn't wait for approval: %v", err)
	}
	bob := pawl.Caller{Principal: "bob", Scopes: []string{"lead"}}
	review, err := desk.Get(ctx, bob, "ticket-42")
	check(err)
	_, err = desk.Approve(ctx, bob, review.Seen, "")
	check(err)
	_, err = desk.Run(ctx, request) // runs the credit
	check(err)
}
