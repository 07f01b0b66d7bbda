package providerfile

import (
	"errors"
	"fmt"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// trouble is why a request to the provider didn't bring what Pawl wanted.
type trouble struct {
	text        string // has neither details nor a word of the provider's [S2]
	code        string // the provider's; the operation shows it, and the log doesn't
	retryAfter  time.Duration
	credentials bool // nothing will work until an operator has replaced a secret
}

// Error implements error.
func (t trouble) Error() string { return t.text }

func unclear(format string, args ...any) error { return trouble{text: fmt.Sprintf(format, args...)} }

// troubleOf returns the trouble that an error of this package is.
func troubleOf(err error) trouble {
	t, ok := errors.AsType[trouble](err)
	if !ok {
		return trouble{text: "an internal error"}
	}
	return t
}

// outcomeAfter returns the outcome of a request that ended with trouble.
func outcomeAfter(is rules.OutcomeType, err error) rules.Outcome {
	t := troubleOf(err)
	out := rules.Outcome{Type: is, Reason: withCode(t.text, t.code), RetryAfter: t.retryAfter}
	switch {
	case t.credentials:
		out.Reason += rules.CredentialsAdvice
		out.Problem = &driver.Error{
			Class:  driver.ErrMisconfigured,
			Reason: rules.ReasonCredentials,
			Text:   t.text + rules.CredentialsAdvice,
		}
	case is != rules.OutcomeFailed: // a refusal is a normal end
		out.Problem = &driver.Error{Class: driver.ErrUnavailable, Text: t.text}
	}
	return out
}

func withCode(text, code string) string {
	if code == "" {
		return text
	}
	return text + " (code " + code + ")"
}
