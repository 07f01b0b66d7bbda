package approvals_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// An unwritableStore rejects changes of requests while it is down, and still serves reads.
type unwritableStore struct {
	*memstore.Store
	isDown atomic.Bool
}

func (s *unwritableStore) Consider(
	ctx context.Context, id driver.OperationID, decide func(driver.Known) (driver.Step, error),
) (driver.Known, error) {
	if s.isDown.Load() {
		return driver.Known{}, driver.Errorf(driver.ErrUnavailable, "the store is down")
	}
	return s.Store.Consider(ctx, id, decide)
}

func TestFailedReplacementOfARevisionCanBeRetried(t *testing.T) { // [A21]
	store := &unwritableStore{Store: must.Value(memstore.New(nil))}
	w := newFixture(t, store)
	ask := func(revision int, want error) {
		t.Helper()
		request := approvals.Request{ID: "refund-17", Revision: revision, For: alice, Intent: usd("250.00")}
		_, err := w.desk.Ask(t.Context(), request)
		w.wantErr("Ask", err, want)
	}
	ask(1, pawl.ErrPending)
	store.isDown.Store(true)
	ask(2, pawl.ErrUnavailable)
	store.isDown.Store(false)
	ask(2, pawl.ErrPending)
}

// An interruptedStore calls a function before the next change of a request.
type interruptedStore struct {
	*memstore.Store
	interruption atomic.Pointer[func()]
}

func (s *interruptedStore) Consider(
	ctx context.Context, id driver.OperationID, decide func(driver.Known) (driver.Step, error),
) (driver.Known, error) {
	if interrupt := s.interruption.Swap(nil); interrupt != nil {
		(*interrupt)()
	}
	return s.Store.Consider(ctx, id, decide)
}

func TestRevisionThatStartsBeforeItsReplacementIsInTheWay(t *testing.T) { // [A21]
	store := &interruptedStore{Store: must.Value(memstore.New(nil))}
	w := newFixture(t, store)
	w.createPending("refund-17")
	store.interruption.Store(new(func() { w.approveAndRun("refund-17") }))

	correction := approvals.Request{ID: "refund-17", Revision: 2, For: alice, Intent: usd("260.00")}
	_, err := w.desk.Ask(t.Context(), correction)
	w.wantErr("Ask", err, pawl.ErrKeyReused)
	if n := pawl.RevisionInTheWay(err); n != 1 {
		t.Errorf("revision %d is in the way, want 1", n)
	}
	w.wantCalls(1)
}
