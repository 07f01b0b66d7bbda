package sdk

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/remote"
)

// fixture is one scenario in one language. It has its own kind, user, proxy, and provider.
type fixture struct {
	ctx           context.Context
	language      language
	sharedProgram *program // the client process that all scenarios of this language use
	server        *server
	http          *http.Client
	kind          string
	tenant        string
	stepTimeout   time.Duration

	// endsWithin, if set, replaces stepTimeout once the scenario waits for the operation to end, which may never
	// happen with a mutant.
	endsWithin time.Duration

	proxy    *proxy
	provider *provider
	programs []*program // of this fixture alone
	apps     []*app
	checks   []func()

	mu     sync.Mutex
	change chan struct{} // is closed, and replaced, after each request and call
}

// A scenarioFailure is the failure that aborts a scenario. It doesn't fail the test directly, because mutants must
// fail.
type scenarioFailure string

func (w *fixture) failf(format string, args ...any) {
	panic(scenarioFailure(fmt.Sprintf(format, args...)))
}

func (w *fixture) check(err error) {
	if err != nil {
		w.failf("%v", err)
	}
}

// play runs a scenario, and returns what went wrong.
func (w *fixture) play(scenario func(*fixture)) (failed scenarioFailure) {
	var cancel context.CancelFunc
	w.ctx, cancel = context.WithCancel(w.ctx)
	w.change = make(chan struct{})
	w.provider = &provider{fixture: w, scripts: map[string][]script{}}
	w.proxy = newProxy(w)
	defer func() {
		cancel()
		for _, p := range w.programs {
			p.kill()
		}
		w.proxy.Close()
		switch r := recover().(type) {
		case nil:
		case scenarioFailure:
			failed = scenarioFailure(fmt.Sprintf("%s\nrequests: %s", r,
				strings.Join(slices.Compact(w.proxy.seenSteps()), " ")))
		default:
			panic(r)
		}
	}()
	scenario(w)
	for _, a := range w.apps {
		if a.program == w.sharedProgram {
			a.do(command{Do: "close"}) // a second action would have started by now
		}
	}
	w.checkProvider()
	for _, check := range w.checks {
		check()
	}
	for _, p := range w.programs {
		w.checkSecrets(p.log.String())
	}
	return ""
}

func (w *fixture) atEnd(check func()) { w.checks = append(w.checks, check) }

func (w *fixture) checkProvider() {
	if violation := w.provider.violation(); violation != "" {
		w.failf("%s", violation)
	}
}

func (w *fixture) checkSecrets(text string) {
	if secret := secretIn(text); secret != "" {
		w.failf("a log or an error has the secret %q:\n%s", secret, text)
	}
}

func secretIn(text string) string {
	for _, secret := range []string{appToken, amount, refundID} {
		if strings.Contains(text, secret) {
			return secret
		}
	}
	return ""
}

func (w *fixture) notifyWaiters() {
	w.mu.Lock()
	defer w.mu.Unlock()
	close(w.change)
	w.change = make(chan struct{})
}

// waitUntil waits for a condition that a request or a call brings about.
func (w *fixture) waitUntil(what string, holds func() bool) {
	for limit := time.After(w.stepTimeout); ; {
		w.mu.Lock()
		change := w.change
		w.mu.Unlock()
		w.checkProvider()
		if holds() {
			return
		}
		select {
		case <-change:
		case <-limit:
			w.failf("timed out waiting until %s", what)
		}
	}
}

// sleep waits for d, or until the scenario ends.
func (w *fixture) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-w.ctx.Done():
	}
}

// setup is how a program uses its client.
type setup struct {
	hasLookup            bool // the action has a find function
	providerDeduplicates bool // the action declares that its provider deduplicates by idempotency key
	startWorker          bool
	ownProcess           bool   // in a process of its own
	token                string // the default is appToken
}

// app is one client in a program.
type app struct {
	fixture *fixture
	*program
	name string
}

func (w *fixture) open(s setup) *app {
	a := &app{fixture: w, program: w.sharedProgram, name: fmt.Sprintf("%s/%d", w.kind, len(w.apps))}
	if s.ownProcess {
		var err error
		a.program, err = start(w.ctx, w.language)
		w.check(err)
		w.programs = append(w.programs, a.program)
	}
	w.apps = append(w.apps, a)
	a.register(command{Kinds: []string{w.kind}, Token: s.token, Find: s.hasLookup, Idempotent: s.providerDeduplicates})
	if s.startWorker {
		a.do(command{Do: "worker"})
	}
	return a
}

// register opens the client, or opens it again.
func (a *app) register(c command) {
	w := a.fixture
	a.mu.Lock()
	for _, kind := range c.Kinds {
		a.providers[kind] = w.provider
	}
	a.mu.Unlock()
	c.Do = "open"
	c.Server = w.proxy.URL
	c.Token = cmp.Or(c.Token, appToken)
	if m := a.do(c); m.Error != "" {
		w.failf("the client didn't open: %s", m.Text)
	}
}

func (w *fixture) user() string { return "alice of " + w.kind }

// requestID returns the ID of the approval request for an order's refund. It has characters that a path must
// escape.
func (w *fixture) requestID(order string) string { return w.kind + "/../é?" + order }

// call is a command whose result hasn't been read yet.
type call struct {
	app    *app
	number int
	done   <-chan message
}

// begin sends a command. Its ID is the order, and the default is "17".
func (a *app) begin(c command) call {
	w := a.fixture
	order := cmp.Or(c.ID, "17")
	c.Client = a.name
	c.ID = w.requestID(order)
	c.Kind = cmp.Or(c.Kind, w.kind)
	c.User = cmp.Or(c.User, w.user())
	c.Tenant = cmp.Or(c.Tenant, w.tenant)
	if c.Details == nil {
		c.Details = details{"order": order, "amount": amount}
	}
	number, done := a.send(c)
	return call{app: a, number: number, done: done}
}

func (c call) result() message {
	w := c.app.fixture
	select {
	case m := <-c.done:
		if m.Error != "" {
			w.checkSecrets(m.Text)
		}
		return m
	case <-c.app.ended:
		w.failf("the program has ended:\n%s", &c.app.log)
	case <-time.After(w.stepTimeout):
		w.failf("timed out waiting until the call returns")
	}
	return message{}
}

// do runs a command. Like a real application, it retries after Unavailable, which a busy machine can cause.
func (a *app) do(c command) message {
	for limit := time.Now().Add(a.fixture.stepTimeout); ; {
		if m := a.begin(c).result(); m.Error != "Unavailable" || time.Now().After(limit) {
			return m
		}
	}
}

// ask requests approval, and waits for an action that runs in the background.
func (a *app) ask() message { return a.do(command{Do: "ask", Wait: 100}) }

// want fails unless a result has one of these statuses or errors.
func (w *fixture) want(m message, allowed ...string) message {
	w.checkProvider()
	if got := cmp.Or(m.Error, m.Status, "nothing"); !slices.Contains(allowed, got) {
		w.failf("the caller got %s, and must get %s: %s", got, strings.Join(allowed, " or "), m.Text)
	}
	return m
}

// adminClient returns the server as approvers and operators use it, without the proxy.
func (w *fixture) adminClient() *remote.Client {
	s, err := remote.New(w.server.url(), adminToken, w.http, nil)
	w.check(err)
	return s
}

// answer approves or denies the request for an order, as a lead.
func (w *fixture) answer(by, order string, approve bool) (err error) {
	lead := api.FromCaller(pawl.Caller{Principal: by, Tenant: w.tenant, Scopes: []string{"lead"}})
	for limit := time.Now().Add(w.stepTimeout); time.Now().Before(limit); {
		review, reviewErr := w.adminClient().Review(w.ctx, w.requestID(order), lead.Caller)
		if err = reviewErr; err == nil {
			_, err = w.adminClient().Answer(w.ctx, api.Answer{
				Seen: cmp.Or(review.Seen, review.OperationID), Approve: &approve, Why: "checked", From: lead,
			})
		}
		if driver.ReasonOf(err) == "same_action" { // many orders have the same details, so the lead reads again
			continue
		}
		if class := driver.ClassOf(err); class != driver.ErrUnavailable && class != driver.ErrNotConfirmed {
			break
		}
	}
	return err
}

// openApproved returns a client whose request for order 17 is approved but hasn't started. Its worker, if any, starts
// after the approval.
func (w *fixture) openApproved(s setup) *app {
	worker := s.startWorker
	s.startWorker = false
	a := w.open(s)
	w.want(a.do(command{Do: "ask"}), "waiting")
	w.check(w.answer("bob", "17", true))
	if worker {
		a.do(command{Do: "worker"})
	}
	return a
}

// operation returns the newest operation of this fixture's kind. It is empty if there is none.
func (w *fixture) operation() admin.Operation {
	list, err := w.adminClient().Operations(w.ctx, admin.Filter{Kinds: []string{w.kind}})
	w.check(err)
	if len(list.Operations) == 0 {
		return admin.Operation{}
	}
	return list.Operations[0].ToPublic()
}

// wantOutcome waits until no process works on the operation any more, and checks its status and the provider's books.
func (w *fixture) wantOutcome(status string, actions int) admin.Operation {
	var op admin.Operation
	if w.endsWithin > 0 {
		w.stepTimeout = w.endsWithin
	}
	writesAtLastFetch := int64(-1)
	w.waitUntil("the operation ends", func() bool {
		if writes := w.proxy.writes.Load(); writes > writesAtLastFetch {
			writesAtLastFetch = writes
			op = w.operation()
		}
		return !slices.Contains([]string{"", "admitted", "unknown"}, op.Status)
	})
	w.checkProvider()
	made := w.provider.refundCount()
	switch {
	case op.Status == status && made == actions:
	case op.Status == "needs_reconciliation" && len(w.provider.callsOf("perform")) == 0:
		w.failf("an unnecessary escalation: the provider received no call: %s", op.Reason)
	case op.Status == "needs_reconciliation" && status != op.Status:
		w.failf("a lost outcome: the operation was escalated: %s", op.Reason)
	default:
		w.failf("a wrong outcome: the operation is %s after %d actions, and must be %s after %d: %s",
			op.Status, made, status, actions, op.Reason)
	}
	return op
}

// wantSuccess checks that the action ran once, and that the requester gets its result.
func (w *fixture) wantSuccess(a *app) {
	w.wantOutcome("succeeded", 1)
	value, _ := w.want(a.ask(), "done").Value.(details)
	if value["id"] != refundID {
		w.failf("the caller got the result %v", value)
	}
}
