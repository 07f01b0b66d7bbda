package pgstore

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/timings"
)

// batchFixture is a store whose requests a test can block, so that later requests are batched.
type batchFixture struct {
	*fixture
	s       *Store
	network pgtest.Network
}

func newBatchFixture(t *testing.T) *batchFixture {
	g := &batchFixture{fixture: newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))}
	// No limit of the server's helps.
	g.s = g.open(t, Options{Timings: timings.Timings{AdmissionBound: time.Hour}, dial: g.network.Dial})
	return g
}

// runBatch makes calls that the store sends in one batch. onQueued runs when all of them wait.
func (g *batchFixture) runBatch(t *testing.T, onQueued func(), calls ...func()) {
	t.Helper()
	g.runBatchAfter(&g.s.writes, func() { mustAdmit(t, g.s, keyedOp(g.s)) }, onQueued, calls...)
}

// runBatchAfter is like runBatch, for any queue. The batch waits for first.
func (g *batchFixture) runBatchAfter(q *batchQueue, first, onQueued func(), calls ...func()) {
	held, release := make(chan struct{}, 1), make(chan struct{})
	g.network.SetHooks(func([]byte) error { held <- struct{}{}; <-release; return nil }, nil)
	var wg sync.WaitGroup
	wg.Go(first)
	<-held
	for i, call := range calls {
		wg.Go(call)
		awaitQueue(q, i+1, true)
	}
	g.network.SetHooks(nil, nil)
	onQueued()
	close(release)
	wg.Wait()
	awaitQueue(q, 0, false)
}

// awaitQueue waits until the given number of requests are queued behind the batch in flight, if any.
func awaitQueue(q *batchQueue, waiting int, busy bool) {
	for done := false; !done; {
		q.mu.Lock()
		done = len(q.pending) == waiting && q.busy == busy
		q.mu.Unlock()
	}
}

// admitCall returns a call that checks an admission's answer.
func (g *batchFixture) admitCall(t *testing.T, n driver.NewOperation, want bool, class driver.Class) func() {
	return func() {
		o, ok, err := g.s.Admit(t.Context(), n)
		if ok != want || driver.ClassOf(err) != class || (err != nil) != (class != "") {
			t.Errorf("%s: admitted = %v, error = %v; want %v and the class %q", n.Use.Name, ok, err, want, class)
		}
		if ok && o.ID != n.ID {
			t.Errorf("%s got the answer of another request", n.Use.Name)
		}
	}
}

func noop() {}

// TestBatchReturnsEachItemsOwnResult: each member of a group gets its own answer, whatever happens to the others.
func TestBatchReturnsEachItemsOwnResult(t *testing.T) {
	g := newBatchFixture(t)
	used, unknown := grantedOp(t, g.s), keyedOp(g.s)
	mustAdmit(t, g.s, used)
	unknown.Use.Issuer, unknown.Terms = g.s.identity.Realm, driver.TermsStored
	reported, stale := mustAdmit(t, g.s, keyedOp(g.s)), mustAdmit(t, g.s, keyedOp(g.s))
	stale.Fence++
	report := func(o driver.Operation, want bool) func() {
		return func() {
			if ok, err := g.s.Report(t.Context(), successReport(o)); ok != want || err != nil {
				t.Errorf("reported = %v, error = %v; want %v", ok, err, want)
			}
		}
	}
	canceled := keyedOp(g.s)
	ctx, cancel := context.WithCancel(t.Context())
	returned := make(chan struct{})
	g.runBatch(t, func() { cancel(); <-returned },
		g.admitCall(t, grantedOp(t, g.s), true, ""), g.admitCall(t, used, false, ""),
		g.admitCall(t, unknown, false, ""), g.admitCall(t, grantedOp(t, g.s), true, ""),
		g.admitCall(t, keyedOp(g.s), true, ""), g.admitCall(t, keyedOp(g.s), true, ""),
		report(reported, true), report(stale, false),
		func() {
			defer close(returned)
			_, _, err := g.s.Admit(ctx, canceled)
			wantError(t, err, driver.ErrNotConfirmed, "retry it")
			wantReason(t, err, rules.ReasonOverloaded)
		})
	mustAdmit(t, g.s, canceled) // it wasn't sent
}

// TestErrorHasReasonOnlyIfRequestWasNotSent: an error has a reason only if its request didn't leave the process.
func TestErrorHasReasonOnlyIfRequestWasNotSent(t *testing.T) {
	g := newBatchFixture(t)
	sent, unsent := keyedOp(g.s), keyedOp(g.s)
	ctx, cancel := context.WithCancel(t.Context())
	returned := make(chan struct{})
	g.runBatchAfter(&g.s.writes, func() {
		defer close(returned)
		_, _, err := g.s.Admit(ctx, sent)
		wantReason(t, err, string(driver.ErrNotConfirmed))
	}, func() {
		cancel()
		<-returned
	})
	wantRejected(t, g.s, sent, "")

	g.network.SetDown(true)
	g.s.pool.Reset()
	_, _, err := g.s.Admit(t.Context(), unsent)
	wantReason(t, err, rules.ReasonUnreachable)
	wantReason(t, g.s.Change(t.Context(), sent.ID, addTakeover), rules.ReasonUnreachable)
	wantReason(t, g.s.InTx(t.Context(), nil), rules.ReasonUnreachable)
	g.network.SetDown(false)
	mustAdmit(t, g.s, unsent)

	wantError(t, g.s.Close(), "")
	_, _, err = g.s.Admit(t.Context(), keyedOp(g.s))
	wantReason(t, err, rules.ReasonClosed)
}

// TestBatchOfReads: several callers read the same operation, and others another one.
func TestBatchOfReads(t *testing.T) {
	g := newBatchFixture(t)
	one, other := keyedOp(g.s), keyedOp(g.s)
	mustAdmit(t, g.s, one)
	mustAdmit(t, g.s, other)
	known := map[*rowRequest]*driver.Known{}
	for _, id := range []driver.OperationID{one.ID, other.ID, one.ID, {}, one.ID} {
		find, k := g.s.newFindRequest(&id)
		find.enqueuedAt, known[find] = time.Now(), k
		g.s.reads.pending = append(g.s.reads.pending, find)
	}
	group := g.s.reads.nextBatch()
	g.s.reads.executeBatch(group)
	if len(group) != len(known) {
		t.Errorf("the group has %d members, want all %d", len(group), len(known))
	}
	for r, k := range known {
		if o := k.Operation; !r.found || r.err != nil || (o == nil) != (r.id == driver.OperationID{}) ||
			o != nil && o.ID != r.id {
			t.Errorf("a request for %s got %+v, %v", r.id, o, r.err)
		}
	}
}

// TestCase_CF16_Group: two requests under one grant arrive in one group. One of them is admitted, and the row is
// that one's [A2].
func TestCase_CF16_Group(t *testing.T) {
	g := newBatchFixture(t)
	first := grantedOp(t, g.s)
	second := first
	second.Caller.Generation = "another session"
	var won []driver.Operation
	var mu sync.Mutex
	admit := func(n driver.NewOperation) func() {
		return func() {
			o, ok, err := g.s.Admit(t.Context(), n)
			if err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			if ok {
				won = append(won, o)
			}
		}
	}
	g.runBatch(t, noop, admit(second), admit(first))
	k, err := g.s.Find(t.Context(), first.ID)
	if err != nil || len(won) != 1 {
		t.Fatalf("%d requests were admitted, want 1; error = %v", len(won), err)
	}
	if diff := cmp.Diff(*k.Operation, won[0]); diff != "" {
		t.Errorf("the row is another request's:\n%s", diff)
	}
}

// TestBatchWithoutResponse: if the response to a group is lost, none of its members is confirmed, and all took
// effect [A6].
func TestBatchWithoutResponse(t *testing.T) {
	g := newBatchFixture(t)
	members := []driver.NewOperation{keyedOp(g.s), keyedOp(g.s), keyedOp(g.s)}
	var calls []func()
	for _, n := range members {
		calls = append(calls, g.admitCall(t, n, false, driver.ErrNotConfirmed))
	}
	g.runBatch(t, func() {
		g.network.SetHooks(nil, func(response []byte) error {
			if bytes.Contains(response, []byte("INSERT 0 3")) {
				return pgtest.ErrCut
			}
			return nil
		})
	}, calls...)
	g.network.SetHooks(nil, nil)
	for _, n := range members {
		wantRejected(t, g.s, n, "")
	}
}

// TestRejectedBatchIsRetriedInParts: if the server refuses a group because of one member, nothing of it was
// written, and it is sent again in parts. What the server had answered before doesn't count.
func TestRejectedBatchIsRetriedInParts(t *testing.T) {
	g := newBatchFixture(t)
	g.exec(t, `ALTER TABLE @@.operations ADD CONSTRAINT broken CHECK (reason <> 'broken');
CREATE SEQUENCE @@.tries;
CREATE FUNCTION @@.once() RETURNS trigger LANGUAGE plpgsql AS
	$$BEGIN IF NEW.principal = 'once' AND nextval('@@.tries') > 1 THEN RETURN NULL; END IF; RETURN NEW; END$$;
CREATE TRIGGER once BEFORE INSERT ON @@.operations FOR EACH ROW EXECUTE FUNCTION @@.once()`)
	once, report := keyedOp(g.s), successReport(mustAdmit(t, g.s, keyedOp(g.s)))
	once.Caller.Principal, report.Reason = "once", "broken"
	g.runBatch(t, noop, g.admitCall(t, keyedOp(g.s), true, ""), g.admitCall(t, once, false, ""), func() {
		ok, err := g.s.Report(t.Context(), report) // the last statement of the group
		wantError(t, err, "", "PostgreSQL rejected")
		if ok {
			t.Error("the outcome was reported")
		}
	})
	if n := g.count(t, "SELECT count(*) FROM @@.operations WHERE status = 10"); n != 3 {
		t.Errorf("there are %d open operations, want 3", n)
	}
}

// TestBatchDoesNotWaitForBlockedItem: one member waits for another transaction. The others don't.
func TestBatchDoesNotWaitForBlockedItem(t *testing.T) {
	g := newBatchFixture(t)
	late := keyedOp(g.s)
	competitor := g.holdLock(t, insertOpSQL, late.ID)
	var others sync.WaitGroup
	var calls []func()
	for i := range 3 {
		others.Add(1)
		n := keyedOp(g.s)
		n.Use.Name = fmt.Sprint("other ", i)
		calls = append(calls, func() {
			defer others.Done()
			g.admitCall(t, n, true, "")()
		})
	}
	var end sync.WaitGroup
	g.runBatch(t, func() {
		end.Go(func() {
			others.Wait()
			competitor.run(t, "ROLLBACK")
		})
	}, append(calls, g.admitCall(t, late, true, ""))...)
	end.Wait()
}

// TestBatchWithLockedRow: the other members of the group still share their commits, which can be slow.
func TestBatchWithLockedRow(t *testing.T) { // [G1]
	g := newBatchFixture(t)
	ids := make([]driver.OperationID, 64)
	for i := range ids {
		ids[i] = mustAdmit(t, g.s, keyedOp(g.s)).ID
	}
	competitor := g.holdLock(t, "SELECT FROM @@.operations WHERE id = $1 FOR UPDATE", ids[0])
	var others, end sync.WaitGroup
	change := func(id driver.OperationID) { wantError(t, g.s.Change(t.Context(), id, addTakeover), "") }
	calls := []func(){func() { change(ids[0]) }}
	for _, id := range ids[1:] {
		others.Add(1)
		calls = append(calls, func() {
			defer others.Done()
			change(id)
		})
	}
	end.Go(func() {
		others.Wait()
		competitor.run(t, "ROLLBACK")
	})
	first := mustAdmit(t, g.s, keyedOp(g.s)).ID
	g.runBatchAfter(&g.s.changes, func() { change(first) }, noop, calls...)
	end.Wait()

	if n := g.count(t, "SELECT count(*) FROM @@.operations WHERE id = ANY ($1) AND takeovers = 1", ids); n != len(ids) {
		t.Errorf("%d operations were changed once, want %d", n, len(ids))
	}
	if n := g.count(t, "SELECT count(DISTINCT xmin::text) FROM @@.operations WHERE id = ANY ($1)", ids); n > 20 {
		t.Errorf("the changes took %d commits, want about 10: 3 for the parts of each size, and 1 for the locked row",
			n)
	}
}

// TestRequestBehindStalledBatchIsSent: a request that arrives right after a batch that stalls gets another connection
// before its own deadline, even if no later request arrives.
func TestRequestBehindStalledBatchIsSent(t *testing.T) {
	t.Parallel()
	g := &batchFixture{fixture: newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))}
	// A quarter of this timeout remains for the new connection, which is enough on a busy machine.
	tm := timings.Timings{AdmissionBound: time.Hour, StoreCallTimeout: 12 * time.Second}
	g.s = g.open(t, Options{Timings: tm, dial: g.network.Dial})
	mustAdmit(t, g.s, keyedOp(g.s)) // opens the connection on which the batch stalls
	admit, returned := g.admitCall(t, keyedOp(g.s), true, ""), make(chan struct{})
	g.runBatch(t, func() { <-returned }, func() {
		defer close(returned)
		admit()
	})
}

// TestCanceledRequestsDoNotRunAfterOutage: requests whose callers left during an outage don't run after it.
func TestCanceledRequestsDoNotRunAfterOutage(t *testing.T) {
	g := newBatchFixture(t)
	late, inTime := keyedOp(g.s), keyedOp(g.s)
	g.runBatch(t, func() {
		g.s.writes.mu.Lock()
		defer g.s.writes.mu.Unlock()
		first := g.s.writes.pending[0]
		first.enqueuedAt = first.enqueuedAt.Add(-g.s.identity.Timings.StoreCallTimeout)
	}, g.admitCall(t, late, false, driver.ErrNotConfirmed), g.admitCall(t, inTime, true, ""))
	if n := g.count(t, "SELECT count(*) FROM @@.operations"); n != 2 {
		t.Errorf("there are %d operations, want the first one and one of the two that waited", n)
	}
}

// TestLockedRowDoesNotExhaustThePool: requests that wait for another transaction leave connections for the
// others, and hold up no group. The pooler has fewer sessions than the store has connections.
func TestLockedRowDoesNotExhaustThePool(t *testing.T) {
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, p, via *fixture) {
		s := via.open(t, Options{
			Timings: timings.Timings{AdmissionBound: time.Hour, StoreCallTimeout: 20 * time.Second},
		}, "pool_max_conns=8")
		checkContention := func(q *batchQueue, lock string, id driver.OperationID, request func() error) {
			competitor := p.holdLock(t, lock, id)
			var repeats sync.WaitGroup
			const count = 50
			for range count {
				repeats.Go(func() { wantError(t, request(), "") })
			}
			for waiting := 0; waiting < count && !t.Failed(); runtime.Gosched() {
				q.mu.Lock()
				if turn := q.rowLocks[id]; turn != nil {
					waiting = turn.refs
				}
				q.mu.Unlock()
			}
			const atServer = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() " +
				"AND wait_event_type = 'Lock'"
			p.await(t, atServer)
			for range 10 {
				wantError(t, s.Change(t.Context(), mustAdmit(t, s, keyedOp(s)).ID, addTakeover), "")
			}
			if n := p.count(t, atServer); n != 1 {
				t.Errorf("%d requests wait at the server, want 1", n)
			}
			competitor.run(t, "ROLLBACK")
			repeats.Wait()
			p.await(t, "SELECT count(*) FROM @@.operations WHERE id = '"+id.String()+"'")
		}
		n, inTx, grant := keyedOp(s), keyedOp(s), grantedOp(t, s)
		checkContention(&s.writes, insertOpSQL, n.ID, func() error {
			_, _, err := s.Admit(t.Context(), n)
			return err
		})
		checkContention(&s.writes, insertOpSQL, inTx.ID, func() error {
			_, _, err := s.PerformTx(t.Context(), inTx,
				func(context.Context, pgx.Tx, driver.Operation) ([]byte, error) {
					return []byte{}, nil
				})
			return err
		})
		checkContention(&s.writes, insertOpSQL, grant.ID, func() error {
			_, err := s.Revoke(t.Context(), driver.Revocation{
				StoreID:   grant.StoreID,
				ID:        grant.ID,
				Use:       grant.Use,
				ExpiresAt: time.Now(),
			})
			return err
		})
		const lock = "SELECT FROM @@.operations WHERE id = $1 FOR UPDATE"
		checkContention(&s.changes, lock, inTx.ID, func() error {
			return s.Erase(t.Context(), inTx.ID, []byte("hashes"))
		})
		checkContention(&s.changes, lock, n.ID, func() error { return s.Change(t.Context(), n.ID, addTakeover) })
	}, "default_pool_size = 2")
}

// TestQueuedWritesShareOneCommit: admissions that wait share a transaction, and so do changes, also behind a
// pooler. A decision's error or panic reaches only its own caller, and the decision of a caller that left isn't
// made.
func TestQueuedWritesShareOneCommit(t *testing.T) {
	directAndPooled(t, pgtest.NewestVersion(t), func(t *testing.T, p, via *fixture) {
		g := &batchFixture{fixture: p}
		g.s = via.open(t, Options{Timings: timings.Timings{AdmissionBound: time.Hour}, dial: g.network.Dial})
		var ids []driver.OperationID
		var admissions []func()
		for range 4 {
			n := keyedOp(g.s)
			ids, admissions = append(ids, n.ID), append(admissions, g.admitCall(t, n, true, ""))
		}
		g.runBatch(t, noop, admissions...)
		const commits = "SELECT count(DISTINCT xmin::text) FROM @@.operations WHERE id = ANY ($1)"
		if n := p.count(t, commits, ids); n != 1 {
			t.Errorf("the admissions took %d commits, want 1", n)
		}
		change := func(id driver.OperationID, class driver.Class) func() {
			return func() { wantError(t, g.s.Change(t.Context(), id, addTakeover), class) }
		}
		ctx, cancel := context.WithCancel(t.Context())
		returned, missing := make(chan struct{}), change(keyedOp(g.s).ID, driver.ErrNotFound)
		g.runBatchAfter(&g.s.changes, missing, func() {
			cancel()
			<-returned
		}, change(ids[0], ""), change(ids[1], ""), missing, func() {
			defer close(returned)
			wantError(t, g.s.Change(ctx, ids[2], addTakeover), driver.ErrUnavailable)
		}, func() {
			defer func() { _ = recover() }()
			t.Error("no panic:",
				g.s.Change(t.Context(), ids[3], func(driver.Operation, time.Time) (driver.Change, error) {
					panic("mine")
				}))
		})
		if n, changed := p.count(t, commits, ids[:2]), p.count(t, "SELECT sum(takeovers) FROM @@.operations"); n != 1 ||
			changed != 2 {
			t.Errorf("%d changes took %d commits, want 2 in 1", changed, n)
		}
	})
}

// TestUnresponsiveConnectionsAreAbandoned: the server vanishes without a word, and another one takes its place.
// The store soon gives up the connections to the first one, whether a group waits there or the pool asks if
// they are alive, as after a second without work.
func TestUnresponsiveConnectionsAreAbandoned(t *testing.T) {
	for _, idle := range []time.Duration{0, 1100 * time.Millisecond} {
		t.Run(fmt.Sprint("idle for ", idle), func(t *testing.T) {
			t.Parallel()
			var network pgtest.Network
			tm := timings.Timings{StoreCallTimeout: time.Second}
			s := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t)).open(t,
				Options{Timings: tm, dial: network.Dial}, "pool_max_conns=4")
			t.Cleanup(func() { network.SetDown(true) }) // so that Close doesn't wait
			var all []*pgxpool.Conn
			for range 4 {
				conn, err := s.pool.Acquire(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				all = append(all, conn)
			}
			for _, conn := range all {
				conn.Release()
			}
			time.Sleep(idle)
			network.DropTraffic()
			start := time.Now()
			for admitted := false; !admitted; {
				if time.Since(start) > s.connTimeout()/2 {
					t.Fatal("all requests wait for a dead connection")
				}
				ctx, cancel := context.WithTimeout(t.Context(), tm.StoreCallTimeout)
				_, admitted, _ = s.Admit(ctx, keyedOp(s))
				cancel()
			}
		})
	}
}
