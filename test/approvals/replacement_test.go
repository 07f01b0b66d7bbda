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
