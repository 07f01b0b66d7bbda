// These tests play bad days on the simulated clock, with a provider that doesn't deduplicate, and count the actions
// that need an operator. Each runs with a gate, and with a worker behind a server.
package outage_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/service"
	"github.com/pawl-go/pawl/timings"
)

type refund struct{ Number int }

func (refund) Kind() string { return "refund.create" }

type fault int

const (
	none fault = iota
	raises
	timesOut
	staysPending
)

// A badDay is a stream of approved refunds, and what happens to their calls.
type badDay struct {
	refunds      int
	interval     time.Duration
	fault        fault
	lasts        time.Duration
	affects      func(number int) bool // by default, all refunds
	isolated     bool                  // whether the affected refunds have their own tenant
	unattended   bool                  // whether requesters leave the start to a worker
	maxEscalated int                   // zero for the affected refunds, in which case no other one may be held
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
	} {
		for _, runner := range []string{"gate", "worker"} {
			t.Run(name+"/"+runner, func(t *testing.T) {
				needtest.SecondTier(t, needtest.Slow)
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { day.play(t, runner == "worker") })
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

func (day badDay) play(t *testing.T, viaServer bool) {
	p := &provider{day: day, repairAt: time.Now().Add(day.lasts), paid: map[int]int{}}
	app := start(t, p, viaServer)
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
			if op.Status == pawl.StatusAdmitted && (!mayBeHeld || !strings.Contains(err.Error(), "it is held")) {
				t.Errorf("refund %d is delayed: %v", number, err)
			}
		})
	}
	requesters.Wait()
	time.Sleep(time.Until(p.repairAt) + 25*time.Minute)
	escalated := 0
	for number := range day.refunds {
		op, err := app.Result(t.Context(), day.request(number))
		if op.Status == pawl.StatusNeedsReconciliation && day.isAffected(number) && p.timesPaid(number) == 0 {
			escalated++
		} else if err != nil || p.timesPaid(number) != 1 {
			t.Fatalf("refund %d was paid %d times: %v", number, p.timesPaid(number), err)
		}
	}
	t.Logf("%d of %d refunds need an operator", escalated, day.refunds)
	if day.maxEscalated > 0 && escalated > day.maxEscalated {
		t.Errorf("want at most %d", day.maxEscalated)
	}
}

// A requester is an approvals.Desk or a client.Client.
type requester interface {
	Ask(context.Context, approvals.Request) (pawl.Grant, error)
	Run(context.Context, approvals.Request) (pawl.Operation, error)
	Result(context.Context, approvals.Request) (pawl.Operation, error)
}

func start(t *testing.T, p *provider, viaServer bool) requester {
	ctx, quiet := t.Context(), slog.New(slog.DiscardHandler)
	var handlers []pawl.Handler
	if !viaServer {
		handlers = append(handlers, pawl.Handle(p))
	}
	gate := must.Value(pawl.New(ctx, must.Value(memstore.New(nil)), &pawl.Config{Logger: quiet}, handlers...))
	t.Cleanup(func() { must.Succeed(t, gate.Close()) })
	desk := must.Value(approvals.New(ctx, gate, approvals.Rule{Kind: "refund.create", Free: true}))
	if !viaServer {
		return desk
	}
	trustAll := func(context.Context, string) (service.Credential, error) {
		return service.Credential{Rights: service.AllRights()}, nil
	}
	api := must.Value(service.New(ctx, gate, trustAll, &service.Options{
		Logger: quiet, Approvals: desk, Tasks: map[string]timings.Kind{"refund.create": p.Timings()},
	}))
	t.Cleanup(api.Stop)
	options := &client.Options{HTTP: &http.Client{Transport: inMemory{api}}, Logger: quiet}
	worker := must.Value(client.Open("http://127.0.0.1", "token", options, pawl.Handle(p)))
	t.Cleanup(func() { must.Succeed(t, worker.Close()) })
	return worker
}

// inMemory sends requests straight to a handler, because the simulated clock doesn't advance during network I/O.
type inMemory struct{ http.Handler }

func (m inMemory) RoundTrip(r *http.Request) (*http.Response, error) {
	r, response := r.Clone(r.Context()), httptest.NewRecorder()
	if r.Body == nil {
		r.Body = http.NoBody
	}
	m.ServeHTTP(response, r)
	return response.Result(), nil
}

type provider struct {
	day      badDay
	repairAt time.Time

	mu   sync.Mutex
	paid map[int]int
}

func (p *provider) Timings() timings.Kind { return timings.Kind{PauseAfter: 5} }

func (p *provider) faultOf(r refund) fault {
	if time.Now().Before(p.repairAt) && p.day.isAffected(r.Number) {
		return p.day.fault
	}
	return none
}

func (p *provider) Perform(ctx context.Context, c pawl.Call[refund]) (pawl.Outcome, error) {
	time.Sleep(200 * time.Millisecond)
	switch p.faultOf(c.Intent) {
	case raises:
		return pawl.Outcome{}, errors.New("broken")
	case timesOut:
		<-ctx.Done()
		return pawl.Outcome{}, ctx.Err()
	}
	p.mu.Lock()
	p.paid[c.Intent.Number]++
	p.mu.Unlock()
	_, outcome, err := p.Find(ctx, c)
	return outcome, err
}

func (p *provider) Find(_ context.Context, c pawl.Call[refund]) (refund, pawl.Outcome, error) {
	switch {
	case p.timesPaid(c.Intent.Number) == 0:
		return c.Intent, pawl.Absent(), nil
	case p.faultOf(c.Intent) == staysPending:
		return c.Intent, pawl.Pending("re_1"), nil
	}
	return c.Intent, pawl.Succeeded("re_1"), nil
}

func (p *provider) timesPaid(number int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.paid[number]
}
