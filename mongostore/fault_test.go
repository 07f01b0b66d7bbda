package mongostore

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/timings"
)

func keyedOp(s *Store, key string) driver.NewOperation {
	return driver.NewOperation{
		StoreID: s.identity.StoreID, ID: uuid.NewSHA1(uuid.Nil, []byte(key)),
		Use: driver.Use{Name: key}, Intent: driver.Intent{Kind: "credit", Details: "{}"},
		Terms: driver.TermsNone, Lease: time.Minute, CallWindow: time.Hour, WithPermit: true,
	}
}

// signedOp returns a request under the earliest grant of another issuer that the store accepts.
func signedOp(t *testing.T, s *Store, name string, lifetime time.Duration) driver.NewOperation {
	n := keyedOp(s, name)
	n.Use.Issuer, n.Terms, n.IssuedAt = "issuer", driver.TermsSigned, find(t, s, n).Epoch.Since
	n.ExpiresAt = n.IssuedAt.Add(lifetime)
	return n
}

func admit(t *testing.T, s driver.Writer, n driver.NewOperation) driver.Operation {
	t.Helper()
	o, ok, err := s.Admit(t.Context(), n)
	if !ok {
		t.Fatalf("%s wasn't admitted; error = %v", n.Use.Name, err)
	}
	return o
}

func find(t *testing.T, s *Store, n driver.NewOperation) driver.Known {
	t.Helper()
	k, err := s.Find(t.Context(), n.ID)
	must.Succeed(t, err)
	return k
}

func successReport(o driver.Operation) driver.Report {
	return driver.Report{
		ID: o.ID, Fence: o.Fence, OwnedSince: o.OwnedSince, Status: driver.Succeeded, Result: []byte("done"),
	}
}

func wantError(t *testing.T, err error, class driver.Class, text string) {
	t.Helper()
	if !errors.Is(err, class) || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want the class %q with %q", err, class, text)
	}
}

func errorOf[T any](_ T, err error) error { return err }

// runParallel runs subtests at the same time. They mostly wait, and t.Parallel would run only as many as there are
// cores.
func runParallel(t *testing.T, tests map[string]func(*testing.T)) {
	var running sync.WaitGroup
	for name, test := range tests {
		running.Go(func() { t.Run(name, test) })
	}
	running.Wait()
}

// testLateAdmissions delays an admission until its caller has given up and the store's state has changed.
func testLateAdmissions(t *testing.T, uri string) { // [A4, A12, P2, Q5]
	newTest := func(bound, lifetime time.Duration, wantAdmitted bool, meanwhile func(*Store) error) func(*testing.T) {
		return func(t *testing.T) {
			o := Options{Collection: uuid.NewString(), Timings: timings.Timings{
				AdmissionBound: bound, ClockStepBound: timings.None, AdmissionLeeway: timings.None,
			}}
			other, _ := openFaulty(t, uri, o)
			s, w := openFaulty(t, uri, o)
			n := signedOp(t, s, "ticket", 0)
			n.ExpiresAt = find(t, s, n).Now.Add(lifetime)
			w.delayCommand.Store(new("bulkWrite"))
			_, _, err := s.Admit(t.Context(), n)
			wantError(t, err, driver.ErrNotConfirmed, "")
			must.Succeed(t, meanwhile(other))
			if w.deliver(t); (find(t, other, n).Operation != nil) != wantAdmitted {
				t.Errorf("the operation exists = %v, want %v", !wantAdmitted, wantAdmitted)
			}
		}
	}
	ctx, kinds := t.Context(), []string{"credit"}
	runParallel(t, map[string]func(*testing.T){
		"nothing":     newTest(time.Minute, time.Hour, true, func(*Store) error { return nil }),
		"its expiry":  newTest(time.Minute, 4*time.Second, false, func(*Store) error { return sleep(ctx, 5100*time.Millisecond) }),
		"a new epoch": newTest(8*time.Second, time.Hour, false, func(s *Store) error { return errorOf(s.RaiseEpoch(ctx)) }),
		"a rule that was interrupted and repeated": newTest(8*time.Second, time.Hour, false, func(s *Store) error {
			s.options.wait = func(context.Context, time.Duration) error { return context.Canceled }
			wantError(t, s.Guard(ctx, kinds), driver.ErrUnavailable, "")
			s.options.wait = sleep
			return s.Guard(ctx, kinds)
		}),
	})
}

// testClockSkew gives an instance the reading that a router with a wrong clock returns.
func testClockSkew(t *testing.T, uri string) { // [A4, P1, P2]
	s, _ := openFaulty(t, uri, Options{})
	ctx, n := t.Context(), keyedOp(s, "settled")
	must.Succeed(t, errorOf(s.Report(ctx, successReport(admit(t, s, n)))))
	open := admit(t, s, keyedOp(s, "open"))
	shift := func(d time.Duration) {
		r, err := s.readSettings(ctx)
		must.Succeed(t, err)
		// So that it stays in use.
		r.Clock, r.sent = bson.NewDateTimeFromTime(r.Clock.Time().Add(d)), r.sent.Add(time.Hour)
		s.lastSnapshot.Store(r)
	}
	shift(100 * 24 * time.Hour)
	_, _, err := s.Admit(ctx, keyedOp(s, "new"))
	wantError(t, err, driver.ErrNotConfirmed, "ClockStepBound")
	wantError(t, errorOf(s.Report(ctx, successReport(open))), driver.ErrUnavailable, "ClockStepBound")
	wantError(t, errorOf(s.TakeOver(ctx, driver.Stalled{Limit: 1}, func(
		o driver.Operation, _ time.Time,
	) (driver.Change, error) {
		return driver.Change{Write: true, Next: o}, nil
	})), driver.ErrUnavailable, "ClockStepBound")
	wantError(t, errorOf(s.Purge(ctx, 10)), driver.ErrUnavailable, "ClockStepBound")

	shift(-time.Hour)
	admit(t, s, keyedOp(s, "new"))
	wantError(t, s.drainWrites(ctx), driver.ErrMisconfigured, "correct the clocks")
	if r, err := s.Purge(ctx, 10); err != nil || r.Held == "" || find(t, s, n).Operation == nil {
		t.Errorf("purge returned %+v and the error %v, want it to be held, and the operation to remain", r, err)
	}
}

// testRuleWaitsForOpenTx checks that a new rule waits for a transaction that has admitted an operation.
func testRuleWaitsForOpenTx(t *testing.T, uri string) { // [Q5]
	o := Options{
		Timings: timings.Timings{AdmissionBound: time.Minute},
		wait:    func(context.Context, time.Duration) error { return nil },
	}
	s, _ := openFaulty(t, uri, o)
	for _, kind := range []string{"first", "after the seats were deleted"} {
		must.Succeed(t, s.InTx(t.Context(), func(ctx context.Context, _ *mongo.Database, in driver.Writer) error {
			admit(t, in, keyedOp(s, kind))
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			wantError(t, s.Guard(ctx, []string{kind}), driver.ErrUnavailable, "")
			return nil
		}))
		must.Succeed(t, s.Guard(t.Context(), []string{kind}))
	}
}

// pinSnapshot keeps an instance's last reading in use. Otherwise, each call could already fail to read the settings.
func pinSnapshot(s *Store) {
	r := *s.lastSnapshot.Load()
	r.sent, r.Cluster.T = r.sent.Add(time.Hour), r.Cluster.T+3600
	s.lastSnapshot.Store(&r)
}

// testUnsentErrorReasons checks that an error has a reason only if its request didn't leave the process.
func testUnsentErrorReasons(t *testing.T, uri string) {
	uri = regexp.MustCompile(`,[^/]*`).ReplaceAllString(uri, "") // a second router would still have a connection
	s, w := openFaulty(t, uri, Options{client: options.Client().SetServerSelectionTimeout(time.Second)})
	admit(t, s, keyedOp(s, "for a reading"))
	pinSnapshot(s)
	reason := func() string {
		_, _, err := s.Admit(t.Context(), keyedOp(s, "key"))
		return driver.ReasonOf(err)
	}
	w.refuse.Store(true)
	w.delayCommand.Store(new("bulkWrite"))
	equal(t, "the reason of a write that is on its way", reason(), string(driver.ErrNotConfirmed))
	equal(t, "the reason without a connection", reason(), rules.ReasonUnreachable)
	must.Succeed(t, s.Close())
	equal(t, "the reason after Close", reason(), rules.ReasonClosed)
}

// testBusyTransactions checks that the store's own writes get a connection, however many functions wait for a response.
func testBusyTransactions(t *testing.T, uri string) {
	for size, want := range map[string]int{"1": 1, "4": 3} {
		s, w := openFaulty(t, uri+"?maxPoolSize="+size,
			Options{Timings: timingstest.DefaultTimeout(timings.Timings{AdmissionBound: 30 * time.Second})})
		const transactions = 8
		entered, release := make(chan bool, 2*transactions), make(chan struct{})
		w.stall.Store(new(func() {
			entered <- true
			<-release
		}))
		var all sync.WaitGroup
		for range transactions {
			all.Go(func() {
				called := false
				err := s.InTx(t.Context(), func(ctx context.Context, db *mongo.Database, _ driver.Writer) error {
					called = true
					return errorOf(db.Collection("stalls").CountDocuments(ctx, doc()))
				})
				if called && err != nil { // a shard can roll back the first transaction on a collection
					t.Logf("a transaction that got its turn failed: %v", err)
				}
				if !called {
					equal(t, "the reason of a refused transaction", driver.ReasonOf(err), rules.ReasonOverloaded)
					entered <- false
				}
			})
		}
		running := 0
		for range transactions {
			if <-entered {
				running++
			}
		}
		equal(t, "the functions that are running", running, want)
		o, _, err := s.Admit(t.Context(), keyedOp(s, size))
		if err == nil {
			_, err = s.Report(t.Context(), successReport(o))
		}
		close(release)
		all.Wait()
		must.Succeed(t, err)
	}
}

// testSlowLists checks that the store's own writes get a connection, however many lists wait for a response.
func testSlowLists(t *testing.T, uri string) {
	s, w := openFaulty(t, uri+"?maxPoolSize=4", Options{Timings: timingstest.DefaultTimeout(timings.Timings{})})
	const lists = 8
	sent, release := make(chan bool, 2*lists), make(chan struct{})
	w.stall.Store(new(func() {
		sent <- true
		<-release
	}))
	var all sync.WaitGroup
	for range lists {
		all.Go(func() {
			_, _ = s.Operations(t.Context(), driver.Filter{Kinds: []string{"stalls"}})
			sent <- false
		})
	}
	running := 0
	for range lists {
		if <-sent {
			running++
		}
	}
	equal(t, "the lists that hold a connection", running, 1)
	_, _, err := s.Admit(t.Context(), keyedOp(s, "beside lists"))
	close(release)
	all.Wait()
	must.Succeed(t, err)
}

// testStaleSnapshot checks that a write that arrives after AdmissionBound is refused only if it is an admission.
func testStaleSnapshot(t *testing.T, uri string) { // [P2]
	s, _ := openFaulty(t, uri, Options{})
	ctx, o := t.Context(), admit(t, s, keyedOp(s, "owned"))
	r, err := s.readSettings(ctx)
	must.Succeed(t, err)
	const age = 8
	r.Clock -= age * 1000
	r.Cluster.T -= age
	r.sent = r.sent.Add(time.Hour) // so that it stays in use
	s.lastSnapshot.Store(r)
	_, _, err = s.Admit(ctx, keyedOp(s, "new"))
	wantError(t, err, driver.ErrNotConfirmed, "too late")
	must.Succeed(t, s.Change(ctx, o.ID, func(driver.Operation, time.Time) (driver.Change, error) {
		return driver.Change{}, nil
	}))
	must.Succeed(t, errorOf(s.Report(ctx, successReport(o))))
}

// testDroppedCollection repeats a used key before the instance has read the settings again.
func testDroppedCollection(t *testing.T, uri string) { // [A1, A2]
	s, _ := openFaulty(t, uri, Options{})
	ctx, n := t.Context(), keyedOp(s, "used")
	admit(t, s, n)
	pinSnapshot(s)
	for _, injectFault := range []func() error{
		func() error { return s.db.Collection("pawl").Drop(ctx) },
		func() error { return opentest.Close(Create(ctx, uri, &Options{Logger: s.options.Logger})) },
	} {
		must.Succeed(t, injectFault())
		wantError(t, errorOf(s.Check(ctx)), driver.ErrMisconfigured, "deleted or replaced")
		_, _, err := s.Admit(ctx, n)
		wantError(t, err, driver.ErrNotConfirmed, "dropped")
		_, _, err = s.PerformTx(ctx, n, func(context.Context, *mongo.Database, driver.Operation) ([]byte, error) {
			return []byte{}, nil
		})
		wantError(t, err, driver.ErrNotConfirmed, "")
	}
}

// testIdleClusterTime reports under a reading that is ahead of the last write's second, as it is on an idle server.
func testIdleClusterTime(t *testing.T, uri string) {
	s, _ := openFaulty(t, uri, Options{
		Timings: timings.Timings{ClockStepBound: timings.None, AdmissionBound: time.Minute},
	})
	o := admit(t, s, keyedOp(s, "key"))
	r, err := s.readSettings(t.Context())
	must.Succeed(t, err)
	r.Clock, r.sent, r.received = bson.DateTime(r.Cluster.T+1)*1000, r.sent.Add(time.Hour), time.Now()
	s.lastSnapshot.Store(r)
	ok, err := s.Report(t.Context(), successReport(o))
	equal(t, "the report", []any{ok, err}, []any{true, nil})
}

// testResharding checks that a running instance follows its rows into a new collection.
func testResharding(t *testing.T, routers []*mongotest.Server) { // [A2]
	s, _ := openFaulty(t, mongotest.URI(routers...), Options{})
	used, before := admit(t, s, keyedOp(s, "used")), s.deployment.Load().collectionUUID
	routers[0].RetryCommand(`{"reshardCollection": %q, "key": {"_id": "hashed"}, `+
		`"forceRedistribution": true, "demoMode": true, "numInitialChunks": 1}`, s.namespace())
	must.Succeed(t, errorOf(s.Check(t.Context())))
	equal(t, "the collection is the same", s.deployment.Load().collectionUUID.Equal(before), false)
	admit(t, s, keyedOp(s, "new"))
	equal(t, "the earlier operation", find(t, s, keyedOp(s, "used")).Operation, &used)
}

const failPoints = "--setParameter=enableTestCommands=1"

func TestWithoutMajority(t *testing.T) {
	t.Parallel()
	set := mongotest.Launcher{TB: t}.StartReplicaSet("set", 2, failPoints)
	testWithoutMajority(t, set, set.Members)
}

func TestTortureWithoutMajority(t *testing.T) {
	needTorture(t)
	launcher := mongotest.Launcher{TB: t}
	set, routers := launcher.StartReplicaSet("shard", 2, failPoints, "--shardsvr"), launcher.StartRouters(1)
	routers[0].AddShard(set)
	testWithoutMajority(t, set, routers)
}

// testUnconfirmedBatch checks that a loser's error doesn't hide that no majority has the winner.
func testUnconfirmedBatch(t *testing.T, s *Store, primary *mongotest.Server) {
	v, err := s.view(t.Context())
	must.Succeed(t, err)
	w, err := s.encode(doc("insert", 0, "document", row{ID: uuid.New(), Seal: v.seal()}))
	must.Succeed(t, err)
	primary.RetryCommand(`{"configureFailPoint": "failCommand", "mode": "alwaysOn",
		"data": {"failCommands": ["bulkWrite", "insert"], "failInternalCommands": true, "writeConcernError": {"code": 64, "errmsg": "no majority"}}}`)
	defer primary.RetryCommand(`{"configureFailPoint": "failCommand", "mode": "off"}`)
	if outcomes, err := s.writeBatch(t.Context(), []writeOp{w, w}); !hasCode(err, 64) {
		t.Errorf("got the outcomes %v and the error %v, want the primary's error", outcomes, err)
	}
}

// testWithoutMajority has a primary that no other member follows, like one that doesn't know yet that it was replaced.
func testWithoutMajority(t *testing.T, set mongotest.Set, servers []*mongotest.Server) { // [A3, A6, A11, A13]
	primary := set.AwaitHealthy()
	s, _ := openFaulty(t, mongotest.URI(servers...)+"?w=1&journal=false&readConcernLevel=local&readPreference=nearest",
		Options{Timings: timingstest.DefaultTimeout(timings.Timings{}), wait: noWait})
	ctx, old, n := t.Context(), admit(t, s, keyedOp(s, "old")), keyedOp(s, "new")
	runTx := func(key string) error {
		_, _, err := s.PerformTx(ctx, keyedOp(s, key),
			func(context.Context, *mongo.Database, driver.Operation) ([]byte, error) { return []byte{}, nil })
		return err
	}
	must.Succeed(t, runTx("for a seat"))
	equal(t, "the first place", takeSlot(t, s, "first", 1), true)
	testUnconfirmedBatch(t, s, primary)
	pinSnapshot(s)
	for _, m := range set.Members {
		if m != primary {
			m.RetryCommand(`{"configureFailPoint": "stopReplProducer", "mode": "alwaysOn"}`)
		}
	}
	fails := func(class driver.Class, call func() error) func(*testing.T) {
		return func(t *testing.T) { wantError(t, call(), class, "") }
	}
	admission := fails(driver.ErrNotConfirmed, func() error { _, _, err := s.Admit(ctx, n); return err })
	change := func(id driver.OperationID) func(*testing.T) {
		return fails(driver.ErrUnavailable, func() error {
			return s.Change(ctx, id, func(driver.Operation, time.Time) (driver.Change, error) {
				return driver.Change{}, nil
			})
		})
	}
	tests := map[string]func(*testing.T){
		"an admission": admission, "its duplicate": admission, "no change": change(old.ID), "a change of nothing": change(uuid.Nil),
		"a transaction": fails(driver.ErrNotConfirmed, func() error { return runTx("booked") }),
		"the settings":  fails(driver.ErrUnavailable, func() error { return classify(errorOf(s.freshView(ctx)), driver.ErrUnavailable) }),
	}
	for name, count := range map[string]byte{"a full count": 0, "a new count": 1} {
		p := slotFor(s, "second", 1)
		p.Quota[0] = count
		tests[name] = fails(driver.ErrUnavailable, func() error { return errorOf(s.TakeQuotaSlot(ctx, p)) })
	}
	ids := []driver.OperationID{old.ID, n.ID, uuid.Nil}
	tests["a group of reads"] = fails(driver.ErrUnavailable, func() error {
		ctx, cancel := context.WithTimeout(ctx, s.identity.Timings.AdmissionBound)
		defer cancel()
		return classify(errorOf(s.readBatch(ctx, ids)), driver.ErrUnavailable)
	})
	for i, id := range ids {
		tests[fmt.Sprint("read ", i)] = fails(driver.ErrUnavailable, func() error { return errorOf(s.Find(ctx, id)) })
	}
	runParallel(t, tests)
	if page, err := s.Operations(ctx, driver.Filter{}); len(page.Items) < 3 {
		t.Errorf("the primary has %d operations, want also one that no majority has; error = %v", len(page.Items), err)
	}
}
