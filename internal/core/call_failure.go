package core

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file tells the caller and the operator that a provider call went wrong, and how.

// A callFailure is the error of an EventCall whose Go handler left the outcome unknown.
type callFailure struct {
	reason string // Pawl's own text, which is safe to log and to store [S2]
	hint   string // where to find more; it continues reason
	cause  error  // the handler's error or panic; can be nil
}

// newCallFailure describes a call that ended with an error from runHandlerFunc. ignored came along with that error.
func newCallFailure(err error, ignored rules.Outcome, timedOut bool, timeout time.Duration) *callFailure {
	if _, returned := errors.AsType[handlerError](err); !returned {
		return &callFailure{reason: "the handler panicked", hint: "; the log has the stack trace", cause: err}
	}
	reason := "the handler returned an error"
	if timedOut {
		reason = fmt.Sprintf("the handler timed out after %v (CallTimeout)", timeout.Round(time.Millisecond))
	}
	if ignored.Type != rules.OutcomeUnknown {
		reason += fmt.Sprintf(", and Pawl ignored its outcome %q, which counts only with a nil error", ignored.Type)
	}
	return &callFailure{reason: reason, hint: "; OnEvent receives the handler's error", cause: err}
}

// Error returns the handler's own text if there is any, so it must not be logged.
func (f *callFailure) Error() string {
	if f.cause == nil {
		return f.reason
	}
	return f.cause.Error()
}

func (f *callFailure) Unwrap() error { return f.cause }

// An explainedPending is an ErrPending that says how the call ended. It doesn't wrap the handler's error, because
// applications take a match of their own error to mean that Precheck rejected the action.
type explainedPending struct {
	pending error
	failure *callFailure
}

func (e explainedPending) Error() string {
	return e.pending.Error() + "; the outcome is unknown because " + e.failure.reason + e.failure.hint
}

func (e explainedPending) Unwrap() error { return e.pending }

// ExplainPending adds to err, if it is ErrPending, how the handler's call ended. callErr is the error of
// [Handler.Call], or an earlier result of ExplainPending.
func ExplainPending(err, callErr error) error {
	if callErr == nil || driver.ClassOf(err) != driver.ErrPending {
		return err
	}
	if failure, ok := errors.AsType[*callFailure](callErr); ok {
		return explainedPending{pending: err, failure: failure}
	}
	if earlier, ok := errors.AsType[explainedPending](callErr); ok {
		return explainedPending{pending: err, failure: earlier.failure}
	}
	return err
}

// recordTakeover emits the event of a takeover, and that of the previous owner's call if it was never reported.
func (g *Gate) recordTakeover(ctx context.Context, op driver.Operation) {
	event := Event{Type: EventTakeover, Operation: op.ID, Kind: op.Intent.Kind, Status: op.Status}
	g.emitEvent(ctx, event)
	if rules.LostItsCall(op) {
		event.Type = EventCall
		event.Err = driver.Errorf(driver.ErrUnavailable,
			"the previous owner didn't report its call within its lease; it may have crashed")
		g.emitEvent(ctx, event)
		op.Takeovers-- // as during that call
		g.countCall(ctx, &op, rules.Outcome{}, op.OwnedSince)
	}
}

// recordReport emits the event of an attempt to save an outcome, and logs a warning if the action has never started.
func (g *Gate) recordReport(ctx context.Context, op driver.Operation, elapsed time.Duration, err error) {
	g.emitEvent(ctx, Event{
		Type: EventReport, Operation: op.ID, Kind: op.Intent.Kind, Status: op.Status, Elapsed: elapsed, Err: err,
		IsMaybeDone: rules.IsMaybeDone(op),
	})
	if err == nil && !g.quiet && rules.HasNeverStarted(op) {
		g.log.WarnContext(ctx, "pawl: an action has failed as never started, because its call window has ended",
			"kind", op.Intent.Kind, "operation", op.ID.String())
	}
}
