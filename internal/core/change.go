package core

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// change asks the store to change one operation, and returns it as it is then.
func (g *Gate) change(ctx context.Context, id driver.OperationID, decide driver.Decision) (driver.Operation, error) {
	after, _, err := g.apply(ctx, id, decide)
	return after, err
}

// apply is Apply, and tells if there is a new reason to suspect that the action happened twice [M7].
func (g *Gate) apply(ctx context.Context, id driver.OperationID, decide driver.Decision) (after driver.Operation, at time.Time, err error) {
	var before atomic.Uint32 // the marks; the store can go on after the caller left
	ticket := g.entrance.push()
	defer g.entrance.leave(ticket)
	after, at, err = Apply(ctx, g.store, g.writeBound(), id, func(o driver.Operation, now time.Time) (driver.Change, error) {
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
