package api

import (
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/canonical"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/rules/reasons"
)

// The values of Outcome.Status.
const (
	Succeeded           = "succeeded"
	Failed              = "failed"
	Unknown             = "unknown"
	NotSent             = "not_sent"
	NeedsReconciliation = "needs_reconciliation" // unknown, and only an operator can determine it
)

// IsPending reports whether the fields of b say that the provider has accepted the action.
func (b Outcome) IsPending() bool {
	return b.Status == Unknown && (isTrue(b.Pending) || b.ProviderID != "")
}

// ClaimsNeverStarted reports whether b has the field never_started as true.
func (b Outcome) ClaimsNeverStarted() bool { return isTrue(b.NeverStarted) }

func isTrue(field *bool) bool { return field != nil && *field }

// Parse validates the outcome and converts it to the engine's type. It returns ErrInvalid if the status isn't in
// allowed, or if the other fields don't fit the status. A missing status is an error instead of an unknown outcome.
func (b Outcome) Parse(allowed ...string) (rules.Outcome, error) {
	if err := b.validate(allowed); err != nil {
		return rules.Outcome{}, err
	}
	switch {
	case b.Status == Succeeded:
		return rules.Outcome{Type: rules.OutcomeSucceeded, Result: append([]byte(b.Result), b.ResultBase64...)}, nil
	case b.TryLater:
		delay := min(b.RetryAfter, rules.MaxRetryAfter.Milliseconds()) // a larger one could overflow
		return rules.TryLater(b.Reason, time.Duration(delay)*time.Millisecond), nil
	case b.Status == NotSent:
		return rules.Outcome{Type: rules.OutcomeNotSent, Reason: b.Reason}, nil
	case b.ClaimsNeverStarted():
		return rules.OutcomeWith(rules.OutcomeFailed, reasons.NotStartedBecause(b.Reason)), nil
	case b.IsPending():
		return rules.Pending(b.ProviderID, b.message().Text), nil
	case b.Status == Failed:
		out := rules.OutcomeWith(rules.OutcomeFailed, b.message())
		out.ProviderID = reasons.NormalizeProviderID(b.ProviderID)
		out.Record = rules.Record{ID: b.ProviderID, Result: b.ProviderID}
		return out, nil
	}
	out := rules.OutcomeWith(rules.OutcomeUnknown, b.message())
	out.IsBestEffort = b.BestEffort
	return out, nil
}

func (b Outcome) validate(allowed []string) error {
	hasResult := b.Result != "" || len(b.ResultBase64) > 0
	var problem string
	switch {
	case !slices.Contains(allowed, b.Status):
		return driver.Errorf(driver.ErrInvalid,
			"the outcome's status %q must be one of %s", b.Status, strings.Join(allowed, ", "))
	case b.Status == Succeeded && (b.Reason != "" || b.Result != "" && b.ResultBase64 != nil),
		b.Status != Succeeded && hasResult:
		problem = "only a success can have result or result_base64 (not both), " +
			"and only other outcomes can have a reason"
	case isTrue(b.Pending) && b.Status != Unknown:
		problem = "only the status unknown can have pending"
	case b.BestEffort && b.Status != NeedsReconciliation:
		problem = "only the status needs_reconciliation can have best_effort"
	case b.ClaimsNeverStarted() && (b.Status != Failed || b.ProviderID != ""):
		problem = "only the status failed can have never_started, and then it has no provider_id"
	case b.TryLater && b.Status != NotSent, b.RetryAfter != 0 && !b.TryLater, b.RetryAfter < 0:
		problem = "only the status not_sent can have try_later, and only then retry_after_ms, which can't be negative"
	case b.ProviderID != "" && b.Status != Unknown && b.Status != Failed:
		problem = "only the statuses unknown and failed can have provider_id; for a success, send the ID as result"
	default:
		return nil
	}
	return driver.Errorf(driver.ErrInvalid, "%s", problem)
}

// message returns b's cause and text. Unless b has a field for its cause, the reason can be in its stored form. The MCP
// proxy reports how a tool has ended in that way, and the previous release's Go client "pending" and "never started".
// No report can claim a hold, which would extend the call window, or name a record in its text.
func (b Outcome) message() reasons.Reason {
	text := reasons.Reason{Text: b.Reason}
	if b.Pending != nil || b.NeverStarted != nil {
		return text
	}
	switch stored := reasons.Parse(b.Reason); {
	case stored.Cause == reasons.Pending && b.Status == Unknown:
		return reasons.Reason{Cause: reasons.Pending, Text: stored.Text}
	case stored.Cause == reasons.NeverStarted && b.Status == Failed, stored.Cause.IsOfTool() && b.Status != Unknown:
		return reasons.Reason{Cause: stored.Cause, Text: stored.Text}
	}
	return text
}

// OutcomeOf converts an outcome to a body that a server accepts. It applies the store's size limits, uses base64 for a
// result that isn't acceptable text, and replaces rejected characters in the reason with U+FFFD.
func OutcomeOf(o rules.Outcome) Outcome {
	o = o.Sanitize()
	body := Outcome{Status: strings.ReplaceAll(o.Type.String(), " ", "_"), Reason: o.Reason}
	switch {
	case o.Cause.IsOfTool():
		body.Reason = reasons.Reason{Cause: o.Cause, Text: o.Reason}.Encode()
	case o.Type == rules.OutcomeFailed:
		body.ProviderID = o.ProviderID
		body.NeverStarted = new(o.Cause == reasons.NeverStarted)
	case o.Type == rules.OutcomeUnknown:
		body.ProviderID = o.ProviderID
		body.Pending = new(o.IsPending())
	case o.Type == rules.OutcomeNotSent && o.ThrottlesKind:
		body.TryLater = true
		if !o.BacksOff {
			body.RetryAfter = o.RetryAfter.Milliseconds()
		}
	}
	body.Result, body.ResultBase64 = splitResult(string(o.Result))
	if body.Result != canonical.ReplaceRejected(body.Result) {
		body.Result, body.ResultBase64 = "", o.Result
	}
	body.Reason = canonical.ReplaceRejected(body.Reason)
	return body
}

// OutcomeWith is like [OutcomeOf] for a status other than a success, and the cause and text of r.
func OutcomeWith(status string, r reasons.Reason) Outcome {
	body := OutcomeOf(rules.OutcomeWith(rules.OutcomeUnknown, r))
	body.Status = status
	return body
}
