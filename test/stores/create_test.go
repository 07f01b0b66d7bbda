package stores_test

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/mongostore"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/sqlitestore"
	"github.com/pawl-go/pawl/timings"
)

const day = 24 * time.Hour

func create(ctx context.Context, url string, t timings.Timings) (driver.Store, error) {
	if path, isSQLite := strings.CutPrefix(url, "sqlite:"); isSQLite {
		return sqlitestore.Create(ctx, path, &sqlitestore.Options{Timings: t})
	}
	if strings.HasPrefix(url, "mongodb") {
		return mongostore.Create(ctx, url, &mongostore.Options{Timings: t})
	}
	return pgstore.Create(ctx, url, &pgstore.Options{Timings: t})
}

func TestOnlyOneOfEightCreatesSucceeds(t *testing.T) { // [A1]
	enginetest.Run(t, enginetest.Durable(), func(t *testing.T, url string) {
		created := make(chan timings.Timings, 8)
		var all sync.WaitGroup
		for i := range cap(created) {
			all.Go(func() {
				own := timingstest.Generous(timings.Timings{RetainOperations: time.Duration(100+i) * day})
				store, err := create(t.Context(), url, own)
				switch {
				case err == nil:
					created <- own
					must.Succeed(t, store.Close())
				case !errors.Is(err, storekit.ErrStoreExists) || !errors.Is(err, driver.ErrMisconfigured):
					t.Errorf("got the error %v, want one for an existing store", err)
				}
			})
		}
		all.Wait()
		if len(created) != 1 {
			t.Fatalf("%d calls created the store", len(created))
		}
		store, want := enginetest.Open(t, url), (<-created).RetainOperations
		if got := store.Identity().Timings.RetainOperations; got != want {
			t.Errorf("the store keeps operations for %v, but its creator chose %v", got, want)
		}
		if periods := must.Value(store.KeyRetentions(t.Context())); len(periods) > 0 {
			t.Errorf("the periods %v shorten the one that its creator chose", periods)
		}
	})
}

func TestNewStoreKeepsOperationsForTenYears(t *testing.T) { // [P7]
	engines := append(enginetest.Durable(), enginetest.Memory)
	enginetest.Run(t, engines, func(t *testing.T, url string) {
		store := enginetest.Open(t, url)
		if got := store.Identity().Timings.RetainOperations; got != 3650*day {
			t.Errorf("the store keeps operations for %v", got)
		}
		periods := must.Value(store.KeyRetentions(t.Context()))
		if !maps.Equal(periods, map[string]time.Duration{"http.request": 90 * day}) {
			t.Errorf("the kinds have the periods %v", periods)
		}
	})
}
