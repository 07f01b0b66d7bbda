package simulation

import (
	"context"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/remote"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/internal/worker"
)

// runScript performs an order through the task API, with the steps of pawl task admit, start, and report. Like a real
// script, it can be slow between the steps, and can repeat one of them.
func (p *process) runScript(ctx context.Context, o *order, request pawl.Request) {
	w := p.sim
	server, err := remote.New(serverURL, bearerToken, p.httpClient(), nil)
	panicOnError(err)
	body, err := api.RequestOf(request)
	panicOnError(err)
	admitter := &attemptRecorder{Client: server}
	task, err := worker.Admit(ctx, admitter, body)
	w.logf(o.name, "%s: task admit returns %s", p.name, describeError(err))
	if err != nil {
		if task.Operation.ID == "" {
			w.checkResponse(ctx, "the script", err)
		}
		return
	}
	if task.Task.Token == "" { // [C1]
		w.violatef(o, "an admission succeeded without a task")
		return
	}
	if w.faultChance(10) {
		token := task.Task.Token
		damaged := api.TaskStart{Token: pick(w.rng, token[1:], token[:len(token)-12]+"AAAAAAAAAAAA")}
		if _, err := server.StartTask(ctx, task.Operation.ID, damaged); err == nil { // [O1]
			w.violatef(o, "a damaged task token gets a permit")
		}
	}
	s := script{process: p, order: o, server: server, task: task}
	if w.faultChance(30) {
		time.Sleep(w.rng.upTo(time.Minute))
	}
	outcome := rules.Outcome{Type: rules.OutcomeFailed, Reason: "the script gave up before its call"}
	if w.rng.chance(20) {
		w.withLock(func() { o.gaveUp = true })
	} else {
		outcome = s.startAndCall(ctx)
	}
	_, err = s.newCommand(ctx).Report(ctx, api.OutcomeOf(outcome))
	w.logf(o.name, "%s: task report (%v) returns %s", p.name, outcome.Type, describeError(err))
	reportArrived := err == nil || driver.ReasonOf(err) == rules.ReasonNotOwner
	if !reportArrived || !w.faultChance(30) {
		return
	}
	again, err := server.AdmitTask(ctx, admitter.attempt)
	if err == nil && again.Task.Token == task.Task.Token {
		w.violatef(o, "an attempt got its task again after it had reported")
	}
}

// A script has received a task from pawl task admit --no-start.
type script struct {
	*process
	order  *order
	server *remote.Client
	task   api.Task
}

// newCommand returns the owner of one step. Each step is a new process, which knows only the task, and ends with ctx.
func (s script) newCommand(ctx context.Context) *worker.Owner {
	return &worker.Owner{Backend: s.server, Task: s.task, WaitForRetry: func(api.Outcome, error) bool {
		return wait.Sleep(ctx, time.Second) && !s.dead.Load()
	}}
}

// startAndCall runs pawl task start, and calls the provider whenever that succeeds, as the manual allows. It retries a
// start that failed, and sometimes one that succeeded. It returns the outcome of all of its calls together.
func (s script) startAndCall(ctx context.Context) rules.Outcome {
	const maxStarts = 3
	w := s.sim
	outcome := rules.Outcome{Type: rules.OutcomeNotSent}
	for range maxStarts {
		if !s.start(ctx) {
			continue
		}
		callCtx, cancel := context.WithTimeout(ctx, w.timings.CallTimeout)
		// After an error, the zero outcome means unknown.
		next, _ := s.callProvider(callCtx, uuid.MustParse(s.task.Operation.ID), string(s.task.Task.Intent.Details))
		cancel()
		if next.Type != rules.OutcomeNotSent && outcome.Type != rules.OutcomeSucceeded {
			outcome = next
		}
		if next.Type == rules.OutcomeNotSent || !w.faultChance(30) {
			break
		}
	}
	return outcome
}

// start runs pawl task start, which the script sometimes kills after a short timeout, and reports whether it succeeded.
func (s script) start(ctx context.Context) bool {
	w := s.sim
	if w.faultChance(50) {
		var kill context.CancelFunc
		ctx, kill = context.WithTimeout(ctx, time.Second+w.rng.upTo(4*time.Second))
		defer kill()
		if w.faultChance(30) {
			killedAt, _ := ctx.Deadline()
			ctx = context.WithValue(ctx, stalledUntilKey{}, killedAt)
		}
	}
	err := s.newCommand(ctx).Start(ctx)
	w.logf(s.order.name, "%s: task start returns %s", s.name, describeError(err))
	if rules.IsTemporary(err) && w.scenario.provider.deduplicates {
		w.withLock(func() { s.order.unknownPermit = true }) // a retry adds a permit, and a report releases only one
	}
	return err == nil
}

// An attemptRecorder keeps the request that created a task, so that a script can send it again.
type attemptRecorder struct {
	*remote.Client
	attempt api.TaskRequest
}

func (r *attemptRecorder) AdmitTask(ctx context.Context, attempt api.TaskRequest) (api.Task, error) {
	r.attempt = attempt
	return r.Client.AdmitTask(ctx, attempt)
}
