package telemetry

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/memstore"
)

func TestStoreState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fail := true
		gate, telemetry := newGate(t, performer(func(ctx context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
			if fail {
				return pawl.Outcome{}, errors.New("connection reset")
			}
			return pawl.Succeeded(nil), nil
		}))
		execute := func(key pawl.Key, want error) {
			t.Helper()
			request := pawl.Request{Under: key, Caller: pawl.Caller{Principal: "alice"}, Intent: credit{"1.00"}}
			if _, err := gate.Execute(t.Context(), request); !errors.Is(err, want) {
				t.Fatalf("Execute returned the error %v, want %v", err, want)
			}
		}
		wantState := func(want string) {
			t.Helper()
			wantMetrics(t, scrape(t, telemetry, "pawl_operations", "pawl_purge", "pawl_store"), want)
		}

		execute("waits", pawl.ErrPending)
		time.Sleep(time.Minute)
		if err := gate.Recover(t.Context()); err != nil { // there is no Find
			t.Fatal(err)
		}
		execute("open", pawl.ErrPending)
		first := `
pawl_operations_not_pending_oldest_seconds{realm="shop"} 0
pawl_operations_open{realm="shop"} 1
pawl_operations_open_oldest_seconds{realm="shop"} 0
pawl_operations_pending_oldest_seconds{realm="shop"} 0
pawl_operations_stalled{realm="shop"} 0
pawl_operations_waiting{realm="shop"} 1
pawl_operations_waiting_oldest_seconds{realm="shop"} 60
pawl_purge_lag_seconds{realm="shop"} 0
pawl_store_problems{realm="shop"} 0
pawl_store_up{realm="shop"} 1
`
		wantState(first)
		fail = false
		execute("done", nil)
		time.Sleep(storeCacheTTL - 1)
		wantState(first) // the store wasn't read again

		retained := gate.Store().Identity().Timings.RetainOperations
		time.Sleep(retained + time.Minute - storeCacheTTL + 1)
		wantState(`
pawl_operations_not_pending_oldest_seconds{realm="shop"} 3.1536006e+08
pawl_operations_open{realm="shop"} 1
pawl_operations_open_oldest_seconds{realm="shop"} 3.1536006e+08
pawl_operations_pending_oldest_seconds{realm="shop"} 0
pawl_operations_stalled{realm="shop"} 1
pawl_operations_waiting{realm="shop"} 1
pawl_operations_waiting_oldest_seconds{realm="shop"} 3.1536012e+08
pawl_purge_lag_seconds{realm="shop"} 60
pawl_store_problems{realm="shop"} 0
pawl_store_up{realm="shop"} 1
`)
		gate.Store().Close()
		time.Sleep(storeCacheTTL)
		wantState("\npawl_store_up{realm=\"shop\"} 0\n")
	})
}

// A poolStore is a stub that reports the statistics of a connection pool, which enables the pool's metrics.
type poolStore struct{ driver.Store }

func (poolStore) Identity() driver.Identity { return driver.Identity{Realm: "shop"} }

func (poolStore) Check(context.Context) (driver.Facts, error) {
	return driver.Facts{}, driver.ErrUnavailable
}

func (poolStore) Stats() sql.DBStats {
	return sql.DBStats{MaxOpenConnections: 4, InUse: 3, WaitCount: 2, WaitDuration: 1500 * time.Millisecond}
}

func TestConnectionPoolIsReported(t *testing.T) {
	wantMetrics(t, scrape(t, New(poolStore{}), "pawl_store_connection"), `
pawl_store_connection_wait_seconds_total{realm="shop"} 1.5
pawl_store_connection_waits_total{realm="shop"} 2
pawl_store_connections_in_use{realm="shop"} 3
pawl_store_connections_max{realm="shop"} 4
`)
}

func TestApprovalBacklogIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate, telemetry := newGate(t, performer(func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
			return pawl.Succeeded(nil), nil
		}))
		desk, err := approvals.New(t.Context(), gate, approvals.Rule{Kind: credit{}.Kind(), AnswerWithin: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		ask := func(id string) {
			_, err := desk.Ask(t.Context(), approvals.Request{
				ID: id, For: pawl.Caller{Principal: "alice"}, Intent: credit{"1.00"},
			})
			if !errors.Is(err, pawl.ErrPending) {
				t.Fatal(err)
			}
		}
		ask("expired")
		time.Sleep(30 * time.Minute)
		ask("expiring")
		time.Sleep(45 * time.Minute)
		ask("new")
		store := gate.Store().(driver.Approver)
		due, err := store.RequestNotices(t.Context(), false, 1)
		if err != nil {
			t.Fatal(err)
		}
		_, err = store.Consider(t.Context(), due[0].Request.ID, func(k driver.Known) (driver.Step, error) {
			k.Request.Problem = "the response has the status 503"
			return driver.Step{StoreID: gate.Store().Identity().StoreID, Request: k.Request}, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		wantMetrics(t, scrape(t, telemetry, "pawl_approvals", "pawl_notices"), `
pawl_approvals_expired_last_hour{realm="shop"} 1
pawl_approvals_expiring{realm="shop"} 1
pawl_approvals_waiting{realm="shop"} 2
pawl_approvals_waiting_oldest_seconds{realm="shop"} 2700
pawl_notices_undelivered{realm="shop"} 1
`)
	})
}

// A backlogFailingStore can count operations, but not approval requests.
type backlogFailingStore struct{ *memstore.Store }

func (backlogFailingStore) CountWaiting(context.Context) (int, time.Duration, error) {
	return 0, 0, driver.ErrUnavailable
}

func TestFailedBacklogCountOmitsOnlyItsOwnGauges(t *testing.T) {
	store, err := memstore.New(&memstore.Options{Realm: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	telemetry := New(backlogFailingStore{store})
	wantMetrics(t, scrape(t, telemetry, "pawl_approvals", "pawl_notices", "pawl_operations_stalled", "pawl_store_up"), `
pawl_operations_stalled{realm="shop"} 0
pawl_store_up{realm="shop"} 1
`)
}
