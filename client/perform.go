package client

import (
	"context"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/remote"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/timings"
)

// ExecuteFunc is [Client.Execute] with the provider's call here instead of in a handler. Perform the intent that
// the call has: it is the approved one. See [pawl.ExecuteFunc].
func ExecuteFunc[I pawl.Intent](ctx context.Context, c *Client, r pawl.Request, perform func(ctx context.Context, call pawl.Call[I]) (pawl.Outcome, error)) (pawl.Operation, error) {
	if perform == nil {
		return pawl.Operation{}, driver.Errorf(driver.ErrInvalid, "ExecuteFunc needs a function")
	}
	var p pawl.Performer[I] = function[I](perform)
	if _, ok := any(new(I)).(*pawl.Intent); ok {
		p = anyFunction[I]{p}
	}
	h := core.Unseal(pawl.Handle(p))
	if h.Err != nil {
		return pawl.Operation{}, h.Err
	}
	return c.executeHere(ctx, r, &h)
}

type function[I pawl.Intent] func(ctx context.Context, call pawl.Call[I]) (pawl.Outcome, error)

func (f function[I]) Perform(ctx context.Context, call pawl.Call[I]) (pawl.Outcome, error) {
	return f(ctx, call)
}

// anyFunction is for an intent of any kind. Its own kind isn't used.
type anyFunction[I pawl.Intent] struct{ pawl.Performer[I] }

func (anyFunction[I]) Kind() string { return "any" }

// execution is one request that this process performs. It runs apart from its caller, who may leave at any time.
type execution struct {
	admitted chan pawl.Operation // has room for the one operation that this request started
	answer   chan answer         // has room for the one answer
}

type answer struct {
	op  pawl.Operation
	err error
}

func (x *execution) respond(op pawl.Operation, err error) {
	select {
	case x.answer <- answer{op, err}:
	default: // answered already
	}
}

// executeHere performs an operation in this process, with the handler h, or with that of its kind.
func (c *Client) executeHere(ctx context.Context, r pawl.Request, h *core.Handler) (pawl.Operation, error) {
	if err := c.check(r, h); err != nil {
		if op, known := c.Status(ctx, r); op.ID != "" {
			return op, known // as a gate does, also if this process has no handler any more
		}
		return pawl.Operation{}, err
	}
	x := &execution{admitted: make(chan pawl.Operation, 1), answer: make(chan answer, 1)}
	if !c.begin(func() { c.admit(context.WithoutCancel(ctx), r, h, x) }) {
		return pawl.Operation{}, driver.Errorf(driver.ErrNotConfirmed, "the client is closed; nothing ran")
	}
	select {
	case a := <-x.answer:
		return a.op, a.err
	case <-ctx.Done():
	}
	select {
	case op := <-x.admitted:
		return op, api.StatusError(op)
	default:
		return pawl.Operation{}, notConfirmed(ctx.Err())
	}
}

func notConfirmed(cause error) error {
	return &driver.Error{Class: driver.ErrNotConfirmed, Cause: cause, Text: "the server didn't confirm the operation; nothing has run yet, but it can still run; repeat the same request"}
}

// check refuses a request that this process can't perform, before the grant is used. Without an intent, only the
// server knows what was approved.
func (c *Client) check(r pawl.Request, h *core.Handler) error {
	intent, err := rules.Encode(r.Intent)
	if err != nil || r.Intent == nil {
		return err
	}
	if h == nil {
		registered, ok := c.handlers[intent.Kind]
		if !ok {
			return &driver.Error{Class: driver.ErrRefused, Reason: rules.ReasonKind, Text: "no handler is registered for the kind " + intent.Kind}
		}
		h = &registered
	}
	return h.Check(core.Call{Operation: driver.Operation{Intent: intent}})
}

// recoverable reports whether recovery can find out the outcome of a call, with the handler h or with any registered one.
func (c *Client) recoverable(h *core.Handler) bool {
	can := func(h core.Handler) bool { return h.Find != nil || h.Timings.Provider.Complete() }
	if h != nil {
		return can(*h)
	}
	for _, registered := range c.handlers {
		if !can(registered) {
			return false
		}
	}
	return true
}

// admit starts an operation and performs it. If the response is lost and had a permission to call, a call may have
// left for all that others know. So a handler that can't find out the outcome asks for the permission separately.
func (c *Client) admit(ctx context.Context, r pawl.Request, h *core.Handler, x *execution) {
	t, err := c.AdmitTask(ctx, r, c.recoverable(h))
	switch class := driver.ClassOf(err); {
	case t.Operation.ID != "" && err != nil: // an earlier request started it
		x.respond(t.Operation, api.StatusError(t.Operation))
		return
	case class == driver.ErrUnavailable: // whatever the server did, only this process could have called the provider
		x.respond(t.Operation, notConfirmed(err))
		return
	case err != nil:
		x.respond(t.Operation, err)
		return
	}
	x.admitted <- t.Operation
	var op pawl.Operation
	early := func() { x.respond(t.Operation, api.StatusError(t.Operation)) }
	if registered, ok := c.handlers[t.Operation.Kind]; h != nil {
		op = c.perform(ctx, t, *h, early)
	} else if ok {
		op = c.perform(ctx, t, registered, early)
	} else {
		op, _ = c.conclude(ctx, t, api.Outcome{Status: "not_sent", Reason: "the program that started the operation has no handler for its kind"}, early)
	}
	x.respond(op, api.StatusError(op))
}

// perform calls the provider once, if the server permits it, and reports the outcome.
func (c *Client) perform(ctx context.Context, t Task, h core.Handler, early func()) pawl.Operation {
	var out api.Outcome
	var err error
	if t.CallWithin == 0 {
		before := t
		t, err = c.StartTask(ctx, t.Operation.ID, t.Token)
		if driver.ClassOf(err) == driver.ErrNotOwner && before.MayHaveBeenCalled && before.elapsed() < before.FinishWithin {
			return c.handOver(ctx, before, "a call may have reached the provider, and no other one is allowed")
		}
		if err != nil {
			t = before
		}
	}
	if elapsed := t.elapsed(); err != nil || elapsed > t.CallWithin { // [O5]
		out = api.Outcome{Status: "not_sent", Reason: "the server didn't permit the call in time"}
		if err == nil {
			err = driver.Errorf(driver.ErrUnavailable, "the server's permission took %v, and can be used for %v; the operation is tried again; if that happens often, raise FirstCallWithin on the server", elapsed, t.CallWithin)
		}
		c.tell(ctx, core.EventCall, t, elapsed, err)
	} else {
		called, err := h.Call(ctx, t.call, min(timingsOf(h).CallTimeout, t.FinishWithin-elapsed)) // [E1]
		c.tell(ctx, core.EventCall, t, t.elapsed()-elapsed, err)
		out = api.OutcomeOf(called)
	}
	op, _ := c.conclude(ctx, t, out, early)
	return op
}

// conclude reports an outcome. A success or failure that only this process knows is reported again until the
// server confirms it, or the client closes. After the first attempt, conclude calls early, unless it is nil.
func (c *Client) conclude(ctx context.Context, t Task, out api.Outcome, early func()) (pawl.Operation, error) {
	final := out.Status == "succeeded" || out.Status == "failed"
	for {
		elapsed := wait.Start().Elapsed
		op, err := c.report(ctx, t.Operation.ID, t.Token, out)
		c.tell(ctx, core.EventReport, t, elapsed(), err)
		if err == nil {
			return op, nil
		}
		if early != nil {
			early()
		}
		switch driver.ClassOf(err) {
		case driver.ErrNotOwner, driver.ErrNotFound, driver.ErrInvalid: // they are about this report
			return t.Operation, err
		}
		if !final || !wait.SleepUnless(ctx, c.open.Done(), remote.LongestPause) { // all others can pass, such as that of an expired token, or of a proxy
			return t.Operation, err
		}
	}
}

func timingsOf(h core.Handler) timings.Timings { return timings.Timings{}.Filled().For(h.Timings) }

// tell tells what this process did with a task.
func (c *Client) tell(ctx context.Context, event string, t Task, elapsed time.Duration, err error) {
	if op := t.Operation; c.onEvent != nil {
		c.onEvent(ctx, pawl.Event{Type: pawl.EventType(event), Operation: op.ID, Kind: op.Kind, Status: op.Status, Elapsed: elapsed, Err: err})
	}
	status, _ := rules.ParseStatus(string(t.Operation.Status))
	core.Log(ctx, c.log, core.Event{
		Type: event, Operation: t.call.Operation.ID, Kind: t.Operation.Kind, Status: status, Elapsed: elapsed, Err: err,
	})
}
