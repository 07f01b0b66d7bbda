package approvals_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

func reviewOfRevision(t *testing.T, d *approvals.Desk, id string, n int) desk.Review {
	t.Helper()
	requester := desk.User{Caller: driver.Caller(alice)}
	return must.Value(core.Unwrap(d).GetRevision(t.Context(), requester, id, n))
}

func TestRequestReadByItsOperationIDGetsNoOtherRequestsRevision(t *testing.T) {
	w := newMemFixture(t)
	_, _ = w.ask("ticket-1", usd("250.00"))
	byName := reviewOfRevision(t, w.desk, "ticket-1", 1)
	_, _ = w.ask(byName.OperationID, usd("300.00")) // its revision 2 can start too
	byOperationID := reviewOfRevision(t, w.desk, byName.OperationID, 1)
	if byName.NextRevision != 2 || byOperationID.ID != "ticket-1" || byOperationID.NextRevision != 1 {
		t.Errorf("by name, the request is %+v, and by its operation ID, %+v", byName, byOperationID)
	}
}

type holderCountingStore struct {
	driver.Store
	reads atomic.Int32
}

func (s *holderCountingStore) Holders(ctx context.Context, claims []driver.Claim) ([][]driver.OperationID, error) {
	s.reads.Add(1)
	return s.Store.Holders(ctx, claims)
}

func TestSucceededRequestKeepsItsRevisionWithoutReadingTheOthers(t *testing.T) {
	ctx, store := t.Context(), &holderCountingStore{Store: must.Value(memstore.New(nil))}
	gate := must.Value(pawl.New(ctx, store, &pawl.Config{Passive: true}))
	defer gate.Close()
	credit := usd("250.00")
	d := must.Value(approvals.New(ctx, gate, approvals.Rule{Kind: credit.Kind(), Free: true}))
	grant := must.Value(d.Ask(ctx, approvals.Request{ID: "ticket-1", For: alice, Intent: credit}))
	must.Value(pawl.ExecuteFunc(ctx, gate, pawl.Request{Under: grant, Caller: alice, Intent: credit},
		func(context.Context, pawl.Call[Credit]) (pawl.Outcome, error) { return pawl.Succeeded("cr_1"), nil }))

	store.reads.Store(0)
	review := reviewOfRevision(t, d, "ticket-1", 1)
	if review.NextRevision != 1 || store.reads.Load() != 0 {
		t.Errorf("the next revision is %d, after %d reads of the others", review.NextRevision, store.reads.Load())
	}
}
