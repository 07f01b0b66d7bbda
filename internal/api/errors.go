package api

import (
	"errors"
	"net/http"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// PublicMessage returns the error message that is safe to show to a client or an AI agent.
//
// An error about the request itself (an HTTP status below 500), its handler, or its kind keeps its message, as does an
// error from [Unavailable]. An overload gets a fixed message. Any other error may come from the store and reveal hosts,
// files, or settings, so PublicMessage returns generic advice for its class and sets hidden. The caller should then log
// the original error.
func PublicMessage(err error) (text string, hidden bool) {
	if driver.HTTPStatus(err) < http.StatusInternalServerError || rules.IsFromHandler(err) ||
		rules.IsKindUnavailable(err) {
		return err.Error(), false
	}
	if public, ok := errors.AsType[publicUnavailableError](err); ok {
		return public.Error(), false
	}
	if driver.ClassOf(err) == driver.ErrNotConfirmed && driver.ReasonOf(err) == rules.ReasonOverloaded {
		return rules.Overloaded().Error(), false
	}
	if driver.ReasonOf(err) == rules.ReasonStoreStopped {
		return rules.StoreStoppedText + "; an operator must repair it, with direct access instead of a server; " +
			"an action may have run, or can still run, so retry the same request afterward", true
	}
	switch driver.ClassOf(err) {
	case driver.ErrNotConfirmed:
		return "the store didn't confirm the request; the action may have run, or can still run; " +
			"retry the same request", true
	case driver.ErrUnavailable:
		return "Pawl, its store, or a service that it needs is unavailable; retry the same request", true
	case driver.ErrMisconfigured:
		return "Pawl or its store is misconfigured; tell an operator", true
	}
	return "Pawl has an internal error; tell an operator", true
}

// Unavailable returns an ErrUnavailable whose message [PublicMessage] doesn't hide. The text must be safe for any
// client.
func Unavailable(text string) error { return publicUnavailableError(text) }

type publicUnavailableError string

func (u publicUnavailableError) Error() string { return string(u) }
func (publicUnavailableError) Unwrap() error   { return driver.ErrUnavailable }
