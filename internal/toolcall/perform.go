package toolcall

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/internal/worker"
)

const lostResponse = "the tool may have run, but its response was lost or came too late"

// errNoAnswer ends a call whose tool has asked a question.
var errNoAnswer = errors.New(rules.ToolQuestion)

// ending is how one call of a tool ended.
type ending struct {
	result jsontext.Value
	err    error

	// The server took the first request, so an error of a later one can't prove that nothing happened.
	continued bool
	// The tool ran as a task. An error can mean that the server has forgotten the task, which still runs.
	task bool
}

// perform calls the tool of a task if the store permits it, and records the outcome. Close doesn't end the call [E1].
func (h *Holder) perform(j *job, t api.Task) error {
	j.update(func(s *status) {
		s.request.Status = string(t.Operation.Status)
		s.request.Reason = ""
		s.problem = nil
	})
	var described tool
	var end ending
	owner := h.ownerOf(t)
	ended, err := owner.Run(context.WithoutCancel(h.open), worker.Action{
		Timeout: h.options.Timeout,
		Promise: matches(j.tool, h.options.Idempotent...),
		Doubt:   lostResponse,
		Ready: func() (err error) {
			described, err = h.reach(j)
			return err
		},
		Call: func(ctx context.Context, limit time.Duration) api.Outcome {
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			end = h.callTool(ctx, j, t, described)
			h.keep(j, end) // before the report, because a call can read the outcome from the store
			return h.judge(j.tool, t.Task.MayHaveBeenCalled, end)
		},
	})
	if late, ok := errors.AsType[*Late](end.err); ok {
		h.work.Go(func() { h.awaitLate(j, t, late) })
	}
	if err != nil {
		return err
	}
	j.update(func(s *status) {
		s.request.Status = string(ended.Operation.Status)
		s.request.Result = ended.Operation.Result
		s.request.Reason = ended.Operation.Reason
	})
	return nil
}

func (h *Holder) ownerOf(t api.Task) *worker.Owner {
	return &worker.Owner{
		Backend: h.backend,
		Task:    t,
		Repeat: func(api.Outcome, error) bool { // only this process knows the outcome
			return wait.Sleep(h.open, pauseAfterError)
		},
	}
}

// keep keeps what a tool answered, until a call gets it.
func (h *Holder) keep(j *job, end ending) {
	if errors.Is(end.err, ErrNotSent) && !end.continued {
		return
	}
	refusal, _ := errors.AsType[*Error](end.err)
	h.undelivered.keep(j.operation, j.caller, response{own: true, result: end.result, refusal: refusal})
}

// mostLate is for how many calls the holder waits after their timeout.
const mostLate = 100

// awaitLate records a success that comes after the timeout, so that no person has to find it out [M3]. An error proves
// nothing, because the tool was told to stop. An idempotent tool is called again in any case.
func (h *Holder) awaitLate(j *job, t api.Task, late *Late) {
	ctx, cancel := context.WithCancel(h.open)
	defer cancel()
	defer h.late.Add(-1)
	if h.late.Add(1) > mostLate || matches(j.tool, h.options.Idempotent...) {
		cancel()
	}
	result, err := late.Wait(ctx)
	end := ending{result: result, err: err}
	out := h.judge(j.tool, true, end)
	if out.Status != api.Succeeded || matches(j.tool, h.options.Idempotent...) {
		return
	}
	h.keep(j, end)
	if _, err := h.ownerOf(t).Report(context.WithoutCancel(ctx), out); err != nil {
		h.options.Logger.Warn("pawl: a tool has succeeded late, and that wasn't recorded", "operation", j.operation, "error", err)
	}
}

// judge returns what the end of a call proves. called says that an earlier call can have reached the tool.
func (h *Holder) judge(name string, called bool, end ending) api.Outcome {
	members := Members(end.result)
	refusal, answered := errors.AsType[*Error](end.err)
	failure := api.NeedsReconciliation
	if matches(name, h.options.ErrorMeansFailed...) && !called { // [M3]
		failure = api.Failed
	}
	switch {
	case errors.Is(end.err, ErrNotSent) && !end.continued:
		return outcome(api.NotSent, ErrNotSent.Error())
	case answered && end.task:
		return outcome(api.NeedsReconciliation, "the tool started a task, and its result can't be read: "+refusal.Message)
	case answered && !end.continued && refusal.refusesRequest():
		return outcome(failure, refusalReason(refusal))
	case answered:
		return outcome(api.NeedsReconciliation, refusalReason(refusal))
	case errors.Is(end.err, errNoAnswer):
		return outcome(api.NeedsReconciliation, rules.ToolQuestion)
	case end.err != nil && matches(name, h.options.Idempotent...):
		return outcome(api.Unknown, lostResponse)
	case end.err != nil:
		return outcome(api.NeedsReconciliation, lostResponse)
	case Read[bool](members["isError"]):
		return outcome(failure, rules.ToolError+textOf(members))
	case !isResult(members):
		return outcome(api.NeedsReconciliation, "the MCP server answered with something other than a tool's result")
	}
	result := strings.ToValidUTF8(string(end.result), "\ufffd")
	return api.OutcomeOf(rules.Outcome{Type: rules.OutcomeSucceeded, Result: []byte(result)})
}

// refusesRequest reports whether an error is about the request, and not about something that went wrong in the tool.
func (e *Error) refusesRequest() bool {
	return e.Code == CodeParams || e.Status != 0 || IsForClient(e.Code)
}

func outcome(status, reason string) api.Outcome {
	return api.Outcome{Status: status, Reason: rules.Outcome{Reason: reason}.Bounded().Reason}
}

// isResult is false for a task's handle, and for whatever else only promises a result.
func isResult(o Object) bool {
	kind := Read[string](o["resultType"])
	return (kind == "" || kind == "complete") && o["task"] == nil && (o["content"] != nil || o["structuredContent"] != nil)
}

// approvedDetails returns the details of a task, in the order that people saw.
func (j *job) approvedDetails(t api.Task) details {
	shown := j.status().request.Details
	if sameIntent(t.Task.Intent, api.Intent{Kind: t.Task.Intent.Kind, Details: []byte(shown)}) {
		return Read[details](shown)
	}
	return Read[details](t.Task.Intent.Details)
}

// callTool runs the tool with the arguments that the store has, and passes its questions to the client.
func (h *Holder) callTool(ctx context.Context, j *job, t api.Task, described tool) (end ending) {
	v, approved := j.lastVisit(), j.approvedDetails(t)
	params := Object{"name": JSON(approved.Tool), "arguments": approved.Arguments, "_meta": v.meta(t, approved.Meta)}
	if described.needsTask {
		params["task"] = JSON(Object{})
	}
	end.result, end.err = v.server(ctx, "tools/call", params)
	if id := Members(Members(end.result)["task"])["taskId"]; id != nil && described.needsTask {
		end = ending{continued: true, task: true}
		end.result, end.err = v.server(ctx, "tasks/result", Object{"taskId": id})
	}
	for end.err == nil && asksForInput(Members(end.result)) {
		question := Members(end.result)
		end = ending{continued: true}
		if end.err = h.relay(ctx, j, question, params); end.err != nil {
			break
		}
		v = j.lastVisit()
		params["_meta"] = v.meta(t, approved.Meta)
		end.result, end.err = v.server(ctx, "tools/call", params)
	}
	return end
}

func asksForInput(result Object) bool {
	return Read[Object](result["inputRequests"]) != nil || Read[string](result["requestState"]) != ""
}

// relay gives a tool's question to the client, and adds the answer to params. Other calls can run in the meantime.
func (h *Holder) relay(ctx context.Context, j *job, question, params Object) error {
	params["requestState"] = question["requestState"]
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.open, cancel)() // no answer can come after Close
	h.endTurn(j)
	answer, err := j.dialog.ask(ctx, j.operation, question)
	if err != nil {
		return err
	}
	if !h.resumeTurn(ctx, j) {
		return errNoAnswer
	}
	params["inputResponses"] = answer["inputResponses"]
	maps.DeleteFunc(params, func(_ string, v jsontext.Value) bool { return v == nil })
	return nil
}
