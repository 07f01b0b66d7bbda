package core

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

// Call is one call to the provider.
type Call struct {
	Operation driver.Operation
	Attempt   int  // 1 for the first
	Kept      *any // where a handler can keep something from Precheck for Perform; can be nil
}

// Handler performs one kind of operation. Only Kind and Perform are needed.
type Handler struct {
	Kind    string
	Timings timings.Kind
	Perform func(ctx context.Context, c Call) (rules.Outcome, error)
	Find    func(ctx context.Context, c Call) (theirs driver.Intent, out rules.Outcome, err error)
	// Check refuses an operation that the handler doesn't understand. It asks nothing outside the process.
	Check func(c Call) error
	// Precheck refuses an operation before its grant is used.
	Precheck func(ctx context.Context, c Call) error
	Err      error // why the handler can't be used
	NoTasks  bool  // a server gives other programs no task of this kind

	FindNeedsID bool          // Find works only after the provider has named its own ID for the action
	CallFor     time.Duration // the call window, as far as the provider keeps its keys; zero is the default
}

// TimingsOn returns the timings of the handler's kind on a store with these timings. Validate the result.
func (h Handler) TimingsOn(store timings.Timings) timings.Timings {
	t := store.For(h.Timings)
	switch {
	case h.CallFor == 0:
	case h.Timings.Provider.Complete(): // [E5] a later call could come after the provider has forgotten the key
		t.CallWindow = min(t.CallWindow, h.CallFor)
	default:
		t.CallWindow = h.CallFor
	}
	return t
}

// finds reports whether the handler can ask the provider about an operation.
func (h Handler) finds(op driver.Operation) bool {
	return h.Find != nil && (!h.FindNeedsID || rules.ProviderID(op.Reason) != "")
}

// Validate returns why a handler can't be registered. taken says that its kind has a handler already.
func (h Handler) Validate(taken bool) error {
	switch err := rules.CheckKind(h.Kind); {
	case h.Err != nil:
		return h.Err
	case err != nil:
		return driver.Errorf(driver.ErrMisconfigured, "a handler can't be used: %w", err)
	case taken:
		return driver.Errorf(driver.ErrMisconfigured, "two handlers have the kind %s; register one", h.Kind)
	}
	return nil
}

// handler is a Handler with the timings that its kind has on this store.
type handler struct {
	Handler
	timings timings.Timings
}

// Call calls Perform under a time limit. The error is only for the log.
func (h *Handler) Call(ctx context.Context, c Call, limit time.Duration) (out rules.Outcome, err error) {
	err = guard(ctx, limit, func(ctx context.Context) (err error) {
		out, err = h.Perform(ctx, c)
		return err
	})
	switch {
	case out.Problem != nil:
		err = out.Problem
	case err != nil:
		out = rules.Outcome{Reason: "the handler returned an error"}
	case out.Type == rules.OutcomeNotSent:
		err = driver.Errorf(driver.ErrUnavailable, "the handler didn't reach the provider, or was turned away; the call is tried again")
	case out.Type == rules.OutcomeAbsent:
		out = rules.Outcome{Reason: "the handler returned Absent from Perform"}
	}
	return out, err
}

// LookUp calls Find under a time limit. After an error, the outcome is unknown, and its reason can be empty.
func (h *Handler) LookUp(ctx context.Context, c Call, limit time.Duration) (theirs driver.Intent, out rules.Outcome, err error) {
	err = guard(ctx, limit, func(ctx context.Context) (err error) {
		theirs, out, err = h.Find(ctx, c)
		return err
	})
	if out.Problem != nil {
		err = out.Problem
	} else if err != nil {
		out = rules.Outcome{}
	}
	return theirs, out.Bounded(), err
}

// panicked is a panic of a handler.
type panicked struct{ typ, stack string }

func (p *panicked) Error() string { return "the handler panicked" }

// handlerError is an error of a handler. Its text can hold anything, so no log shows it [S2].
type handlerError struct{ error }

func (e handlerError) Unwrap() error { return e.error }

// guard runs a handler's method under a time limit, and turns a panic into an error.
func guard(ctx context.Context, limit time.Duration, do func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			err = &panicked{fmt.Sprintf("%T", p), string(debug.Stack())}
		}
	}()
	if err := do(ctx); err != nil {
		return handlerError{err}
	}
	return nil
}

// WaitFor waits for calls of handlers, as long as the longest one may take.
func WaitFor(work *sync.WaitGroup, longest time.Duration) error {
	ended := make(chan struct{})
	go func() { work.Wait(); close(ended) }()
	select {
	case <-ended:
		return nil
	case <-time.After(longest):
		return driver.Errorf(driver.ErrUnavailable, "a handler is still running %v after Close, although its context ended; recovery finishes its operation", longest)
	}
}
