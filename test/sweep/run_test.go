package sweep

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// flow is one way to use a client.
type flow struct {
	name    string
	kind    string     // the default is clientKind
	setup   func(*run) // runs without faults; optional
	onPoll  func(*run) // runs before the server receives a poll; optional
	play    func(*run) // makes the calls; the user's retry runs it again
	want    code       // the result of the last call without faults
	credits int        // the provider's count after play without faults

	// start starts a process that the flow's runs share; optional.
	start func(*testing.T, *server) *program
	// serial is for a shared process that handles one run at a time.
	serial bool
	// callsTwice is for a client that starts a second public call after it has reported the outcome.
	callsTwice bool
	// scans is for a client that retries its first reads in the background, and meanwhile returns their last error.
	scans bool
}

// run is one execution of a flow, with its own ID, provider count, and proxy.
type run struct {
	t       *testing.T
	ctx     context.Context
	server  *server
	program *program
	flow    flow
	proxy   *proxy

	id, dir, url    string
	wait            time.Duration // how long a call waits for an approval or an outcome
	session         any           // what the flow's client keeps between calls
	reportElsewhere func()        // see startElsewhere
	approved        atomic.Bool
	deciding        sync.Mutex

	last       observation
	isRetry    bool
	exempt     bool
	violations map[string]bool // guarded by the proxy's mutex
}

// hangTimeout only catches hangs. No assertion depends on it.
const hangTimeout = 4 * time.Minute

func newRun(t *testing.T, s *server, f flow, shared *program, p plan) *run {
	r := &run{t: t, server: s, program: shared, flow: f, wait: 20 * time.Second, violations: map[string]bool{}}
	r.id = fmt.Sprintf("run-%d", s.runs.Add(1))
	r.dir = filepath.Join(s.dir, r.id)
	must.Succeed(t, os.Mkdir(r.dir, 0o700))
	must.Succeed(t, os.WriteFile(filepath.Join(r.dir, ledger), nil, 0o600))
	r.proxy = &proxy{run: r, plan: p, id: r.id, counts: map[string]int{}, delayed: map[timing][]func(){}}
	var cancel context.CancelFunc
	r.ctx, cancel = context.WithTimeout(t.Context(), hangTimeout)
	t.Cleanup(cancel)
	r.url = r.listen(r.proxy)
	r.approved.Store(f.kind == keyedKind)
	return r
}

// play runs the flow with the planned faults, and returns the requests that it sent.
func (r *run) play() (requests []string) {
	if r.flow.setup != nil {
		r.flow.setup(r)
	}
	r.proxy.update(func() { r.proxy.armed = true })
	r.flow.play(r)
	r.proxy.update(func() { requests = slices.Clone(r.proxy.requests) })
	return requests
}

// finish delivers the delayed requests, decides a request that is still open, and retries as a user would.
func (r *run) finish() {
	r.isRetry = true
	r.wait = 2 * time.Second
	endsInError := r.flow.want != ok && r.flow.want.isFinal() && r.flow.credits == 0
	for retry := time.NewTicker(500 * time.Millisecond); ; <-retry.C {
		for _, deliver := range append(r.proxy.takeDelayed(untilNext), r.proxy.takeDelayed(untilEnd)...) {
			deliver()
		}
		if !endsInError {
			r.approve()
		} else if r.flow.onPoll != nil {
			r.flow.onPoll(r)
		}
		// If the flow ended with the lost response, the second fault hits this retry.
		wasFaultFree := r.injectedAll()
		r.flow.play(r)
		if r.ctx.Err() != nil {
			r.t.Fatal("the run didn't end")
		}
		// pawl mcp returns the error of its background scan until the next scan succeeds.
		if !wasFaultFree && r.injectedAll() || r.last.code == agentError && !r.last.wroteOrPolled {
			continue
		}
		// A released permit becomes available after a backoff. A wrongly released one leads to a double run only then.
		stored := r.readStored()
		isReleased := stored.Status == "admitted" && stored.Reason != ""
		if !isReleased && (!endsInError || r.last.code.isFinal()) {
			break
		}
	}
	if endsInError && r.last.code != r.flow.want {
		r.violate(changedError, "the retry reported %q, want %q", r.last.code, r.flow.want)
	}
	if !r.await(r.injectedAll) {
		r.t.Error("a planned fault wasn't injected")
	}
}

func (r *run) injectedAll() (all bool) {
	r.proxy.update(func() { all = r.proxy.injected == len(r.proxy.plan.faults) })
	return all
}

// call makes one public call of a client, checks its result, and reports whether it succeeded.
func (r *run) call(v verdicts, do func() result) bool {
	r.proxy.update(func() { r.proxy.call = callLog{ranAlready: r.credits() > 0} })
	o := observation{verdicts: v, isPackage: r.program != nil, isRetry: r.isRetry && r.injectedAll()}
	o.result = do()
	r.proxy.update(func() {
		o.callLog = r.proxy.call
		r.proxy.trace = append(r.proxy.trace, fmt.Sprintf("=> %s: %s", o.code, strings.TrimSpace(o.text)))
	})
	if r.ctx.Err() != nil {
		r.t.Fatal("the call didn't end")
	}
	o.hasBackgroundRetry = r.flow.scans && len(r.proxy.plan.faults) > 1 && !o.wroteOrPolled
	o.credits = r.credits()
	// The packages return "done" for an action that they performed even if its report failed, and keep retrying the
	// report.
	if o.isPackage && o.code == ok && o.credits > 0 {
		r.await(func() bool { return r.readStored().Status != "admitted" })
	}
	o.status = r.readStored().Status
	violation, exempt := o.judge()
	if violation != "" {
		r.violate(violation, "the client reported %q, with the stored status %q and %d credits",
			o.code, o.status, o.credits)
	}
	r.exempt = r.exempt || exempt
	r.last = o
	return o.code == ok
}

// await waits for something that a client does in the background, and reports whether it happened.
func (r *run) await(holds func() bool) bool {
	ctx, cancel := context.WithTimeout(r.ctx, hangTimeout/4)
	defer cancel()
	for poll := time.NewTicker(200 * time.Millisecond); ctx.Err() == nil; <-poll.C {
		if holds() {
			return true
		}
	}
	return false
}

// checkCredits runs before each approval, and after the client has stopped.
func (r *run) checkCredits() {
	credits := r.credits()
	if credits > 1 {
		r.violate(doubleRun, "the provider counted %d credits", credits)
	}
	if credits > 0 && !r.approved.Load() {
		r.violate(unapprovedRun, "the provider counted a credit")
	}
}

func (r *run) violate(violation, format string, args ...any) {
	r.proxy.update(func() { r.violations[violation] = true })
	r.t.Errorf("%s: %s", violation, fmt.Sprintf(format, args...))
}

func (r *run) violationsAndTrace() (violations []string, trace string) {
	r.proxy.update(func() {
		violations = slices.Collect(maps.Keys(r.violations))
		trace = strings.Join(r.proxy.trace, "\n")
	})
	return violations, trace
}

func (r *run) credit()      { credit(r.t, r.dir) }
func (r *run) credits() int { return countCredits(r.t, r.dir) }

func (r *run) details() string { return fmt.Sprintf(`{"run": %q}`, r.id) }

func (r *run) request(details string) approvals.Request {
	intent, err := pawl.NewIntent(r.flow.kind, []byte(details))
	must.Succeed(r.t, err)
	return approvals.Request{ID: r.id, Intent: intent}
}

// readStored reads the run's request as the approver. Under a key, it reads the operation. If neither exists, it is
// empty.
func (r *run) readStored() approvals.Review {
	var id string
	r.proxy.update(func() { id = r.proxy.id })
	if r.flow.kind == keyedKind {
		op, err := r.server.requester.Status(r.ctx, pawl.Request{Under: pawl.Key(id)})
		if op.ID == "" {
			r.checkDirect(err, pawl.ErrNotFound)
		}
		return approvals.Review{Status: string(op.Status), Reason: op.Reason}
	}
	review, err := r.server.approver.Review(r.ctx, pawl.Caller{}, id)
	r.checkDirect(err, pawl.ErrNotFound)
	return review
}

// checkDirect checks a call that bypasses the proxy. Any goroutine can use it.
func (r *run) checkDirect(err, allowed error) {
	if err != nil && !errors.Is(err, allowed) && !errors.Is(r.ctx.Err(), context.Canceled) {
		r.t.Errorf("a call without faults failed: %v", err)
	}
}

// ask creates the run's request, without faults.
func (r *run) ask() { r.askFor(r.details()) }

func (r *run) askFor(details string) {
	_, err := r.server.requester.Ask(r.ctx, r.request(details))
	r.checkDirect(err, pawl.ErrPending)
}

func (r *run) askAndApprove() {
	r.ask()
	r.approve()
}

func (r *run) approve() {
	r.decide(func(seen string) (approvals.Review, error) {
		r.checkCredits()
		r.approved.Store(true)
		return r.server.approver.Approve(r.ctx, pawl.Caller{}, seen, "")
	})
}

func (r *run) deny() {
	r.decide(func(seen string) (approvals.Review, error) {
		return r.server.approver.Deny(r.ctx, pawl.Caller{}, seen, "not this one")
	})
}

// decide answers the run's request if it is still open.
func (r *run) decide(answer func(seen string) (approvals.Review, error)) {
	r.deciding.Lock()
	defer r.deciding.Unlock()
	for review := r.readStored(); review.Status == "waiting"; review = r.readStored() {
		_, err := answer(review.Seen)
		if driver.ReasonOf(err) != "same_action" { // the agent examples use the same details in each run
			r.checkDirect(err, nil)
			return
		}
	}
}
