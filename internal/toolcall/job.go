package toolcall

import (
	"context"
	"sync"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/internal/worker"
)

// job brings one request to its end, whether or not an agent waits for it.
type job struct {
	action
	operation string
	wake      chan struct{}
	done      chan struct{}
	questions chan jsontext.Value // of a tool that runs, for the client
	inputs    chan Object         // the calls that answer them

	mu       sync.Mutex
	visit    visit
	progress progress
}

// visit is the latest call for a job. An adopted job has only a server.
type visit struct {
	waiting context.Context // ends when the call is answered
	waited  wait.Stopwatch
	server  Server
	params  Object
}

func (v visit) waits() bool { return v.waiting != nil && v.waiting.Err() == nil }

// progress is what a job can tell an agent.
type progress struct {
	request approvals.Review
	result  jsontext.Value // from the tool, if no call has got it yet
	problem error          // why the job doesn't advance
}

// The pace at which a job reads its request.
const (
	pauseWhileHeld  = 200 * time.Millisecond
	pauseOtherwise  = time.Second
	pausePerJob     = 50 * time.Millisecond // so that all jobs without a call read 20 times a second at most
	pauseAfterError = 2 * time.Second
)

// follow returns the job of a request. It starts one if there is none.
func (h *Holder) follow(a action, r approvals.Review, v visit) *job {
	h.mu.Lock()
	defer h.mu.Unlock()
	if j := h.jobs[r.OperationID]; j != nil {
		if v.waiting != nil {
			j.visitedBy(v)
		}
		return j
	}
	j := &job{
		action: a, operation: r.OperationID, visit: v, progress: progress{request: r},
		wake: make(chan struct{}, 1), done: make(chan struct{}), questions: make(chan jsontext.Value), inputs: make(chan Object),
	}
	if h.open.Err() != nil {
		close(j.done)
		return j
	}
	if r.Status == rules.RequestWaiting {
		h.options.Logger.Info("pawl: a tool call waits for approval", "request", r.ID, "operation", r.OperationID)
	}
	h.jobs[j.operation] = j
	h.work.Go(func() {
		for h.advance(j) && h.rest(j) {
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.jobs, j.operation)
		close(j.done)
	})
	return j
}

// advance does what a job can do now, and reports whether there is more to do.
func (h *Holder) advance(j *job) bool {
	r, err := h.read(j)
	if err == nil {
		j.update(func(p *progress) { p.request = r })
	}
	switch {
	case r.Status == rules.RequestApproved:
		err = h.admit(j, r.ID)
	case statusOf(r).Open():
		var resumed api.Resumed
		if resumed, err = h.backend.ResumeTask(h.open, j.operation, j.from); err == nil && resumed.Task != nil {
			err = h.perform(j, *resumed.Task)
		}
	}
	if h.open.Err() != nil {
		return false
	}
	j.update(func(p *progress) {
		if err != nil && !sameProblem(err, p.problem) {
			h.options.Logger.Warn("pawl: a tool call is delayed", "operation", j.operation, "error", err)
		}
		p.problem, r = err, p.request
	})
	return inProgress(r) && driver.ClassOf(err) != driver.ErrNotFound
}

// awaiter is a [Backend] on a server, where each read is a request.
type awaiter interface {
	AwaitReview(ctx context.Context, id string, c *api.Caller, patience time.Duration) (approvals.Review, error)
}

// read returns a job's request. While a call waits for people, a server waits for them too. Jobs without a call
// don't make it wait, because there can be many of them, for days.
func (h *Holder) read(j *job) (approvals.Review, error) {
	v, p := j.state()
	server, remote := h.backend.(awaiter)
	// After a problem, the call must hear soon that it is over.
	if !remote || !v.waits() || p.request.Status != rules.RequestWaiting || p.problem != nil {
		return h.backend.Review(h.open, j.operation, j.from.Caller)
	}
	return server.AwaitReview(h.open, j.operation, j.from.Caller, h.options.Wait-v.waited.Elapsed())
}

// sameProblem reports whether an agent reads the same of two errors, so that the log needs only the first.
func sameProblem(err, before error) bool {
	if before == nil {
		return false
	}
	text, _ := explain(err)
	earlier, _ := explain(before)
	return text == earlier
}

// admit runs an approved call, unless another process is faster.
func (h *Holder) admit(j *job, id string) error {
	for range 2 { // a server can have state, so the process that asked gets a head start
		if v, _ := j.state(); v.waiting == nil && !h.rest(j) {
			return nil
		}
	}
	if _, err := h.reach(j); err != nil { // the approval stays unused, and can be revoked
		return err
	}
	request := api.Request{Under: api.Under{"grant": id}, Intent: &j.intent, From: j.from}
	t, err := worker.Admit(h.open, h.backend, request)
	switch {
	case err == nil:
		return h.perform(j, t)
	case t.Operation.ID != "":
		return nil
	}
	return err
}

// reach returns a job's tool, if its server answers.
func (h *Holder) reach(j *job) (tool, error) {
	v, _ := j.state()
	t, err := h.lookUp(h.open, v.server, Read[details](j.intent.Details).Tool)
	if err != nil { // it can have the server's text [S2]
		return t, api.Unavailable("the MCP server doesn't answer, or no longer lists the tool")
	}
	return t, nil
}

// rest pauses a job, and reports false if the holder is closed.
func (h *Holder) rest(j *job) bool {
	h.mu.Lock()
	pause := max(pauseOtherwise, time.Duration(len(h.jobs))*pausePerJob)
	h.mu.Unlock()
	if v, p := j.state(); p.problem != nil {
		pause = max(pause, pauseAfterError)
	} else if v.waits() {
		pause = pauseWhileHeld
	}
	wait.SleepUnless(h.open, j.wake, pause)
	return h.open.Err() == nil
}

func (j *job) visitedBy(v visit) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.visit = v
	select {
	case j.wake <- struct{}{}:
	default:
	}
}

func (j *job) state() (visit, progress) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.visit, j.progress
}

func (j *job) update(change func(*progress)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.progress)
}

// take returns a job's progress. Only one call gets the tool's own result, so that the others are marked as repeats.
func (j *job) take() (taken progress) {
	j.update(func(p *progress) { taken, p.result = *p, nil })
	return taken
}

// inputsFor returns nil unless a call answers a question of the job's tool.
func (j *job) inputsFor(params Object) chan<- Object {
	if Read[string](params["requestState"]) != j.operation {
		return nil
	}
	return j.inputs
}
