package core

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file passes outcomes to each kind's breaker. It also holds the actions that must wait, at admission and at
// takeover, because the breaker [G9] or an operator [H2] has paused their kind.

// maxCountedTakeovers excludes later retries from the failures, because a few bad actions can retry all day. A held
// action makes its first call after one takeover. The first call that may have arrived always counts.
const maxCountedTakeovers = 1

// countCall passes the outcome of a provider call to the kind's breaker. op is the operation during that call.
func (g *Gate) countCall(ctx context.Context, op *driver.Operation, outcome rules.Outcome, now time.Time) {
	isFirstUnknown := outcome.Type == rules.OutcomeUnknown && op.Standing == 1
	switch {
	case outcome.IsAnswer():
		g.countAnswer(ctx, op, outcome, true)
	case outcome.Misfit:
	case isFirstUnknown || op.Takeovers <= maxCountedTakeovers && !outcome.PausesKind:
		g.countFailure(ctx, op, now)
	}
}

// countFailure passes a failed call to the kind's breaker, and emits the event if that starts a pause.
func (g *Gate) countFailure(ctx context.Context, op *driver.Operation, now time.Time) {
	if b := g.breakerOf(op.Intent.Kind); b != nil && b.recordFailure(op, now) {
		err := driver.Errorf(driver.ErrUnavailable,
			"new actions are held, because %d in a row ended as unknown or not sent; "+
				"pawl history shows the reason of this operation", b.threshold)
		g.emitEvent(ctx, Event{Type: EventPaused, Operation: op.ID, Kind: op.Intent.Kind, Err: err})
	}
}

// countAnswer passes an outcome to the kind's breaker if it is the provider's answer. Unless it comes from a call, it
// is from a lookup or a webhook.
func (g *Gate) countAnswer(ctx context.Context, op *driver.Operation, outcome rules.Outcome, fromCall bool) {
	wasCalled := fromCall || op.Standing > 0 // otherwise, a failure only means "never started"
	if wasCalled && outcome.IsAnswer() {
		g.clearFailures(ctx, op, fromCall)
	}
}

// clearFailures passes an answer for op to the kind's breaker, and emits the event if that ends a pause.
func (g *Gate) clearFailures(ctx context.Context, op *driver.Operation, fromCall bool) {
	if b := g.breakerOf(op.Intent.Kind); b != nil && b.recordAnswer(op.ID, fromCall) {
		g.emitEvent(ctx, Event{Type: EventResumed, Operation: op.ID, Kind: op.Intent.Kind})
	}
}

// countUnreported passes the outcomes that other processes have saved to the kind's breaker, if a read is due. A failed
// read is only logged, because it just delays the start or the end of a pause.
func (g *Gate) countUnreported(ctx context.Context, kind string) {
	b := g.breakerOf(kind)
	if b == nil {
		return
	}
	tasksAreDue, suspects := b.takeDueReads()
	if !tasksAreDue && len(suspects) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, g.identity.Timings.StoreCallTimeout/2)
	defer cancel()
	err := g.rereadSuspects(ctx, suspects)
	if err == nil && tasksAreDue {
		err = g.readUnreportedTasks(ctx, b)
	}
	if err != nil {
		g.log.LogAttrs(ctx, slog.LevelWarn, "pawl: couldn't read how a kind's recent calls have ended",
			append(safeErrorAttrs(err), slog.String("kind", kind))...)
	}
}

// readUnreportedTasks reads the oldest unreported task, and continues with the next one only if its call has failed.
func (g *Gate) readUnreportedTasks(ctx context.Context, b *breaker) error {
	for id, exists := b.oldestUnreported(); exists; id, exists = b.oldestUnreported() {
		known, err := g.store.Find(ctx, id)
		if err != nil {
			return err
		}
		switch rules.CallStateOf(known.Operation) {
		case rules.CallFailed:
			g.countFailure(ctx, known.Operation, known.Now)
			continue
		case rules.CallAnswered:
			g.clearFailures(ctx, known.Operation, true)
		case rules.CallAnsweredLater, rules.CallInconclusive:
			b.forgetUnreported()
		case rules.CallInProgress: // the next read starts with it again
		}
		return nil
	}
	return nil
}

// rereadSuspects looks for answers to the failed calls and the probes of a pause.
func (g *Gate) rereadSuspects(ctx context.Context, ids []driver.OperationID) error {
	found, err := FindAll(ctx, g.store, ids)
	if err != nil {
		return err
	}
	for _, known := range found {
		state := rules.CallStateOf(known.Operation)
		if state == rules.CallAnswered || state == rules.CallAnsweredLater {
			g.clearFailures(ctx, known.Operation, state == rules.CallAnswered)
		}
	}
	return nil
}

// breakerOf returns nil if the kind has no PauseAfter.
func (p *process) breakerOf(kind string) *breaker {
	found, _ := p.breakers.Load(kind)
	b, _ := found.(*breaker)
	return b
}

// mustHold reports whether op must wait because its kind is paused.
func (h *handler) mustHold(op *driver.Operation, now time.Time) bool {
	return rules.CanHold(*op, now) && (op.Paused || h.breaker != nil && h.breaker.mustWait(op, now))
}

// planHold returns the change for an operation that must wait.
func (h *handler) planHold(op driver.Operation, now time.Time) driver.Change {
	if op.Paused {
		return rules.HoldPaused(op, holdDelay(op, now), h.retryWindow, now)
	}
	return rules.Hold(op, holdDelay(op, now), now)
}

// holdDelay returns about as long as op has waited, so that a long pause causes few writes.
func holdDelay(op driver.Operation, now time.Time) time.Duration {
	delay := min(max(now.Sub(op.CreatedAt), firstProbeInterval), maxRecoveryDelay)
	return delay/2 + rand.N(delay/2)
}

// releaseIfPaused returns the change for an owner whose call permit was denied with err. After other denials than a
// pause, the owner keeps its lease, and reports.
func (h *handler) releaseIfPaused(op driver.Operation, ownership rules.Owner, err error, now time.Time) driver.Change {
	if driver.ReasonOf(err) != rules.ReasonPaused {
		return driver.Change{}
	}
	return rules.ReleasePaused(op, ownership, holdDelay(op, now), h.retryWindow, now)
}

// holdIfUnsent adds a hold to the change of a report that leaves an operation of a paused kind unsent. Otherwise, its
// call window could end during the backoff [H2]. It doesn't shorten a delay that the provider has requested [G6].
func (h *handler) holdIfUnsent(report driver.Change, outcome rules.Outcome, now time.Time) driver.Change {
	if report.Next.Paused && rules.CanHold(report.Next, now) && outcome.RetryAfter == 0 {
		report.Next = h.planHold(report.Next, now).Next
	}
	return report
}

// holdIfPaused reports whether a newly admitted operation must wait. If so, the owner must not run it.
func (o *owner) holdIfPaused(ctx context.Context) bool {
	h, ownership := o.handler, o.ownership
	if !h.mustHold(&o.op, o.storeTime()) {
		return false
	}
	hold := func(op driver.Operation, now time.Time) (driver.Change, error) {
		// A delayed hold must not end the next owner's lease, or follow the end of the pause.
		if !ownership.Owns(op) || !h.mustHold(&op, now) {
			return driver.Change{}, nil
		}
		return h.planHold(op, now), nil
	}
	latest, err := o.gate.changeOperation(ctx, o.op.ID, hold)
	if err != nil { // recovery holds it after the lease
		return true
	}
	o.op = latest
	return !rules.NeverCalled(latest) || !ownership.OwesReport(latest)
}

// takeOverOrHold is like rules.TakeOver, but holds an operation that must wait. rules.IsOwned tells the two apart.
func (h *handler) takeOverOrHold(op driver.Operation, source string, now time.Time) (driver.Change, error) {
	op = rules.AfterResume(op, h.timings.CallWindow, now)
	c, err := rules.TakeOver(op, h.timings.RecoveryLease, source, now)
	if c.Write && h.mustHold(&op, now) {
		return h.planHold(op, now), nil
	}
	return c, err
}

// takeOverBatch calls the store's TakeOver, and returns the operations that got an owner. It reads past those that were
// only held, so that they don't delay retries and lookups.
func (g *Gate) takeOverBatch(
	ctx context.Context, due driver.Stalled, decide driver.Decision,
) (taken []driver.Operation, _ error) {
	for _, kind := range due.Kinds {
		g.countUnreported(ctx, kind)
	}
	limit, stopwatch := due.Limit, wait.Start()
	heldKinds := map[string]bool{}
	for {
		changed, err := g.store.TakeOver(ctx, due, decide)
		for _, op := range changed {
			if rules.IsOwned(op) {
				taken = append(taken, op)
			} else {
				heldKinds[op.Intent.Kind] = true
			}
		}
		if err != nil || len(changed) < due.Limit || len(taken) >= limit {
			return taken, err
		}
		due.Limit = limit - len(taken)
		if stopwatch.Elapsed() > g.identity.Timings.StoreCallTimeout/2 {
			// The new leases are running, so stop holding. A backlog of due holds must not hide other kinds [G4].
			due.Kinds = slices.DeleteFunc(slices.Clone(due.Kinds), func(kind string) bool { return heldKinds[kind] })
			if len(due.Kinds) == 0 {
				return taken, nil
			}
		}
	}
}
