package core

import (
	"context"
	"log/slog"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file passes the outcomes of calls to each kind's breaker, including those that other processes have saved [G9].

// maxCountedTakeovers excludes later retries from the failures, because a few bad actions can retry all day. A held
// action makes its first call after one takeover. The first call that may have arrived always counts.
const maxCountedTakeovers = 1

// countCall passes the outcome of a provider call to the kind's breaker. op is the operation during that call.
func (g *Gate) countCall(ctx context.Context, op *driver.Operation, outcome rules.Outcome, now time.Time) {
	isFirstUnknown := outcome.Type == rules.OutcomeUnknown && op.Permits == 1
	switch {
	case outcome.IsAnswer():
		g.countAnswer(ctx, op, outcome, true)
	case outcome.Misfit:
	case isFirstUnknown || op.Takeovers <= maxCountedTakeovers && !outcome.ThrottlesKind:
		g.countFailure(ctx, op, now)
	}
}

// countFailure passes a failed call to the kind's breaker, and emits the event if that opens it.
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
	wasCalled := fromCall || op.Permits > 0 // otherwise, a failure only means "never started"
	if wasCalled && outcome.IsAnswer() {
		g.clearFailures(ctx, op, fromCall)
	}
}

// clearFailures passes an answer for op to the kind's breaker, and emits the event if that closes it.
func (g *Gate) clearFailures(ctx context.Context, op *driver.Operation, fromCall bool) {
	if b := g.breakerOf(op.Intent.Kind); b != nil && b.recordAnswer(op.ID, fromCall) {
		g.emitEvent(ctx, Event{Type: EventResumed, Operation: op.ID, Kind: op.Intent.Kind})
	}
}

// countUnreported passes the outcomes that other processes have saved to the kind's breaker, if a read is due. A failed
// read is only logged, because it just delays the opening or closing of the breaker.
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

// rereadSuspects looks for answers to the failed calls and the probes of an open breaker.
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
