package core

import (
	"context"
	"errors"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// runPrechecks calls the handler's Check and Precheck, which can reject the request before its grant is used.
func runPrechecks(ctx context.Context, h *handler, t *rules.Target, precheckState *any) error {
	c := Call{
		Operation:     driver.Operation{ID: t.ID, Use: t.Use, Intent: t.Intent, Caller: t.Caller},
		Attempt:       1,
		PrecheckValue: precheckState,
	}
	if h.Check != nil {
		if err := h.Check(c); err != nil {
			return err
		}
	}
	if h.Precheck == nil {
		return nil
	}
	decided := false // stays false after a panic
	err := runHandlerFunc(ctx, h.timings.FindTimeout, func(ctx context.Context) error {
		err := h.Precheck(ctx, c)
		decided = wait.Err(ctx) == nil && !isInterruption(err)
		return err
	})
	switch {
	case err == nil:
		return nil
	case !decided: // [A16]
		return &driver.Error{
			Class: driver.ErrNotConfirmed, Reason: rules.ReasonPrecheckUnavailable, Cause: err,
			Text: "the handler's Precheck couldn't decide, so this request started nothing; retry the same request",
		}
	}
	return &driver.Error{
		Class: driver.ErrRefused, Reason: rules.ReasonPrecheck, Cause: err,
		Text: "the handler's Precheck rejected the request, so it started nothing, and didn't use the grant",
	}
}

// isInterruption reports whether err is a timeout, a cancellation, or one of Pawl's retryable errors.
func isInterruption(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.As(err, &timeout) && timeout.Timeout() ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) ||
		errors.Is(err, driver.ErrUnavailable) || errors.Is(err, driver.ErrNotConfirmed)
}
