//go:build linux

package torture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/timings"
)

const (
	waitTimeout = 2 * time.Minute // Only a failing test reaches it.

	// The ages of an order. Callers give up long before a purge, because a purged key may run again [B3].
	auditAge  = 30 * time.Second
	giveUpAge = 45 * time.Second
	oldestAge = 8 * time.Minute // Recovery backs off for up to five minutes.
)

// run is one store, its instances, their bank, and their callers.
type run struct {
	*testing.T
	ctx   context.Context
	abort func()
	seed  uint64

	identity driver.Identity
	timings  timings.Timings // of the libraries
	faultLog timeline
	quota    quotaUsage
	pause    atomic.Pointer[kindPause] // nil unless a kind is certainly paused

	instances     []*instance // the libraries first
	client        *instance
	killInstances func()
	hostClock     clock // SQLite's; optional

	orders     sync.Map // those without a verdict, by name
	byID       sync.Map // the same, by their operation's ID
	number     atomic.Uint64
	begin      func(*order) // places an order, and follows it in the background; only during play
	auditSlots chan struct{}

	mu    sync.Mutex
	tally tally
}

// newRun creates the store.
func newRun(t *testing.T, storeURL string) *run {
	r := &run{T: t, auditSlots: make(chan struct{}, maxCallers), tally: tally{}, killInstances: func() {}}
	r.quota.limit = perDay(faultDuration(t))
	r.ctx, r.abort = context.WithCancel(t.Context())
	t.Cleanup(func() { r.killInstances() })
	await(t, "the store exists", func() error {
		store, err := openStore(r.ctx, storeURL)
		if err != nil {
			return err
		}
		r.identity = store.Identity()
		r.timings = r.identity.Timings
		_, table := query(r.ctx, store, "CREATE TABLE IF NOT EXISTS ledger (account text)")
		_, index := query(r.ctx, store, "CREATE INDEX IF NOT EXISTS accounts ON ledger (account)")
		return errors.Join(table, index, store.Close())
	})
	return r
}

func await(t testing.TB, what string, try func() error) {
	t.Helper()
	for end := time.Now().Add(waitTimeout); ; time.Sleep(100 * time.Millisecond) {
		if err := try(); err == nil {
			return
		} else if time.Now().After(end) {
			t.Fatalf("waited in vain until %s: %v", what, err)
		}
	}
}

func errUnless(done bool) error {
	if done {
		return nil
	}
	return errors.New("not yet")
}

// order returns the order with this name or operation ID, or nil.
func (r *run) order(name string) *order {
	found, ok := r.orders.Load(name)
	if !ok {
		found, _ = r.byID.Load(name)
	}
	o, _ := found.(*order)
	return o
}

// play keeps callers busy while injectFaults runs, and then judges the remaining orders.
func (r *run) play(callers int, injectFaults func()) {
	loadCtx, finish := context.WithCancel(r.ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer r.abort()
	defer finish()
	r.begin = func(o *order) {
		r.runOrder(o)
		r.count(ordersPlaced, 1)
		running.Go(func() { r.follow(loadCtx, o) })
	}
	for range callers {
		running.Go(func() {
			for loadCtx.Err() == nil {
				r.begin(r.nextOrder())
			}
		})
	}
	running.Go(func() { r.contestNames(loadCtx) })
	injectFaults()
	finish()
	r.exceedQuota() // After the callers, because a store that they overload refuses most of its requests.
	running.Wait()
	r.killInstances()
	for _, o := range r.orders.Range {
		r.judge(o.(*order))
	}
	r.checkQuota()
}

func (r *run) nextOrder() *order { return newOrder(r.seed, r.number.Add(1)) }

// runOrder makes an order's calls.
func (r *run) runOrder(o *order) {
	o.begun = time.Now()
	o.id = o.operationID(r.identity).String()
	r.orders.Store(o.Name, o)
	r.byID.Store(o.id, o)
	turn := o.randomInt(2)
	for _, step := range o.steps {
		var racing sync.WaitGroup
		for i, v := range step[1:] {
			racing.Go(func() { r.callWithRetry(o, v, turn+i+1, giveUpAge) })
		}
		r.callWithRetry(o, step[0], turn, giveUpAge)
		racing.Wait()
		turn++
	}
}

// follow audits an order after more faults have occurred, and checks its history once it is purged, so that memory use
// stays bounded.
func (r *run) follow(loadCtx context.Context, o *order) {
	wait.Sleep(loadCtx, auditAge-o.age())
	r.audit(o)
	again := o.randomInt(10) == 0
	if again {
		r.callThrottled(o, execute, giveUpAge)
	}
	if wait.Sleep(loadCtx, retention-auditAge+10*time.Second); loadCtx.Err() != nil {
		return
	}
	if again && !o.Key && r.callThrottled(o, execute, oldestAge).State == absent && !o.needsApproval() {
		r.count("grants refused after their purge", 1)
	}
	r.judge(o)
}

// audit polls the store until an order's operation has settled or needs reconciliation. An approved action starts
// without a caller.
func (r *run) audit(o *order) {
	for {
		a := r.callThrottled(o, readStore, oldestAge)
		// Read again later, so that the violation shows whether the row is lost or late.
		if o.Kind == ledgerKind && a.State == succeeded && a.Rows == 0 {
			time.Sleep(15 * time.Second)
			r.callThrottled(o, readStore, oldestAge)
		}
		if s := a.State; s != open && (s != granted || !o.needsApproval() || o.age() > retention) {
			if a.Record != nil && rules.IsMaybeDone(a.Record.Row) {
				r.count("operations that ended as maybe done", 1)
			}
			r.confirmIfLost(o, a)
			return
		}
		time.Sleep(500 * time.Millisecond)
	}
}

// callThrottled keeps audits from flooding a store that has just come back.
func (r *run) callThrottled(o *order, v verb, until time.Duration) Answer {
	r.auditSlots <- struct{}{}
	defer func() { <-r.auditSlots }()
	return r.callWithRetry(o, v, o.randomInt(2), until)
}

// callWithRetry tries the instances in turn until one responds or the order is too old.
func (r *run) callWithRetry(o *order, v verb, turn int, until time.Duration) Answer {
	for delay := 5 * time.Millisecond; o.age() < until && r.ctx.Err() == nil; turn++ {
		o.mu.Lock()
		q := Command{v, o.orderSpec, 2 * time.Second, o.records.key, o.records.receipt().Credit}
		o.mu.Unlock()
		if v == observe && q.Credit == "" {
			break
		}
		if o.randomInt(100) == 0 { // The caller hangs up early.
			q.Timeout = time.Duration(o.randomInt(20)) * time.Millisecond
		}
		in := r.instances[turn%2]
		if r.client != nil && r.client.inFlight.Load() < 16 && v != readStore && v != confirm &&
			o.Kind != ledgerKind && o.randomInt(16) == 0 {
			in = r.client // While its server is down, the client would hold up all callers.
		}
		if a := in.ask(o, q); a.State != unanswered {
			return a
		}
		time.Sleep(delay)
		delay = min(2*delay, 500*time.Millisecond)
	}
	return Answer{}
}

// ask makes one call and records it. As a load balancer does, it leaves out an instance that doesn't run.
func (in *instance) ask(o *order, q Command) Answer {
	desk := in.rpcClient.Load()
	if desk == nil || in.suspended.Load() {
		return Answer{}
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	in.inFlight.Add(1)
	defer in.inFlight.Add(-1)
	e, a := event{verb: q.Verb, from: o.age(), instance: in.name}, new(Answer)
	if err := callRPC(ctx, desk, "InstanceRPC.Ask", q, a); err == nil {
		e.Answer = *a
	} else if ctx.Err() != nil {
		e.Answer = Answer{State: unexpected, Text: "the call ignored its deadline"}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	e.to = o.age()
	o.history = append(o.history, e)
	return e.Answer
}

func (r *run) judge(o *order) {
	r.orders.Delete(o.Name)
	r.byID.Delete(o.id)
	if r.ctx.Err() != nil { // Its history is incomplete.
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if found := o.verdict(); found != nil {
		r.violation("%s\n%s", strings.Join(found, "; "), o.formatHistory())
	}
	r.judgeDoubt(o)
	r.quota.add(o)
	var last state
	for _, e := range o.history {
		switch {
		case e.State == unanswered:
			r.count("calls without an answer", 1)
			if e.Reason == rules.ReasonOverloaded {
				r.count("calls without an answer: refused as overloaded", 1)
			}
		case e.verb == readStore:
			last = e.State
		}
	}
	if o.needsApproval() {
		r.count("requests for approval: "+string(last), 1)
	}
	if last.isUsed() || last == revoked {
		r.count(operations, 1)
		r.count(operations+": "+string(last), 1)
	} else {
		r.count("orders without an operation at their audit", 1)
	}
}

// judgeDoubt counts an uncalled order. False doubt fails the test, but doesn't end the run, so that the count is whole.
func (r *run) judgeDoubt(o *order) {
	switch d := o.findCause(&r.faultLog, r.lease); d {
	case noDoubt:
	case noKnownCause:
		n := r.count(string(noKnownCause), 1)
		r.count(string(noKnownCause)+": "+o.Kind, 1)
		if n <= 10 {
			r.Errorf("FALSE DOUBT with %s=%d: %s", seedVariable, r.seed, o.evidence(&r.faultLog))
		}
	default:
		r.count(otherDoubts, 1)
		r.count(otherDoubts+": "+string(d), 1)
	}
}

// violation fails the test. The fifth one ends the run.
func (r *run) violation(format string, args ...any) {
	if n := r.count(violations, 1); n <= 5 {
		r.Errorf("VIOLATION with %s=%d: %s", seedVariable, r.seed, fmt.Sprintf(format, args...))
		if n == 5 {
			r.abort()
		}
	}
}

// tally has the figures of a run, by name.
type tally map[string]int

const (
	ordersPlaced = "orders"
	operations   = "operations"
	faults       = "faults"
	failovers    = "failovers and switchovers"
	violations   = "violations"
	servedCalls  = "provider calls through pawl serve"
)

func (r *run) count(name string, more int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tally[name] += more
	return r.tally[name]
}

func (t tally) String() (text string) {
	for _, name := range slices.Sorted(maps.Keys(t)) {
		text += fmt.Sprintf("\n%10d  %s", t[name], name)
	}
	return text
}

func (r *run) logLine(format string, args ...any) {
	fmt.Printf("%s %-10s %s\n", time.Now().Format(clockFormat), path.Base(r.Name()), fmt.Sprintf(format, args...))
}
