package approvals_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/pgstore"
)

// countsSearches counts the calls of Match.
type countsSearches struct {
	*pgstore.Store
	searches atomic.Int64
}

func (s *countsSearches) Match(ctx context.Context, p driver.Pattern) ([]driver.Match, time.Time, error) {
	s.searches.Add(1)
	return s.Store.Match(ctx, p)
}

// [Q13]
func TestBusyInstanceSearchesOnlyForRepeatedActions(t *testing.T) {
	t.Parallel()
	dsn := pgtest.Shared(t, pgtest.Newest(t)).Database(t)
	store := &countsSearches{Store: openPostgres(t, dsn).(*pgstore.Store)}
	busy := newWorld(t, store)
	other := newWorld(t, openPostgres(t, dsn))
	other.pending("first")
	_, _ = other.ask("alone", usd("99.00"))

	var seen string
	for tries := 0; seen == "" || store.searches.Swap(0) > 0; tries++ {
		if seen = busy.seen(bob, "first"); tries == 10_000 || t.Failed() {
			t.Fatal("each reading needs a search")
		}
	}

	other.pending("second")
	busy.class("a yes without the warning", second(busy.desk.Approve(t.Context(), bob, seen, "")), pawl.ErrExpired)
	for id, r := range busy.list(bob) {
		if warned := len(r.SameAction) > 0; warned != (id != "alone") {
			t.Errorf("%s has the warning %v", id, r.SameAction)
		}
	}
}
