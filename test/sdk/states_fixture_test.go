package sdk

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/service"
	"github.com/pawl-go/pawl/timings"
)

const (
	stateID     = "ticket-42"
	stateKind   = "refund.create"
	smallAmount = "5.00" // is auto-approved
	aliceToken  = "alice-0123456789abcdef0123456789abcdef"
)

func alice() pawl.Caller { return pawl.Caller{Principal: "alice"} }

// A stateFixture is an in-process server whose clock a test can advance. Nothing runs in its background, so a request
// stays in the state that the test gives it.
type stateFixture struct {
	*testing.T
	store    *memstore.Store
	worker   *pawl.Gate
	desk     *approvals.Desk
	provider *provider
	skew     atomic.Int64

	requester pawl.Caller
	amount    string

	moreRights []service.Right // of the application's token
}

func newStateFixture(t *testing.T) *stateFixture {
	f := &stateFixture{T: t, requester: alice(), amount: amount}
	f.provider = &provider{fixture: &fixture{change: make(chan struct{})}, scripts: map[string][]script{}}
	f.store = must.Value(memstore.New(&memstore.Options{
		Timings: timingstest.Generous(timings.Timings{}),
		Now:     func() time.Time { return time.Now().Add(time.Duration(f.skew.Load())) },
	}))
	config := &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}
	f.worker = must.Value(pawl.New(t.Context(), f.store, config, f.handler()))
	t.Cleanup(func() { must.Succeed(t, f.worker.Close()) })
	f.enableRules()
	return f
}

func (f *stateFixture) enableRules() {
	f.desk = must.Value(approvals.New(f.Context(), f.worker,
		approvals.Rule{Kind: stateKind, UpTo: "20.00", Free: true},
		approvals.Rule{Kind: stateKind, Role: "lead"}))
}

// check compares a state's results with those of two functions. translate converts an expected result to their terms.
func (f *stateFixture) check(
	state requestState, translate func(string) string, result func() string, run func(wait time.Duration) string,
) {
	want := func(what, got, want string) {
		if got != translate(want) {
			f.Errorf("%s returns %q, want %q", what, got, translate(want))
		}
	}
	for range 2 { // a read changes nothing
		want("a read", result(), state.result)
	}
	if calls := f.provider.callsOf("perform"); len(calls) > 0 {
		f.Errorf("a read made %d calls", len(calls))
	}
	if state.duringWait != nil {
		var waiting sync.WaitGroup
		waiting.Go(func() { want("a run that waits", run(time.Minute), state.run) })
		state.duringWait(f)
		waiting.Wait()
	}
	for range 2 {
		want("a run", run(0), state.run)
	}
	if state.run != "reused" {
		want("a read after the run", result(), state.run)
	}
	if calls := f.provider.callsOf("perform"); len(calls) != state.calls {
		f.Errorf("the provider got %d calls, want %d", len(calls), state.calls)
	}
}

func (f *stateFixture) advance(d time.Duration) { f.skew.Add(int64(d)) }

func (f *stateFixture) details() details { return details{"order": "17", "amount": f.amount} }

func (f *stateFixture) intent() pawl.Intent { return intentOf(stateKind, f.details()) }

func (f *stateFixture) grant() pawl.Grant { return pawl.Grant{ID: stateID} }

// ask submits the request, which then waits or has ended.
func (f *stateFixture) ask() {
	_, err := f.desk.Ask(f.Context(), approvals.Request{ID: stateID, For: f.requester, Intent: f.intent()})
	if !errors.Is(err, pawl.ErrPending) && !errors.Is(err, pawl.ErrRefused) && !errors.Is(err, pawl.ErrKeyReused) {
		f.Fatalf("Ask returns %v", err)
	}
}

func (f *stateFixture) decide(decide func(context.Context, pawl.Caller, string, string) (approvals.Review, error)) {
	f.ask()
	lead := pawl.Caller{Principal: "bob", Scopes: []string{"lead"}}
	review := must.Value(f.desk.Get(f.Context(), lead, stateID))
	must.Value(decide(f.Context(), lead, review.Seen, "checked"))
}

func (f *stateFixture) approve() { f.decide(f.desk.Approve) }

func (f *stateFixture) deny() { f.decide(f.desk.Deny) }

func (f *stateFixture) withdraw() {
	f.ask()
	must.Value(f.desk.Withdraw(f.Context(), f.requester, stateID, ""))
}

func (f *stateFixture) asCarol(step func()) {
	f.requester = pawl.Caller{Principal: "carol"}
	step()
	f.requester = alice()
}

// execute runs a request without the provider, and returns its operation.
func (f *stateFixture) execute(request pawl.Request, perform func() pawl.Outcome) pawl.Operation {
	op, err := pawl.ExecuteFunc(f.Context(), f.worker, request,
		func(context.Context, pawl.Call[pawl.Intent]) (pawl.Outcome, error) { return perform(), nil })
	if op.ID == "" {
		f.Errorf("the action didn't start: %v", err)
	}
	return op
}

// runElsewhere approves the request, and records an outcome for it, as another process would.
func (f *stateFixture) runElsewhere(caller pawl.Caller, outcome pawl.Outcome) pawl.Operation {
	f.approve()
	return f.execute(pawl.Request{Under: f.grant(), Caller: caller}, func() pawl.Outcome { return outcome })
}

// startElsewhere approves the request, and starts a call that lasts until the test ends.
func (f *stateFixture) startElsewhere() {
	f.approve()
	var running sync.WaitGroup
	f.Cleanup(running.Wait)
	running.Go(func() {
		f.execute(pawl.Request{Under: f.grant(), Caller: alice()}, func() pawl.Outcome {
			<-f.Context().Done()
			return pawl.Succeeded(refundID)
		})
	})
	f.awaitStatus("admitted")
}

// release deletes the gate's rule, and releases the kind.
func (f *stateFixture) release() {
	core.Unwrap(f.worker).SetHasRule(stateKind, false)
	must.Succeed(f, approvals.Release(f.Context(), f.store, stateKind))
}

// runAsKey runs an action with the request's ID as its key, while the kind has no rule.
func (f *stateFixture) runAsKey(intent pawl.Intent, outcome pawl.Outcome) {
	f.release()
	request := pawl.Request{Under: pawl.Key(stateID), Caller: alice(), Intent: intent}
	f.execute(request, func() pawl.Outcome { return outcome })
	f.enableRules()
}

// awaitStatus returns Alice's request once it has this status.
func (f *stateFixture) awaitStatus(status string) approvals.Review {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		review, err := f.desk.Get(f.Context(), alice(), stateID)
		if review.Status == status {
			return review
		}
		if time.Now().After(deadline) {
			f.Fatalf("the status is %q, want %q: %v", review.Status, status, err)
		}
	}
}

// serve returns the URL of a server that also has the handler.
func (f *stateFixture) serve() string {
	tokens := service.Tokens{
		service.HashToken(appToken): {
			Rights: append([]service.Right{service.Execute, service.Approve, service.OnBehalf}, f.moreRights...),
		},
		service.HashToken(aliceToken): {
			Caller: pawl.Caller{Principal: "alice", Scopes: []string{"lead"}},
			Rights: []service.Right{service.Execute, service.Approve},
		},
	}
	options := &service.Options{Approvals: f.desk, Logger: slog.New(slog.DiscardHandler)}
	api := must.Value(service.New(f.Context(), f.worker, tokens.Authenticate, options))
	server := httptest.NewServer(api)
	f.Cleanup(server.Close)
	f.Cleanup(api.Stop)
	return server.URL
}

func (f *stateFixture) openClient(token string, handlers ...pawl.Handler) *client.Client {
	options := &client.Options{Passive: true, Logger: slog.New(slog.DiscardHandler)}
	c := must.Value(client.Open(f.serve(), token, options, handlers...))
	f.Cleanup(func() { must.Succeed(f, c.Close()) })
	return c
}

// openPackage opens a client in a program, and returns a function that sends it a command about Alice's request.
func (f *stateFixture) openPackage(p *program, fields ...string) func(command) message {
	call := func(c command) message {
		c.Client, c.Kind, c.ID, c.User, c.Details = f.Name(), stateKind, stateID, cmp.Or(c.User, "alice"), f.details()
		_, done := p.send(c)
		select {
		case m := <-done:
			return m
		case <-p.ended:
			return message{Error: "the program has ended: " + p.log.String()}
		}
	}
	p.mu.Lock()
	p.providers[stateKind] = f.provider
	p.mu.Unlock()
	open := command{Do: "open", Server: f.serve(), Token: appToken, Kinds: []string{stateKind}, Fields: fields}
	if m := call(open); m.Error != "" {
		f.Fatalf("the client didn't open: %s: %s", m.Error, m.Text)
	}
	f.Cleanup(func() { call(command{Do: "close"}) })
	return call
}

func (f *stateFixture) handler() pawl.Handler {
	return pawl.Handle[pawl.Intent](providerHandler{provider: f.provider})
}

// A providerHandler calls a provider in this process.
type providerHandler struct{ provider *provider }

func (providerHandler) Kind() string { return stateKind }

func (h providerHandler) Perform(context.Context, pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
	replies := make(chan command, 1)
	h.provider.receive(message{Function: "perform", Details: details{}}, func(reply command) { replies <- reply })
	if reply := <-replies; reply.Do == "pend" {
		return pawl.Pending(reply.Reason), nil
	}
	return pawl.Succeeded(refundID), nil
}
