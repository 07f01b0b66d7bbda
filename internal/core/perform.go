package core

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// perform calls the provider once, as the owner of op, and reports the outcome. start is from before op
// was owned. called is called when the provider call ended.
func (g *Gate) perform(ctx context.Context, op driver.Operation, h *handler, kept *any, start wait.Stopwatch, called func()) driver.Operation {
	if op.Takeovers > 0 || op.Standing == 0 {
		permitted, ok := g.permit(ctx, op, h)
		if !ok {
			return permitted
		}
		op = permitted
	}
	out := g.call(ctx, op, h, kept, start)
	called()
	return g.conclude(ctx, op, out)
}

// permit asks the store for permission to call the provider [O5]. Without one, it returns the operation as
// it is then.
func (g *Gate) permit(ctx context.Context, op driver.Operation, h *handler) (driver.Operation, bool) {
	asked := wait.Start()
	next, err := g.change(ctx, op.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
		return rules.Permit(o, rules.OwnerOf(op), h.Timings.Provider, now)
	})
	if err == nil && asked.Elapsed() <= g.callWithin(h) {
		return next, true
	}
	return g.record(ctx, op, rules.WithoutPermission(situation(op, h), err)), false
}

// record writes the outcome of a step, if it has one, and returns the operation as it is then.
func (g *Gate) record(ctx context.Context, op driver.Operation, step rules.Step) driver.Operation {
	switch step.Move {
	case rules.MoveLeave:
		return g.current(ctx, op)
	case rules.MoveReport:
		return g.conclude(ctx, op, step.Outcome)
	}
	return g.handOver(ctx, op, step.Outcome.Reason)
}

// callWithin is how soon a call must follow its permission, also if the admission gave none.
func (g *Gate) callWithin(h *handler) time.Duration {
	if h.timings.FirstCallWithin > 0 {
		return h.timings.FirstCallWithin
	}
	return min(time.Second, h.timings.ExecutionLease/20)
}

// call makes one call to the provider under its own timeout [E1].
func (g *Gate) call(ctx context.Context, op driver.Operation, h *handler, kept *any, start wait.Stopwatch) rules.Outcome {
	begun := wait.Start()
	t := h.timings
	left := op.LeaseUntil.Sub(op.OwnedSince) - t.LeaseMargin - t.ClockStepBound - start.Elapsed()
	if left <= 0 { // the store's responses took most of the lease
		return rules.Outcome{Type: rules.OutcomeNotSent, Reason: "too little of the lease was left for a call"}
	}
	out, err := h.Call(ctx, Call{Operation: op, Attempt: op.Takeovers + 1, Kept: kept}, min(t.CallTimeout, left))
	g.event(ctx, Event{Type: EventCall, Operation: op.ID, Kind: h.Kind, Status: op.Status, Elapsed: begun.Elapsed(), Err: err})
	return out.Bounded()
}

// The pauses between two attempts to write an outcome.
const (
	firstRetry   = 50 * time.Millisecond
	lastRetry    = 30 * time.Second
	leastRetries = 3 // of an unknown outcome
	lastRetries  = 5 // of a final outcome after Close, within two seconds
)

// conclude writes an outcome. A success or failure that only this process knows is tried again until the
// store confirms it, or the gate closes.
func (g *Gate) conclude(ctx context.Context, op driver.Operation, out rules.Outcome) driver.Operation {
	final := out.Type == rules.OutcomeSucceeded || out.Type == rules.OutcomeFailed
	pause, late := firstRetry, 0
	for try := 1; ; try++ {
		after, err := g.report(ctx, op, out, pauseAfter(op, out))
		if err == nil {
			return after
		}
		if driver.ClassOf(err) != driver.ErrUnavailable {
			return g.current(ctx, op)
		}
		closed := g.background.Err() != nil
		switch {
		case !final && (closed || try >= leastRetries), late == lastRetries:
			return op
		case closed: // the next connection can be a good one
			time.Sleep(firstRetry << late)
			late++
			continue
		}
		g.sleep(pause)
		pause = min(2*pause, lastRetry)
	}
}

// sleep waits, but not longer than the gate is open.
func (g *Gate) sleep(d time.Duration) { wait.Sleep(g.background, d) }

// report writes an owner's outcome: in one conditional statement if the store has one and the operation had
// a normal life, else under its lock.
func (g *Gate) report(ctx context.Context, op driver.Operation, out rules.Outcome, pause time.Duration) (driver.Operation, error) {
	begun := wait.Start()
	after, err := g.shortReport(ctx, op, out, pause)
	if err == nil && after.ID != op.ID {
		after, err = g.change(ctx, op.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
			return rules.Report(o, rules.OwnerOf(op), out, pause, now)
		})
	}
	if err != nil {
		after = op
	}
	g.event(ctx, Event{Type: EventReport, Operation: op.ID, Kind: op.Intent.Kind, Status: after.Status, Elapsed: begun.Elapsed(), Err: err})
	return after, err
}

// shortReport returns the zero operation if the normal way must decide.
func (g *Gate) shortReport(ctx context.Context, op driver.Operation, out rules.Outcome, pause time.Duration) (driver.Operation, error) {
	if g.reporter == nil || out.Type == rules.OutcomeNotSent || op.Status != driver.Admitted || op.Takeovers > 0 {
		return driver.Operation{}, nil
	}
	decided, err := rules.Report(op, rules.OwnerOf(op), out, pause, op.OwnedSince) // what is written, but for the times
	if err != nil {
		return driver.Operation{}, err
	}
	ok, err := g.reporter.Report(ctx, driver.Report{
		ID: op.ID, Fence: op.Fence, OwnedSince: op.OwnedSince,
		Status: decided.Next.Status, Result: decided.Next.Result, Reason: decided.Next.Reason, Pause: pause,
	})
	if err != nil || !ok {
		return driver.Operation{}, err
	}
	return decided.Next, nil
}

// change asks the store to change one operation, and returns it as it is then.
func (g *Gate) change(ctx context.Context, id driver.OperationID, decide driver.Decision) (driver.Operation, error) {
	after, _, err := g.apply(ctx, id, decide)
	return after, err
}

// apply is Apply, and tells if there is a new reason to suspect that the action happened twice [M7].
func (g *Gate) apply(ctx context.Context, id driver.OperationID, decide driver.Decision) (after driver.Operation, at time.Time, err error) {
	var before atomic.Uint32 // the marks; the store can go on after the caller left
	after, at, err = Apply(ctx, g.store, g.identity.Timings.StoreCallTimeout, id, func(o driver.Operation, now time.Time) (driver.Change, error) {
		before.Store(uint32(o.Marks))
		return decide(o, now)
	})
	if err == nil && uint32(after.Marks) != before.Load() {
		g.event(ctx, Event{Type: EventDuplicate, Operation: id, Kind: after.Intent.Kind, Status: after.Status})
	}
	return after, at, err
}

// Apply asks a store to change one operation, and returns it as it is then, with the store's time.
func Apply(ctx context.Context, w driver.Writer, timeout time.Duration, id driver.OperationID, decide driver.Decision) (after driver.Operation, at time.Time, err error) {
	type answer struct {
		op driver.Operation
		at time.Time
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answers := make(chan answer, 1) // the store can call decide again, or go on after the caller left
	err = w.Change(ctx, id, func(o driver.Operation, now time.Time) (driver.Change, error) {
		c, err := decide(o, now)
		if c.Write {
			o = c.Next
		}
		select {
		case <-answers:
		default:
		}
		answers <- answer{o, now}
		return c, err
	})
	if driver.ClassOf(err) == driver.ErrNotFound {
		err = rules.NotFound()
	}
	select {
	case last := <-answers:
		return last.op, last.at, err
	default:
		return after, at, err
	}
}

// current reads an operation after its owner lost it. If that fails, it returns op.
func (g *Gate) current(ctx context.Context, op driver.Operation) driver.Operation {
	if k, err := g.find(ctx, op.ID); err == nil && k.Operation != nil {
		return *k.Operation
	}
	return op
}

// tellWaiting tells that an operation waits for a person, if it does.
func (g *Gate) tellWaiting(ctx context.Context, op driver.Operation) {
	if op.Status == driver.NeedsReconciliation || op.Status == driver.Conflict {
		g.event(ctx, Event{Type: EventWaiting, Operation: op.ID, Kind: op.Intent.Kind, Status: op.Status, Err: rules.StatusError(op)})
	}
}

func (g *Gate) handOver(ctx context.Context, op driver.Operation, reason string) driver.Operation {
	after, err := g.change(ctx, op.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
		return rules.HandOver(o, rules.OwnerOf(op), reason, now)
	})
	if err != nil {
		return g.current(ctx, op)
	}
	g.tellWaiting(ctx, after)
	return after
}

// growStack gives a new goroutine the stack that an operation needs, while there is nothing to copy. Otherwise, the runtime
// doubles and copies it several times, which takes a third of an operation's instructions. Call it with 0.
//
//go:noinline
func growStack(i int) byte {
	if i == 0 {
		return 0
	}
	var frame [24 << 10]byte
	frame[i] = 1
	return frame[i/2]
}
