package desk_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// A scriptedHandler ends each call with its current outcome.
type scriptedHandler struct{ outcome pawl.Outcome }

func (h *scriptedHandler) Perform(context.Context, pawl.Call[refund]) (pawl.Outcome, error) {
	return h.outcome, nil
}

func TestVoidListsExactlyTheUsersOpenActions(t *testing.T) { // [Q11]
	ctx, alice, handler := t.Context(), pawl.Caller{Principal: "alice"}, &scriptedHandler{}
	config := &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}
	gate := must.Value(pawl.New(ctx, must.Value(memstore.New(nil)), config, pawl.Handle(handler)))
	defer gate.Close()
	d := must.Value(approvals.New(ctx, gate, approvals.Rule{Kind: "refund", Role: "lead"}))
	orders := 0
	approveAndRun := func(approver string, outcome pawl.Outcome) (id string) {
		orders++
		request := approvals.Request{ID: fmt.Sprint("refund-", orders), For: alice, Intent: refund{Order: orders}}
		_, _ = d.Ask(ctx, request) // Get fails unless this has saved the request
		lead := pawl.Caller{Principal: approver, Scopes: []string{"lead"}}
		must.Value(d.Approve(ctx, lead, must.Value(d.Get(ctx, lead, request.ID)).Seen, ""))
		handler.outcome = outcome
		if op, err := d.Run(ctx, request); op.ID == "" {
			t.Fatalf("the refund wasn't admitted: %v", err)
		}
		return request.ID
	}

	approveAndRun("bob", pawl.Succeeded("paid"))
	approveAndRun("bob", pawl.Failed("declined"))
	approveAndRun("carol", pawl.Pending("re_1"))
	want := map[string]string{approveAndRun("bob", pawl.NotSent("try later")): "admitted"}
	for range 210 { // more than one page of the store
		want[approveAndRun("bob", pawl.Pending("re_2"))] = "unknown"
	}

	reviews := must.Value(d.Void(ctx, pawl.Caller{Principal: "olga"}, "bob", "has left"))
	got := map[string]string{}
	for _, r := range reviews {
		got[r.ID] = r.Status
	}
	if len(reviews) != len(want) || !maps.Equal(got, want) {
		t.Errorf("Void returns %d requests, want %d: %v", len(reviews), len(want), got)
	}
}

// A listCounter counts the operations that the store lists.
type listCounter struct {
	*memstore.Store
	listed int
}

func (s *listCounter) Operations(ctx context.Context, f driver.Filter) (driver.Page[driver.Operation], error) {
	page, err := s.Store.Operations(ctx, f)
	s.listed += len(page.Items)
	return page, err
}

func TestVoidListsNoOperationOfAKey(t *testing.T) {
	ctx, store := t.Context(), &listCounter{Store: must.Value(memstore.New(nil))}
	config := &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}
	gate := must.Value(pawl.New(ctx, store, config, pawl.Handle(&scriptedHandler{outcome: pawl.Pending("re_1")})))
	defer gate.Close()
	shop := pawl.Caller{Principal: "shop"}
	if op, err := gate.Execute(ctx, pawl.Request{Under: pawl.Key("k"), Caller: shop, Intent: refund{}}); op.ID == "" {
		t.Fatal(err)
	}
	d := must.Value(approvals.New(ctx, gate, approvals.Rule{Kind: "refund", Role: "lead"}))
	store.listed = 0
	must.Value(d.Void(ctx, pawl.Caller{Principal: "olga"}, "bob", "has left"))
	if store.listed != 0 {
		t.Errorf("Void read %d operations", store.listed)
	}
}
