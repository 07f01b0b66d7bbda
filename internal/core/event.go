package core

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Event is one thing that happened.
type Event struct {
	Type      string
	Operation driver.OperationID
	Kind      string
	Status    driver.Status
	Elapsed   time.Duration
	Err       error
}

// The types of events.
const (
	EventRequest   = "request"   // a request started an operation, or was refused; Elapsed is until its response
	EventRepeat    = "repeat"    // a request got the operation of an earlier one; Elapsed is until its response
	EventAdmission = "admission" // the store answered whether it admits an operation, or didn't answer
	EventCall      = "call"      // a provider call ended
	EventLookup    = "lookup"    // a lookup at the provider ended
	EventReport    = "report"    // an owner's outcome was written, or couldn't be
	EventTakeover  = "takeover"  // an operation was taken over
	EventDuplicate = "duplicate" // there is a new reason to suspect that an action happened twice
	EventWaiting   = "waiting"   // an operation waits for a person
	EventStalled   = "stalled"   // nothing takes over an operation, for example because no process handles its kind
	EventPurge     = "purge"     // a purge failed, or deletes nothing
	EventAsked     = "asked"
	EventApproved  = "approved"
	EventDenied    = "denied"
	EventWithdrawn = "withdrawn"
)

// event tells OnEvent, the waiters, and the log what happened.
func (e *engine) event(ctx context.Context, ev Event) {
	if e.onEvent != nil {
		e.onEvent(ctx, ev)
	}
	if ev.Type == EventReport && ev.Status.Settled() && e.process != nil {
		e.Announce(ev.Operation, nil)
	}
	level := levelOf(ev)
	if e.quiet || !e.log.Enabled(ctx, level) {
		return
	}
	if e.process != nil && driver.ReasonOf(ev.Err) == rules.ReasonOverloaded && !e.entrance.mayLog() {
		return
	}
	attrs := []slog.Attr{slog.String("kind", ev.Kind), slog.Duration("elapsed", ev.Elapsed)}
	if ev.Operation != (driver.OperationID{}) {
		attrs = append(attrs, slog.String("operation", ev.Operation.String()))
	}
	if ev.Status != 0 {
		attrs = append(attrs, slog.String("status", ev.Status.String()))
	}
	if reason := driver.ReasonOf(ev.Err); reason != "" {
		attrs = append(attrs, slog.String("reason", reason))
	}
	e.log.LogAttrs(ctx, level, "pawl: "+ev.Type, append(attrs, causeOf(ev.Err)...)...)
}

func levelOf(ev Event) slog.Level {
	switch ev.Type {
	case EventWaiting, EventDuplicate:
		return slog.LevelWarn
	case EventAdmission: // its request has the same error
		return slog.LevelDebug
	}
	switch driver.ClassOf(ev.Err) {
	case driver.ErrPending, driver.ErrFailed, driver.ErrNotFound, driver.ErrNotOwner:
		return slog.LevelDebug
	case driver.ErrInvalid, driver.ErrRefused, driver.ErrExpired, driver.ErrKeyReused:
		return slog.LevelInfo
	case driver.ErrNotConfirmed, driver.ErrUnavailable:
		return slog.LevelWarn
	}
	switch {
	case ev.Err == nil:
		return slog.LevelDebug
	case driver.ReasonOf(ev.Err) == rules.ReasonCredentials: // only an operator can end that
		return slog.LevelError
	case ev.Type == EventCall || ev.Type == EventLookup: // a handler's error, which recovery deals with
		return slog.LevelWarn
	}
	return slog.LevelError
}

// causeOf returns what a log may show of an error: the text of Pawl's own errors, and the type of any other,
// because a handler's or a provider's text can hold anything [S2].
func causeOf(err error) (attrs []slog.Attr) {
	var p *panicked
	if errors.As(err, &p) {
		return []slog.Attr{slog.String("panic", p.typ), slog.String("stack", p.stack)}
	}
	var h handlerError
	var e *driver.Error
	if errors.As(err, &h) {
		err = h.error
	} else if errors.As(err, &e) {
		attrs, err = append(attrs, slog.String("error", e.Text)), e.Cause
		if store, ok := e.Cause.(*driver.Error); ok && e.Class == driver.ErrNotConfirmed { // only the store says why
			attrs = append(attrs, slog.String("store_error", store.Text))
		}
	}
	if err == nil {
		return attrs
	}
	for inner := errors.Unwrap(err); inner != nil; inner = errors.Unwrap(err) {
		err = inner // wrappers say little: the innermost type is the provider client's
	}
	return append(attrs, slog.String("error_type", fmt.Sprintf("%T", err)))
}

// Log logs an event as a gate does.
func Log(ctx context.Context, log *slog.Logger, ev Event) { (&engine{log: log}).event(ctx, ev) }

// Logger returns the gate's logger.
func (g *Gate) Logger() *slog.Logger { return g.log }

// Tell passes an event to the gate's log and OnEvent.
func (g *Gate) Tell(ctx context.Context, e Event) { g.event(ctx, e) }
