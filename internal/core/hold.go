package core

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file connects each kind's breaker to the gate. It passes outcomes to the breaker, and holds the actions that
// must wait, at admission and at takeover [G9].

// maxCountedTakeovers excludes later retries from the failures, because a few bad actions can retry all day. A held
// action makes its first call after one takeover.
const maxCountedTakeovers = 1

// countCall passes the outcome of a provider call to the kind's breaker. op is the operation during that call.
func (g *Gate) countCall(ctx context.Context, op *driver.Operation, outcome rules.Outcome, now time.Time) {
	b := g.breakerOf(op.Intent.Kind)
	switch {
	case b == nil:
	case outcome.IsAnswer():
		g.countAnswer(ctx, op, outcome, true)
	case op.Takeovers > maxCountedTakeovers || outcome.PausesKind || outcome.Misfit:
	case b.recordFailure(op, now):
		err := driver.Errorf(driver.ErrUnavailable,
			"new actions are held, because %d in a row ended as unknown or not sent; "+
				"pawl history shows the reason of this operation", b.threshold)
		g.emitEvent(ctx, Event{Type: EventPaused, Operation: op.ID, Kind: op.Intent.Kind, Err: err})
	}
}

// countAnswer passes an outcome to the kind's breaker if it is the provider's answer. Unless it comes from a call, it
// is from a lookup or a webhook.
func (g *Gate) countAnswer(ctx context.Context, op *driver.Operation, outcome rules.Outcome, fromCall bool) {
	b := g.breakerOf(op.Intent.Kind)
	wasCalled := fromCall || op.Standing > 0 // otherwise, a failure only means "never started"
	if b != nil && wasCalled && outcome.IsAnswer() && b.recordAnswer(op.ID, fromCall) {
		g.emitEvent(ctx, Event{Type: EventResumed, Operation: op.ID, Kind: op.Intent.Kind})
	}
}

// breakerOf returns nil if the kind has no PauseAfter.
func (p *process) breakerOf(kind string) *breaker {
	found, _ := p.breakers.Load(kind)
	b, _ := found.(*breaker)
	return b
}

// mustHold reports whether op must wait because its kind is paused.
func (h *handler) mustHold(op *driver.Operation, now time.Time) bool {
	return h.breaker != nil && rules.CanHold(*op, now) && h.breaker.mustWait(op, now)
}

// planHold postpones op for about as long as it has waited, so that a long pause causes few writes.
func planHold(op driver.Operation, now time.Time) (driver.Change, error) {
	delay := min(max(now.Sub(op.CreatedAt), firstProbeInterval), maxRecoveryDelay)
	return rules.Hold(op, delay/2+rand.N(delay/2), now), nil
}

// holdIfPaused reports whether a newly admitted operation must wait. If so, the owner must not run it.
func (o *owner) holdIfPaused(ctx context.Context) bool {
	if !o.handler.mustHold(&o.op, o.storeTime()) {
		return false
	}
	held, err := o.gate.changeOperation(ctx, o.op.ID, planHold)
	if err == nil { // otherwise, recovery holds it after the lease
		o.op = held
	}
	return true
}

// takeOverOrHold is like rules.TakeOver, but holds an operation that must wait. rules.IsOwned tells the two apart.
func (h *handler) takeOverOrHold(op driver.Operation, source string, now time.Time) (driver.Change, error) {
	c, err := rules.TakeOver(op, h.timings.RecoveryLease, source, now)
	if c.Write && h.mustHold(&op, now) {
		return planHold(op, now)
	}
	return c, err
}

// takeOverBatch calls the store's TakeOver, and returns the operations that got an owner. It reads past those that were
// only held, so that they don't delay retries and lookups.
func (g *Gate) takeOverBatch(
	ctx context.Context, due driver.Stalled, decide driver.Decision,
) (taken []driver.Operation, _ error) {
	limit, stopwatch := due.Limit, wait.Start()
	for {
		changed, err := g.store.TakeOver(ctx, due, decide)
		for _, op := range changed {
			if rules.IsOwned(op) {
				taken = append(taken, op)
			}
		}
		outOfTime := stopwatch.Elapsed() > g.identity.Timings.StoreCallTimeout/2 // the new leases are running
		if err != nil || len(changed) < due.Limit || len(taken) >= limit || outOfTime {
			return taken, err
		}
		due.Limit = limit - len(taken)
	}
}
