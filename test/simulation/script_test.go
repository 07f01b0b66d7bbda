package simulation

import (
	"context"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/remote"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/worker"
)

// runScript performs an order through the task API, with the steps of pawl task admit, start, and report. Like a real
// script, it can be slow between the steps, and can repeat one of them.
func (p *process) runScript(ctx context.Context, o *order, request pawl.Request) {
	w := p.world
	server, err := remote.New(serverURL, bearerToken, p.httpClient(), nil)
	must(err)
	body, err := api.RequestOf(request)
	must(err)
	admitter := &attemptRecorder{Server: server}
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
	// Each step is a new command, which knows only the task.
	newCommand := func() *worker.Owner {
		return &worker.Owner{Backend: server, Task: task, Repeat: func(api.Outcome, error) bool {
			time.Sleep(time.Second)
			return !p.dead.Load()
		}}
	}
	if w.faultChance(30) {
		time.Sleep(w.rng.upTo(time.Minute))
	}
	outcome := rules.Outcome{Type: rules.OutcomeFailed, Reason: "the script gave up before its call"}
	if w.rng.chance(20) {
		w.locked(func() { o.gaveUp = true })
	} else {
		err := newCommand().Start(ctx)
		w.logf(o.name, "%s: task start returns %s", p.name, describeError(err))
		if err != nil {
			return
		}
		callCtx, cancel := context.WithTimeout(ctx, w.timings.CallTimeout)
		// After an error, the zero outcome means unknown.
		outcome, _ = p.callProvider(callCtx, uuid.MustParse(task.Operation.ID), string(task.Task.Intent.Details))
		cancel()
		if outcome.Type != rules.OutcomeNotSent && w.faultChance(30) { // [C3] this must not release the used permit
			err := newCommand().Start(ctx)
			w.logf(o.name, "%s: a second task start returns %s", p.name, describeError(err))
		}
	}
	_, err = newCommand().Report(ctx, api.OutcomeOf(outcome))
	w.logf(o.name, "%s: task report (%v) returns %s", p.name, outcome.Type, describeError(err))
	if err != nil || !w.faultChance(30) {
		return
	}
	again, err := server.AdmitTask(ctx, admitter.attempt)
	if err == nil && again.Task.Token == task.Task.Token {
		w.violatef(o, "an attempt got its task again after it had reported")
	}
}

// An attemptRecorder keeps the request that created a task, so that a script can send it again.
type attemptRecorder struct {
	*remote.Server
	attempt api.TaskRequest
}

func (r *attemptRecorder) AdmitTask(ctx context.Context, attempt api.TaskRequest) (api.Task, error) {
	r.attempt = attempt
	return r.Server.AdmitTask(ctx, attempt)
}
