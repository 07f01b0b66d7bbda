package pgstore

import (
	"context"
	"encoding/hex"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/timings"
)

// A lossCase has its own store, on a primary whose standby lags and then takes over. It calls the two functions in
// this order, to wait for each moment.
type lossCase struct {
	*testing.T
	*fixture
	link                   pgtest.Link
	startLagging, failOver func()
}

// runLossCases runs all cases concurrently, through one failover.
func runLossCases(t *testing.T, cases map[string]func(c *lossCase)) {
	primary := pgtest.Start(t, pgtest.NewestVersion(t), map[string]string{"max_connections": "150"})
	standby := primary.Standby(t)
	link := pgtest.NewLink(t, primary)
	var running sync.WaitGroup
	var arrived [2]sync.WaitGroup
	passed := [2]chan struct{}{make(chan struct{}), make(chan struct{})}
	for name, run := range cases {
		var waitAt [2]func()
		for i := range waitAt {
			arrived[i].Add(1)
			waitAt[i] = sync.OnceFunc(func() {
				arrived[i].Done()
				<-passed[i]
			})
		}
		running.Go(func() {
			defer waitAt[1]() // a case that fails or is skipped must not block the others
			defer waitAt[0]()
			t.Run(name, func(t *testing.T) {
				run(&lossCase{
					T: t, fixture: newFixture(t, link.DSN()), link: link,
					startLagging: waitAt[0], failOver: waitAt[1],
				})
			})
		})
	}
	defer running.Wait()
	defer close(passed[1])
	arrived[0].Wait()
	primary.Reload(t, "synchronous_standby_names", "")
	standby.Stop(t)
	close(passed[0])
	arrived[1].Wait()
	primary.Kill(t)
	standby.Restart(t)
	standby.Promote(t)
	link.PointAt(t, standby)
}

func (c *lossCase) instance(o Options) *Store { return c.open(c.T, o, "pool_max_conns=2") }

// reconnect waits until s has an answer from the new primary, and returns that call's error.
func (c *lossCase) reconnect(s *Store) error {
	for {
		_, err := s.Find(c.Context(), driver.OperationID{})
		if !rules.IsTemporary(err) || driver.ReasonOf(err) == rules.ReasonStoreStopped {
			return err
		}
	}
}

// awaitStop waits until the store is stopped. It uses no instance.
func (c *lossCase) awaitStop() { c.await(c.T, "SELECT count(*) FROM @@.meta WHERE version > 4") }

func (c *lossCase) openForRepair() *Store {
	options := &Options{Schema: c.schema, Timings: timingstest.Generous(timings.Timings{})}
	s := must.Value(Open(c.Context(), c.link.DSN(), storekit.WithMode(options, storekit.Mode{ForRepair: true})))
	c.Cleanup(func() { s.Close() })
	return s
}

// wantLost checks that s stops the store, and saves only n's ID, with its kind and claim.
func (c *lossCase) wantLost(s *Store, n driver.NewOperation) {
	c.Helper()
	wantReason(c.T, c.reconnect(s), rules.ReasonStoreStopped)
	claim := rules.ClaimOf(s.identity.Secret, n.Caller, n.Intent.Kind, n.Use.Name).Hash
	want := storekit.LostOperation{ID: n.ID, Kind: n.Intent.Kind, Claim: hex.EncodeToString(claim[:])}
	if got := must.Value(c.openForRepair().listLost(c.Context())); len(got) != 1 || got[0] != want {
		c.Errorf("the saved IDs are %+v, want %+v", got, want)
	}
}

// losesChange returns the case in which only one write is lost. It follows the admission of an operation without a
// permit, which another instance has made.
func losesChange(write func(ctx context.Context, s *Store, op driver.Operation) error) func(*lossCase) {
	return func(c *lossCase) {
		admitting, s := c.instance(Options{}), c.instance(Options{})
		n := keyedOp(s)
		n.WithPermit = false
		op := mustAdmit(c.T, admitting, n)
		c.exec(c.T, "UPDATE @@.operations SET recover_at = '2020-01-01'")
		c.startLagging()
		must.Succeed(c, write(c.Context(), s, op))
		c.failOver()
		c.wantLost(s, n)
	}
}

func edit(change func(o *driver.Operation)) driver.Decision {
	return func(o driver.Operation, _ time.Time) (driver.Change, error) {
		change(&o)
		return driver.Change{Write: true, Next: o}, nil
	}
}

// permitFor returns the engine's own decision for a call permit, which also renews the lease.
func permitFor(s *Store) driver.Decision {
	return func(o driver.Operation, now time.Time) (driver.Change, error) {
		request := rules.PermitRequest{Owner: rules.OwnerOf(o)}
		return rules.PermitOrRelease(o, request, rules.Inputs{Timings: &s.identity.Timings}, now)
	}
}

func TestFailoverStopsTheStoreOnlyIfAWriteIsLost(t *testing.T) { // [A22, A23]
	t.Parallel()
	runLossCases(t, map[string]func(*lossCase){
		"an outcome": losesChange(func(ctx context.Context, s *Store, op driver.Operation) error {
			return errorOf(s.Report(ctx, successReport(op)))
		}),
		"a permit": losesChange(func(ctx context.Context, s *Store, op driver.Operation) error {
			return s.Change(ctx, op.ID, permitFor(s))
		}),
		"an unknown outcome": losesChange(func(ctx context.Context, s *Store, op driver.Operation) error {
			return s.Change(ctx, op.ID, edit(func(o *driver.Operation) { o.Status = driver.Unknown }))
		}),
		"an observation": losesChange(func(ctx context.Context, s *Store, op driver.Operation) error {
			return s.Change(ctx, op.ID, edit(func(o *driver.Operation) { o.Entries++ }))
		}),
		"a takeover": losesChange(func(ctx context.Context, s *Store, _ driver.Operation) error {
			return errorOf(s.TakeOver(ctx, driver.Stalled{Limit: 1}, edit(func(o *driver.Operation) { o.Fence++ })))
		}),
		"the stop and its repair":        testStopAndRepair,
		"a statement before the resume":  testStatementBeforeResume,
		"another instance knows":         testAnotherInstanceKnows,
		"behind PgBouncer":               testLossBehindPooler,
		"a restricted role":              testLossUnderRestrictedRole,
		"an idle instance, hung primary": testIdleInstanceLeavesHungPrimary,
		"a late confirmation":            testLateConfirmation,
		"nothing is lost":                testNothingIsLost,
	})
}

func testStopAndRepair(c *lossCase) {
	s, other := c.instance(Options{}), c.instance(Options{})
	kept, n := keyedOp(s), keyedOp(s)
	mustAdmit(c.T, s, kept)
	must.Value(s.RaiseEpoch(c.Context())) // an earlier invalidation doesn't count
	c.startLagging()
	mustAdmit(c.T, s, n)
	c.failOver()
	c.wantLost(s, n)
	wantReason(c.T, c.reconnect(other), rules.ReasonStoreStopped)
	wantRejected(c.T, other, n, driver.ErrNotConfirmed, "lost confirmed writes", "old primary's export")
	options := &Options{Schema: c.schema}
	for _, err := range []error{
		errorOf(Open(c.Context(), c.dsn, options)), errorOf(Inspect(c.Context(), c.dsn, options)),
		Migrate(c.Context(), c.dsn, options), errorOf(s.Check(c.Context())),
		errorOf(s.Resume(c.Context(), rules.KindStore)), perform(c.Context(), s, keyedOp(s), execFunc("SELECT")),
	} {
		wantReason(c.T, err, rules.ReasonStoreStopped)
		if !rules.MayHaveWritten(err) {
			c.Errorf("%v says that nothing ran", err)
		}
	}

	repair := c.openForRepair()
	resume := func() error { return errorOf(repair.Resume(c.Context(), rules.KindStore)) }
	wantError(c.T, resume(), driver.ErrRefused, "invalidate-grants", "listed 1 of the saved IDs")
	must.Value(repair.RaiseEpoch(c.Context()))
	wantError(c.T, resume(), driver.ErrRefused, "listed 1 of the saved IDs")
	listed := rules.Listed{ID: n.ID, Intent: driver.Intent{Kind: n.Intent.Kind}, Status: driver.Unknown}
	decision := rules.Import(&s.identity, must.Value(repair.Find(c.Context(), n.ID)), listed, "olga")
	must.Value(repair.insertImported(c.Context(), decision.Change))
	for _, want := range []bool{true, false} {
		if got := must.Value(repair.Resume(c.Context(), rules.KindStore)); got != want {
			c.Errorf("Resume returned %v, want %v", got, want)
		}
	}
	for _, running := range []*Store{s, other} {
		wantRejected(c.T, running, n, "")
		mustAdmit(c.T, running, keyedOp(s))
	}
	s.trust(time.Time{}, s.trusted.Load().timeline) // as after a restart, the repaired loss is checked again
	s.resetPools()
	must.Succeed(c, c.reconnect(s))
}

// The explanation of an empty result sees a resumed store here, as if the resume came between the two statements.
func testStatementBeforeResume(c *lossCase) {
	c.edit = strings.NewReplacer("m.store_id, m.version, m.revision,",
		"m.store_id, m.version % 1000000, m.revision % 1000000,").Replace
	s, ctx := c.instance(Options{}), c.Context()
	n := keyedOp(s)
	c.startLagging()
	mustAdmit(c.T, s, n)
	c.failOver()
	c.wantLost(s, n)
	_, _, admitErr := s.Admit(ctx, n)
	for name, err := range map[string]error{
		"Admit":      admitErr,
		"Find":       errorOf(s.Find(ctx, n.ID)),
		"Holders":    errorOf(s.Holders(ctx, []driver.Claim{{Own: n.ID}})),
		"Change":     s.Change(ctx, n.ID, addTakeover),
		"Erase":      s.Erase(ctx, n.ID, nil),
		"Operations": errorOf(s.Operations(ctx, driver.Filter{})),
		"Entries":    errorOf(s.Entries(ctx, n.ID)),
	} {
		if driver.ReasonOf(err) != rules.ReasonStoreStopped {
			c.Errorf("%s returned %v", name, err)
		}
	}
}

func testAnotherInstanceKnows(c *lossCase) {
	s, other := c.instance(Options{}), c.instance(Options{})
	n := keyedOp(s)
	c.startLagging()
	mustAdmit(c.T, s, n)
	c.failOver()
	retried := make(chan error, 1)
	go func() { retried <- c.reconnect(other) }()
	for len(retried) == 0 && !other.trusted.Load().started.IsZero() { // until it has reached the new primary
		runtime.Gosched()
	}
	wantReason(c.T, c.reconnect(s), rules.ReasonStoreStopped)
	wantReason(c.T, <-retried, rules.ReasonStoreStopped)
}

func testLossBehindPooler(c *lossCase) {
	c.dsn = c.link.Pooler(c.T)
	s, inTx := c.instance(Options{}), c.instance(Options{})
	n := keyedOp(s)
	must.Succeed(c, perform(c.Context(), inTx, keyedOp(s), execFunc("SELECT")))
	c.startLagging()
	mustAdmit(c.T, s, n)
	c.failOver()
	c.await(c.T, "SELECT count(*) FROM @@.meta") // PgBouncer has reached the new primary
	wantError(c.T, perform(c.Context(), inTx, n, execFunc("SELECT")), driver.ErrNotConfirmed, "server has changed")
	wantRejected(c.T, s, n, driver.ErrNotConfirmed, "server has changed")
	c.wantLost(s, n)
}

// The role has only the documented privileges, and can't read the timeline.
func testLossUnderRestrictedRole(c *lossCase) {
	c.instance(Options{})
	c.exec(c.T, `CREATE ROLE restricted LOGIN; GRANT USAGE ON SCHEMA @@ TO restricted;
GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA @@ TO restricted;
REVOKE EXECUTE ON FUNCTION pg_walfile_name FROM public`)
	s := (&fixture{dsn: pgtest.EditDSN(c.dsn, "restricted"), schema: c.schema}).open(c.T, Options{})
	n := keyedOp(s)
	c.startLagging()
	mustAdmit(c.T, s, n)
	c.failOver()
	c.wantLost(s, n)
}

// A hungConn never returns from a read once its server has gone, until its deadline.
type hungConn struct {
	net.Conn
	silence net.Conn // one end of a pipe that nobody writes to
}

func (h hungConn) Read(b []byte) (int, error) {
	if n, err := h.Conn.Read(b); err == nil {
		return n, nil
	}
	return h.silence.Read(b)
}

func (h hungConn) Write(b []byte) (int, error) {
	_, _ = h.Conn.Write(b)
	return len(b), nil
}

func (h hungConn) SetDeadline(t time.Time) error {
	_ = h.silence.SetDeadline(t)
	return h.Conn.SetDeadline(t)
}

func (h hungConn) Close() error {
	_ = h.silence.Close()
	return h.Conn.Close()
}

func testIdleInstanceLeavesHungPrimary(c *lossCase) {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
		silence, _ := net.Pipe()
		return hungConn{Conn: conn, silence: silence}, err
	}
	s := c.instance(Options{dial: dial, lookInterval: lookInterval})
	c.startLagging()
	mustAdmit(c.T, s, keyedOp(s))
	c.failOver()
	c.awaitStop()
}

// The former primary's confirmation arrives only after the instance has verified the new one.
func testLateConfirmation(c *lossCase) {
	var network pgtest.Network
	s := c.instance(Options{dial: network.Dial, lookInterval: 50 * time.Millisecond})
	must.Value(s.Paused(c.Context()))
	c.startLagging()
	n := keyedOp(s)
	var isHeld atomic.Bool
	held, verified := make(chan struct{}), make(chan struct{})
	network.SetHooks(nil, func(response []byte) error {
		if strings.Contains(string(response), string(n.ID[:])) && isHeld.CompareAndSwap(false, true) {
			close(held)
			<-verified
		}
		return nil
	})
	var admitting sync.WaitGroup
	admitting.Go(func() { _, _, _ = s.Admit(c.Context(), n) })
	<-held
	c.failOver()
	wantError(c.T, c.reconnect(s), "")
	close(verified)
	admitting.Wait()
	c.awaitStop()
}

func testNothingIsLost(c *lossCase) {
	c.withClock(c.T)
	s, ctx := c.instance(Options{}), c.Context()
	succeed := func(n driver.NewOperation) {
		must.Value(s.Report(ctx, successReport(mustAdmit(c.T, s, n))))
	}
	purged, erased := keyedOp(s), keyedOp(s)
	succeed(purged)
	c.advance(c.T, s.identity.Timings.RetainOperations+time.Hour)
	c.exec(c.T, "DELETE FROM @@.operations")
	succeed(purged) // a new operation under the same ID
	succeed(erased)
	must.Succeed(c, s.Erase(ctx, erased.ID, make([]byte, 128)))
	unsent := keyedOp(s)
	unsent.WithPermit = false
	mustAdmit(c.T, s, unsent)
	must.Succeed(c, s.Change(ctx, unsent.ID, permitFor(s)))
	must.Succeed(c, s.Change(ctx, unsent.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
		return rules.Report(o, rules.OwnerOf(o), rules.Outcome{Type: rules.OutcomeNotSent}, 0, now)
	}))
	c.startLagging()
	must.Succeed(c, perform(ctx, s, keyedOp(s), execFunc("SELECT"))) // its effect is lost with its row
	c.failOver()
	must.Succeed(c, c.reconnect(s))
	mustAdmit(c.T, s, keyedOp(s))
}

func TestWitnessKeepsOnlyTheLatestWrites(t *testing.T) { // [A22]
	var w witness
	if w.hasRecent() {
		t.Error("an empty witness has a recent write")
	}
	for i := range witnessedWrites + 3 {
		w.add([32]byte{}, &driver.Operation{Entries: i}, nil)
	}
	w.writes[w.next].age = wait.Stopwatch{} // reports centuries
	got := w.recent()
	if len(got) != witnessedWrites-1 || got[0].entries != witnessedWrites+2 || got[len(got)-1].entries != 4 {
		t.Errorf("got %d writes, from %d down to %d", len(got), got[0].entries, got[len(got)-1].entries)
	}
	if !w.hasRecent() {
		t.Error("the witness has no recent write")
	}
}
