package pgstore

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/timings"
)

// startBlockedTxs starts transactions whose functions wait for end. It returns when each one is in its function or was
// refused.
func startBlockedTxs(t *testing.T, s *Store, transactions int) (running int, end func()) {
	release := make(chan struct{})
	entered := make(chan bool, transactions)
	var all sync.WaitGroup
	for range transactions {
		all.Go(func() {
			err := s.InTx(t.Context(), func(context.Context, pgx.Tx, driver.Writer) error {
				entered <- true
				<-release
				return nil
			})
			if err != nil {
				wantReason(t, err, rules.ReasonOverloaded)
				entered <- false
			}
		})
	}
	for range transactions {
		if <-entered {
			running++
		}
	}
	return running, func() {
		close(release)
		all.Wait()
	}
}

// TestTransactionsLeaveConnections: however many functions are running, the store's own writes get a connection.
func TestTransactionsLeaveConnections(t *testing.T) {
	t.Parallel()
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, _, via *fixture) {
		for size, want := range map[string]int{"pool_max_conns=1": 1, "pool_max_conns=4": 3} {
			s := via.open(t, Options{Timings: timingstest.DefaultTimeout(timingstest.LongTransactions())}, size)
			running, end := startBlockedTxs(t, s, 8)
			if running != want {
				t.Errorf("with %s, %d functions are running, want %d", size, running, want)
			}
			o, _, err := s.Admit(t.Context(), keyedOp(s))
			wantError(t, err, "")
			wantError(t, s.Change(t.Context(), o.ID, addTakeover), "")
			_, err = s.TakeOver(t.Context(), driver.Stalled{Limit: 1}, addTakeover)
			wantError(t, err, "")
			_, err = s.Report(t.Context(), successReport(o))
			wantError(t, err, "")
			end()
		}
	}, "default_pool_size = 4")
}

// TestOwnersWaitLonger: while no connection is free, a read and an admission are rejected, and owners keep waiting.
func TestOwnersWaitLonger(t *testing.T) {
	t.Parallel()
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	s := p.open(t, Options{Timings: timingstest.DefaultTimeout(timingstest.LongTransactions())}, "pool_max_conns=1")
	o := mustAdmit(t, s, keyedOp(s))
	conn, err := s.acquireInternal(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	var owners sync.WaitGroup
	for range 2 { // the first of a queue, and one behind it
		owners.Go(func() { wantError(t, s.Change(t.Context(), o.ID, addTakeover), "") })
		owners.Go(func() {
			_, err := s.Report(t.Context(), successReport(o))
			wantError(t, err, "")
		})
	}
	owners.Go(func() {
		_, err := s.TakeOver(t.Context(), driver.Stalled{Limit: 1}, addTakeover)
		wantError(t, err, "")
	})
	_, err = s.Find(t.Context(), o.ID)
	wantReason(t, err, rules.ReasonOverloaded)
	// An admission that shared a report's batch would wait as long as the report, for the connection that is held here.
	awaitQueue(&s.writes, 0, true)
	n := keyedOp(s)
	_, _, err = s.Admit(t.Context(), n)
	wantReason(t, err, rules.ReasonOverloaded)
	s.releaseInternal(conn)
	owners.Wait()
	mustAdmit(t, s, n)
}

// TestOwnerOutlastsStatement: another transaction locks the row for longer than a statement may last.
func TestOwnerOutlastsStatement(t *testing.T) {
	t.Parallel()
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	s := p.open(t, Options{
		Timings: timings.Timings{AdmissionBound: 2 * time.Second, ReplicationWaitBound: time.Minute},
	})
	o := mustAdmit(t, s, keyedOp(s))
	rival := p.holdLock(t, "SELECT FROM @@.operations WHERE id = $1 FOR UPDATE", o.ID)
	var owners sync.WaitGroup
	owners.Go(func() { wantError(t, s.Change(t.Context(), o.ID, addTakeover), "") })
	owners.Go(func() {
		_, err := s.Report(t.Context(), successReport(o))
		wantError(t, err, "")
	})
	rival.run(t, "SELECT pg_sleep(3)")
	rival.run(t, "ROLLBACK")
	owners.Wait()
}

// TestOwnersGoFirst: an outcome passes the admissions that wait.
func TestOwnersGoFirst(t *testing.T) {
	var q batchQueue
	for range 2 * maxBatchSize {
		q.pending = append(q.pending, &rowRequest{name: "admit_key", id: uuid.New()})
	}
	report := &rowRequest{name: "report", workload: workloadOwner}
	q.pending = append(q.pending, report)
	if !slices.Contains(q.nextBatch(), report) {
		t.Error("the outcome isn't in the next group")
	}
}

// TestOwnerGetsTheNextConnection: an owner passes the calls that have waited longer, and they keep their order.
func TestOwnerGetsTheNextConnection(t *testing.T) { // [G2]
	synctest.Test(t, func(t *testing.T) {
		l := newSemaphore(1)
		wantError(t, l.acquire(t.Context(), false), "")
		var served []string
		for _, name := range []string{"first", "second", "owner"} {
			go func() {
				wantError(t, l.acquire(t.Context(), name == "owner"), "")
				served = append(served, name)
				l.release()
			}()
			synctest.Wait()
		}
		l.release()
		synctest.Wait()
		if want := []string{"owner", "first", "second"}; !slices.Equal(served, want) {
			t.Errorf("served %q, want %q", served, want)
		}
		if !l.tryAcquire() || l.tryAcquire() {
			t.Error("the line doesn't have one free place")
		}
	})
}

// TestChangeOnNewConnection: after a change has locked its row, one round trip ends its transaction.
func TestChangeOnNewConnection(t *testing.T) { // [G1]
	t.Parallel()
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	for _, takeOver := range []bool{false, true} {
		var network pgtest.Network
		s := p.open(t, Options{dial: network.Dial}, "pool_max_conns=1")
		n := keyedOp(s)
		n.Lease = time.Microsecond
		o := mustAdmit(t, s, n)
		requests := 0
		decide := func(o driver.Operation, now time.Time) (driver.Change, error) {
			network.SetHooks(func([]byte) error { requests++; return nil }, nil)
			inputs := rules.Inputs{Timings: &timings.Timings{RecoveryLease: time.Hour}}
			return rules.TakeOverOrHold(o, rules.Takeover{Source: "recovery"}, inputs, now), nil
		}
		var err error
		if takeOver {
			_, err = s.TakeOver(t.Context(), driver.Stalled{Limit: 1}, decide)
		} else {
			err = s.Change(t.Context(), o.ID, decide)
		}
		network.SetHooks(nil, nil)
		wantError(t, err, "")
		if requests != 1 {
			t.Errorf("takeover %t: %d round trips after the lock, want 1", takeOver, requests)
		}
	}
}

func TestCallsWaitIfServerAllowsFewerConnections(t *testing.T) {
	t.Parallel()
	server := pgtest.SharedServer(t, pgtest.NewestVersion(t))
	role := server.Role(t)
	p := newFixture(t, pgtest.EditDSN(server.Database(t, "OWNER", role), role))
	s := p.open(t, Options{}, "pool_max_conns=8")
	mustAdmit(t, s, keyedOp(s))
	server.Exec(t, "ALTER ROLE "+role+" CONNECTION LIMIT 1")
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			_, _, err := s.Admit(t.Context(), keyedOp(s))
			wantError(t, err, "")
		})
		callers.Go(func() {
			_, err := s.Operations(t.Context(), driver.Filter{})
			wantError(t, err, "")
		})
		callers.Go(func() {
			wantError(t, s.InTx(t.Context(), func(ctx context.Context, tx pgx.Tx, _ driver.Writer) error {
				_, err := tx.Exec(ctx, "SELECT pg_sleep(0.01)")
				return err
			}), "")
		})
	}
	callers.Wait()
}
