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

// Names in _meta.
const (
	MetaProtocol  = "io.modelcontextprotocol/"       // begins the names that MCP defines
	MetaVersion   = MetaProtocol + "protocolVersion" // only from clients that need no initialize
	MetaOperation = "pawl/operationId"
)

const lostResponse = "the tool may have run, but its response was lost or came too late"

// perform calls the tool of a task if the store permits it, and records the outcome. Close doesn't end the call [E1].
func (h *Holder) perform(j *job, t api.Task) error {
	j.update(func(p *progress) { p.request.Status, p.problem = string(t.Operation.Status), nil })
	var described tool
	var result jsontext.Value
	name := Read[details](j.intent.Details).Tool
	owner := worker.Owner{
		Backend: h.backend,
		Task:    t,
		Repeat:  func(api.Outcome, error) bool { return wait.Sleep(h.open, pauseAfterError) }, // only this process knows the outcome
	}
	ended, err := owner.Run(context.WithoutCancel(h.open), worker.Action{
		Timeout: h.options.Timeout,
		Promise: matches(name, h.options.Idempotent...),
		Doubt:   lostResponse,
		Ready: func() (err error) {
			described, err = h.reach(j)
			return err
		},
		Call: func(ctx context.Context, limit time.Duration) api.Outcome {
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			var err error
			result, err = j.call(ctx, t, described)
			if err != nil {
				result = JSON(Object{}) // so that the first answer isn't marked as a repeat
			}
			return h.judge(name, t.Task.MayHaveBeenCalled, result, err)
		},
	})
	if err != nil {
		return err
	}
	op := ended.Operation
	j.update(func(p *progress) {
		p.request.Status, p.request.Result, p.request.Reason, p.result = string(op.Status), op.Result, op.Reason, result
	})
	return nil
}

// judge returns what a response proves. called says that an earlier call can have reached the tool.
func (h *Holder) judge(name string, called bool, result jsontext.Value, err error) api.Outcome {
	members := Members(result)
	refused, answered := errors.AsType[*Error](err)
	failure := api.NeedsReconciliation
	if matches(name, h.options.ErrorMeansFailed...) && !called && (!answered || refused.Code == CodeParams) { // [M3]
		failure = api.Failed
	}
	switch {
	case errors.Is(err, ErrNotSent):
		return outcome(api.NotSent, ErrNotSent.Error())
	case answered:
		return outcome(failure, "the MCP server answered with an error: "+refused.Message)
	case err != nil && matches(name, h.options.Idempotent...):
		return outcome(api.Unknown, lostResponse)
	case err != nil:
		return outcome(api.NeedsReconciliation, lostResponse)
	case Read[bool](members["isError"]):
		return outcome(failure, "the tool answered with an error: "+textOf(members))
	case !isResult(members):
		return outcome(api.NeedsReconciliation, "the MCP server answered with something other than a tool's result")
	}
	return api.OutcomeOf(rules.Outcome{Type: rules.OutcomeSucceeded, Result: []byte(strings.ToValidUTF8(string(result), "\ufffd"))})
}

func outcome(status, reason string) api.Outcome {
	return api.Outcome{Status: status, Reason: rules.Outcome{Reason: reason}.Bounded().Reason}
}

// isResult is false for a task's handle, and for whatever else only promises a result.
func isResult(o Object) bool {
	kind := Read[string](o["resultType"])
	return (kind == "" || kind == "complete") && o["task"] == nil && (o["content"] != nil || o["structuredContent"] != nil)
}

// call runs the tool with the arguments that the store has, and passes its questions to the client.
func (j *job) call(ctx context.Context, t api.Task, described tool) (jsontext.Value, error) {
	v, _ := j.state()
	approved := Read[details](t.Task.Intent.Details)
	params := Object{"name": JSON(approved.Tool), "arguments": approved.Arguments, "_meta": v.meta(t)}
	if described.needsTask {
		params["task"] = JSON(Object{})
	}
	result, err := v.server(ctx, "tools/call", params)
	if err != nil {
		return nil, err
	}
	if id := Members(Members(result)["task"])["taskId"]; id != nil && described.needsTask {
		result, err = v.server(ctx, "tasks/result", Object{"taskId": id})
	}
	for err == nil && asksForInput(Members(result)) {
		if err = j.relay(ctx, Members(result), params); err == nil {
			v, _ = j.state()
			params["_meta"] = v.meta(t)
			result, err = v.server(ctx, "tools/call", params)
		}
	}
	// The server took the first request, so a later one can't prove that nothing happened.
	if refused, ok := errors.AsType[*Error](err); ok {
		err = &Error{CodeInternal, refused.Message}
	} else if errors.Is(err, ErrNotSent) {
		err = errors.New(lostResponse)
	}
	return result, err
}

func asksForInput(result Object) bool {
	return Read[Object](result["inputRequests"]) != nil || Read[string](result["requestState"]) != ""
}

// relay gives a tool's question to the next call, and adds the client's answer to params. The server's state stays here, so that the
// client can neither change nor replay it.
func (j *job) relay(ctx context.Context, question, params Object) error {
	params["requestState"], question["requestState"] = question["requestState"], JSON(j.operation)
	select {
	case j.questions <- JSON(question):
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case answer := <-j.inputs:
		params["inputResponses"] = answer["inputResponses"]
		maps.DeleteFunc(params, func(_ string, v jsontext.Value) bool { return v == nil })
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// meta returns the _meta of a call to the tool. No person has seen the client's, so only what the protocol needs passes.
func (v visit) meta(t api.Task) jsontext.Value {
	meta := Object{MetaOperation: JSON(t.Operation.ID), "pawl/caller": JSON(t.Task.Caller)}
	for name, value := range Members(v.params["_meta"]) {
		switch name {
		case MetaVersion, MetaProtocol + "clientInfo", MetaProtocol + "logLevel", "traceparent", "tracestate":
			meta[name] = value
		case MetaProtocol + "clientCapabilities":
			meta[name] = withoutTasks(Members(value))
		case "progressToken":
			if v.waits() {
				meta[name] = value
			}
		}
	}
	return JSON(meta)
}

// withoutTasks keeps a server from answering with a task, whose outcome only the client would see.
func withoutTasks(capabilities Object) jsontext.Value {
	if extensions := Read[Object](capabilities["extensions"]); extensions != nil {
		delete(extensions, MetaProtocol+"tasks")
		capabilities["extensions"] = JSON(extensions)
	}
	return JSON(capabilities)
}
