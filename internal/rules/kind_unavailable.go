package rules

import (
	"errors"

	"github.com/pawl-go/pawl/driver"
)

// A kindUnavailableError is a temporary error that comes from the server's configuration, and not from the store.
type kindUnavailableError struct{ error }

func (e kindUnavailableError) Unwrap() error { return e.error }

// KindSuspended returns the error for a new action of a kind that waits for a reload to complete.
func KindSuspended(class driver.Class, kind string) error {
	text := "the kind " + Quoted(kind) + " is suspended until the server's reload is complete, " +
		"so this request started nothing; retry it; if this lasts, see the server's log"
	return kindUnavailableError{&driver.Error{Class: class, Reason: ReasonClosed, Text: text}}
}

// KindNeedsRestart returns the error for a new action of a kind whose settings only a restart can apply.
func KindNeedsRestart(class driver.Class, kind string) error {
	text := "the kind " + Quoted(kind) + " has new settings that need a restart, " +
		"so this request started nothing; restart the server, and then retry it"
	return kindUnavailableError{&driver.Error{Class: class, Reason: ReasonNeedsRestart, Text: text}}
}

// IsKindUnavailable reports whether err is from [KindSuspended] or [KindNeedsRestart], so that its text is safe for any
// client.
func IsKindUnavailable(err error) bool {
	_, ok := errors.AsType[kindUnavailableError](err)
	return ok
}
