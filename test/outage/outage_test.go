package outage_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/service"
	"github.com/pawl-go/pawl/timings"
)

type refund struct{ Number int }

func (refund) Kind() string { return "refund.create" }

var kindTimings = timings.Kind{PauseAfter: 5}

type fault int

const (
	none fault = iota
	raises
	timesOut
	staysPending
	limitsThenRaises    // responds with 429 for the first rateLimitPeriod
	timesOutButPays     // performs 30% of the calls
	rejectsKey          // lookups fail too
	hangsLookups        // performs the calls, but loses their responses; lookups never return
	failsPendingLookups // accepts the calls as pending; lookups fail
)

const rateLimitPeriod = 10 * time.Minute

// A badDay is a stream of approved refunds, and what happens to their calls.
type badDay struct {
	refunds      int
	interval     time.Duration
	fault        fault
	lasts        time.Duration
	affects      func(number int) bool // by default, all refunds
	isolated     bool                  // whether the affected refunds have their own tenant
	unattended   bool                  // whether requesters leave the start to a worker
	sequential   bool                  // whether one job runs each refund in turn, and no worker polls until the repair
	maxEscalated int                   // for each server; if zero, only affected refunds may escalate or be held
}

func TestBadDaysCostFewActions(t *testing.T) { // [G9]
	const outage = 19 * time.Minute
	isUnlucky := func(n int) bool { return rand.New(rand.NewPCG(1, uint64(n))).IntN(10) == 0 }
	isInBatch := func(n int) bool { return n%20 > 0 }
	for name, day := range map[string]badDay{
		"a bad deploy":     {refunds: 2000, interval: 90 * time.Millisecond, fault: raises, lasts: outage, maxEscalated: 25},
		"timeouts":         {refunds: 1000, interval: time.Second, fault: timesOut, lasts: outage, maxEscalated: 50},
		"a backlog":        {refunds: 1000, interval: time.Millisecond, fault: timesOut, lasts: outage, unattended: true, maxEscalated: 50},
		"four hours":       {refunds: 1440, interval: 10 * time.Second, fault: raises, lasts: 4 * time.Hour, maxEscalated: 50},
		"random failures":  {refunds: 1000, interval: time.Second, fault: raises, lasts: outage, affects: isUnlucky},
		"pending results":  {refunds: 100, interval: time.Second, fault: staysPending, lasts: outage},
		"a tenant's batch": {refunds: 200, interval: time.Second, fault: raises, lasts: outage, affects: isInBatch, isolated: true},
		"a rate limit":     {refunds: 1000, interval: time.Second, fault: limitsThenRaises, lasts: outage, maxEscalated: 50},
		"paid timeouts":    {refunds: 1000, interval: time.Second, fault: timesOutButPays, lasts: outage, maxEscalated: 50},
		"a revoked key":    {refunds: 1000, interval: time.Second, fault: rejectsKey, lasts: outage, maxEscalated: 50},
		"a sequential job": {refunds: 1000, interval: 800 * time.Millisecond, fault: raises, lasts: outage, sequential: true, maxEscalated: 50},
		"a healthy job":    {refunds: 1000, interval: 800 * time.Millisecond, fault: raises, lasts: outage, sequential: true, affects: isUnlucky},
	} {
		for servers, runner := range []string{"gate", "one server", "two servers"} {
			t.Run(name+"/"+runner, func(t *testing.T) {
				needtest.SecondTier(t, needtest.Slow)
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { day.play(t, servers) })
			})
		}
	}
}

func (day badDay) isAffected(number int) bool { return day.affects == nil || day.affects(number) }

func (day badDay) request(number int) approvals.Request {
	r := approvals.Request{ID: fmt.Sprint(number), For: pawl.Caller{Principal: "ana"}, Intent: refund{Number: number}}
	if day.isolated && day.isAffected(number) {
		r.For.Tenant = "other"
	}
	return r
}

func (day badDay) play(t *testing.T, servers int) {
	p := &provider{day: day, repairAt: time.Now().Add(day.lasts), paid: map[int]int{}}
	app, startWorker := start(t, p, servers)
	var requesters sync.WaitGroup
	for number := range day.refunds {
		time.Sleep(day.interval)
		requesters.Go(func() {
			if day.unattended {
				must.Value(app.Ask(t.Context(), day.request(number)))
				return
			}
			op, err := app.Run(t.Context(), day.request(number))
			mayBeHeld := day.maxEscalated > 0 || day.isolated && day.isAffected(number)
			isWaiting := op.Status == pawl.StatusAdmitted && day.fault != limitsThenRaises // a 429 delays it too
			if isWaiting && (!mayBeHeld || !strings.Contains(err.Error(), "it is held")) {
				t.Errorf("refund %d is delayed: %v", number, err)
			}
		})
		if day.sequential {
			requesters.Wait()
		}
	}
	requesters.Wait()
	time.Sleep(time.Until(p.repairAt))
	if op, _ := app.Result(t.Context(), day.request(0)); day.fault == rejectsKey &&
		op.Status != pawl.StatusNeedsReconciliation { // [G5]
		t.Errorf("after %v, the first refund is still %s", day.lasts, op.Status)
	}
	startWorker()
	time.Sleep(25 * time.Minute)
	escalated := countEscalated(t, app, p, day.refunds)
	if limit := day.maxEscalated * max(servers, 1); limit > 0 && escalated > limit {
		t.Errorf("want at most %d", limit)
	}
}

// countEscalated returns how many refunds need an operator, and checks that each other one was paid once.
func countEscalated(t *testing.T, app requester, p *provider, refunds int) (escalated int) {
	for number := range refunds {
		op, err := app.Result(t.Context(), p.day.request(number))
		if op.Status == pawl.StatusNeedsReconciliation && p.day.isAffected(number) && p.timesPaid(number) == 0 {
			escalated++
		} else if err != nil || p.timesPaid(number) != 1 {
			t.Fatalf("refund %d was paid %d times: %v", number, p.timesPaid(number), err)
		}
	}
	t.Logf("%d of %d refunds need an operator", escalated, refunds)
	return escalated
}

// A requester is an approvals.Desk or a client.Client.
type requester interface {
	Ask(context.Context, approvals.Request) (pawl.Grant, error)
	Run(context.Context, approvals.Request) (pawl.Operation, error)
	Result(context.Context, approvals.Request) (pawl.Operation, error)
}

// A keyedJob runs each request under an idempotency key. That takes one admission and one report, so in round robin,
// one server gets all admissions.
type keyedJob struct{ *client.Client }

func (j keyedJob) Run(ctx context.Context, r approvals.Request) (pawl.Operation, error) {
	return j.Execute(ctx, pawl.Request{Under: pawl.Key(r.ID), Caller: r.For, Intent: r.Intent})
}

func (j keyedJob) Result(ctx context.Context, r approvals.Request) (pawl.Operation, error) {
	return j.Status(ctx, pawl.Request{Under: pawl.Key(r.ID), Caller: r.For, Intent: r.Intent})
}

// A deployment is the processes that share a store.
type deployment struct {
	*testing.T
	store      *memstore.Store
	handler    pawl.Handler
	servers    int
	sequential bool // see badDay
	stoppers   []func()
}

func start(t *testing.T, p *provider, servers int) (app requester, startWorker func()) {
	store := must.Value(memstore.New(nil))
	d := &deployment{T: t, store: store, handler: pawl.Handle(p), servers: servers, sequential: p.day.sequential}
	return d.start()
}

func (d *deployment) stop() {
	for _, stop := range slices.Backward(d.stoppers) {
		stop()
	}
	d.stoppers = nil
}

// start returns the application, which is a gate if there are no servers. startWorker adds a worker if none polls yet.
func (d *deployment) start() (app requester, startWorker func()) {
	d.Cleanup(d.stop)
	ctx, quiet := d.Context(), slog.New(slog.DiscardHandler)
	rule := approvals.Rule{Kind: "refund.create", Free: true}
	newGate := func(handlers ...pawl.Handler) *pawl.Gate {
		gate := must.Value(pawl.New(ctx, d.store, &pawl.Config{Logger: quiet}, handlers...))
		d.stoppers = append(d.stoppers, func() { must.Succeed(d, gate.Close()) })
		return gate
	}
	if d.servers == 0 {
		return must.Value(approvals.New(ctx, newGate(d.handler), rule)), func() {}
	}
	trustAll := func(context.Context, string) (service.Credential, error) {
		return service.Credential{Rights: service.AllRights()}, nil
	}
	balancer := &roundRobin{}
	for range d.servers {
		gate := newGate()
		options := &service.Options{Logger: quiet, Tasks: map[string]timings.Kind{"refund.create": kindTimings}}
		if !d.sequential {
			options.Approvals = must.Value(approvals.New(ctx, gate, rule))
		}
		api := must.Value(service.New(ctx, gate, trustAll, options))
		d.stoppers = append(d.stoppers, api.Stop)
		balancer.servers = append(balancer.servers, api)
	}
	newClient := func(passive bool) *client.Client {
		options := &client.Options{HTTP: &http.Client{Transport: balancer}, Passive: passive, Logger: quiet}
		c := must.Value(client.Open("http://127.0.0.1", "token", options, d.handler))
		d.stoppers = append(d.stoppers, func() { must.Succeed(d, c.Close()) })
		return c
	}
	if d.sequential {
		return keyedJob{Client: newClient(true)}, func() { newClient(false) }
	}
	return newClient(false), func() {}
}

// roundRobin sends each request straight to the next server's handler, because the simulated clock doesn't advance
// during network I/O.
type roundRobin struct {
	servers []http.Handler
	sent    atomic.Int32
}

func (b *roundRobin) RoundTrip(r *http.Request) (*http.Response, error) {
	r, response := r.Clone(r.Context()), httptest.NewRecorder()
	if r.Body == nil {
		r.Body = http.NoBody
	}
	b.servers[int(b.sent.Add(1))%len(b.servers)].ServeHTTP(response, r)
	return response.Result(), nil
}

type provider struct {
	day       badDay
	repairAt  time.Time
	testEnded <-chan struct{} // releases the hung lookups
	hung      atomic.Int32

	mu   sync.Mutex
	paid map[int]int
}

func (p *provider) Timings() timings.Kind { return kindTimings }

func (p *provider) faultOf(r refund) fault {
	if time.Now().Before(p.repairAt) && p.day.isAffected(r.Number) {
		return p.day.fault
	}
	return none
}

func (p *provider) Perform(ctx context.Context, c pawl.Call[refund]) (pawl.Outcome, error) {
	time.Sleep(200 * time.Millisecond)
	switch p.faultOf(c.Intent) {
	case limitsThenRaises:
		if time.Until(p.repairAt) > p.day.lasts-rateLimitPeriod {
			var limited pawl.Outcome // as a provider file reports it; a worker sends only "not sent"
			core.WrapInto(&limited, rules.Outcome{
				Type: rules.OutcomeNotSent, Reason: "status 429", ThrottlesKind: true, RetryAfter: 30 * time.Second,
			})
			return limited, nil
		}
		fallthrough
	case raises, rejectsKey:
		return pawl.Outcome{}, errors.New("broken")
	case hangsLookups:
		p.pay(c.Intent)
		return pawl.Outcome{}, errors.New("connection reset")
	case failsPendingLookups:
		p.pay(c.Intent)
		return pawl.Pending("re_1"), nil
	case timesOutButPays:
		if c.Intent.Number%10 < 3 {
			p.pay(c.Intent)
		}
		fallthrough
	case timesOut:
		<-ctx.Done()
		return pawl.Outcome{}, ctx.Err()
	}
	p.pay(c.Intent)
	_, outcome, err := p.Find(ctx, c)
	return outcome, err
}

func (p *provider) Find(_ context.Context, c pawl.Call[refund]) (refund, pawl.Outcome, error) {
	switch {
	case p.faultOf(c.Intent) == hangsLookups:
		p.hung.Add(1)
		<-p.testEnded
		return c.Intent, pawl.Outcome{}, errors.New("connection reset")
	case p.faultOf(c.Intent) == rejectsKey, p.faultOf(c.Intent) == failsPendingLookups:
		return c.Intent, pawl.Outcome{}, errors.New("status 401")
	case p.timesPaid(c.Intent.Number) == 0:
		return c.Intent, pawl.Absent(), nil
	case p.faultOf(c.Intent) == staysPending:
		return c.Intent, pawl.Pending("re_1"), nil
	}
	return c.Intent, pawl.Succeeded("re_1"), nil
}

func (p *provider) pay(r refund) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.paid[r.Number]++
}

func (p *provider) timesPaid(number int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.paid[number]
}
