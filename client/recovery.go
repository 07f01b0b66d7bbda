package client

import (
	"context"
	"sync"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// The pace of recovery.
const (
	recoverEvery   = 2 * time.Second
	recoverAtOnce  = 16
	longestFailure = time.Minute // between two attempts while the server refuses
)

// Recover makes one recovery pass now: it takes over all stalled operations for which this client has a handler,
// and finishes them. Open does it in the background; this is for tests and for scheduled commands.
func (c *Client) Recover(ctx context.Context) error {
	for len(c.handlers) > 0 {
		tasks, err := c.RecoverTasks(ctx, c.kinds(), recoverAtOnce)
		if driver.ClassOf(err) == driver.ErrRefused {
			err = driver.Errorf(driver.ErrMisconfigured, "the client can't take over stalled operations: %w; set Options.Passive, or use another bearer token", err)
		}
		var pass sync.WaitGroup
		longest := time.Duration(0)
		for _, t := range tasks {
			longest = max(longest, t.FinishWithin)
			pass.Go(func() { c.rescue(context.WithoutCancel(ctx), t, c.handlers[t.Operation.Kind]) })
		}
		_ = core.WaitFor(&pass, longest) // a handler that ignores its context doesn't stop recovery
		if err != nil || len(tasks) < recoverAtOnce {
			return err
		}
	}
	return nil
}

// recovering recovers until the client closes.
func (c *Client) recovering() {
	pause := recoverEvery
	for wait.Sleep(c.open, pause) {
		err := c.Recover(c.open)
		if err == nil || c.open.Err() != nil {
			pause = recoverEvery
			continue
		}
		pause = min(2*pause, longestFailure)
		c.tell(c.open, core.EventTakeover, Task{}, 0, err)
	}
}

// rescue finds out the outcome of an operation that was taken over, or performs it if no call can have left, as
// a gate does [E5].
func (c *Client) rescue(ctx context.Context, t Task, h core.Handler) pawl.Operation {
	c.tell(ctx, core.EventTakeover, t, 0, nil)
	switch {
	case !t.MayHaveBeenCalled:
		return c.perform(ctx, t, h, nil)
	case h.Find != nil:
		return c.lookUp(ctx, t, h)
	case h.Timings.Provider.Complete():
		return c.perform(ctx, t, h, nil)
	}
	return c.handOver(ctx, t, "a call may have reached the provider, and the handler has no Find")
}

func (c *Client) handOver(ctx context.Context, t Task, reason string) pawl.Operation {
	op, err := c.conclude(ctx, t, api.Outcome{Status: "needs_reconciliation", Reason: reason}, nil)
	if err == nil {
		c.tell(ctx, core.EventWaiting, t, 0, api.StatusError(op))
	}
	return op
}

// lookUp asks the provider for the call of an operation, and decides by the answer.
func (c *Client) lookUp(ctx context.Context, t Task, h core.Handler) pawl.Operation {
	elapsed := wait.Start().Elapsed
	theirs, out, err := h.LookUp(ctx, t.call, min(timingsOf(h).FindTimeout, t.FinishWithin-t.elapsed()))
	c.tell(ctx, core.EventLookup, t, elapsed(), err)
	found := api.OutcomeOf(out)
	switch {
	case err != nil || out.Type == rules.OutcomeUnknown || out.Type == rules.OutcomeNotSent:
		found = api.Outcome{Status: "unknown", Reason: "the provider didn't answer a lookup"}
	case out.Type == rules.OutcomeAbsent && h.Timings.Provider.Complete():
		return c.perform(ctx, t, h, nil)
	case out.Type == rules.OutcomeAbsent && sinceAdmission(t) < timingsOf(h).ExecutionLease:
		found = api.Outcome{Status: "unknown", Reason: "the provider doesn't have the call yet"}
	case out.Type == rules.OutcomeAbsent:
		return c.handOver(ctx, t, "the provider has no such call, but an earlier one can still arrive")
	case !rules.Agrees(t.call.Operation.Intent, theirs, out.Type):
		// Without the right evidence, this is refused, and the reason must say it.
		_ = c.server.Observe(ctx, t.Operation.ID, api.Observation{
			Intent: api.Intent{Kind: theirs.Kind, Details: []byte(theirs.Details)}, Outcome: found, From: api.By(pawl.Caller{Principal: "lookup"}),
		})
		return c.handOver(ctx, t, "the provider has the call with another intent")
	}
	op, err := c.conclude(ctx, t, found, nil)
	if err == nil && found.Status == "failed" && op.Status == pawl.StatusUnknown {
		return c.handOver(ctx, t, "the provider reports a failure, but another call can have succeeded")
	}
	return op
}

// sinceAdmission returns the least time since the operation was admitted. The pauses between two attempts double,
// from half a second on.
func sinceAdmission(t Task) time.Duration {
	return time.Second / 2 * (1<<min(t.Attempt-1, 20) - 1)
}
