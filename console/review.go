package console

import (
	"cmp"
	"regexp"
	"slices"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// review is a request for approval, as one person sees it.
type review struct{ approvals.Review }

func (r review) Intent() driver.Intent {
	return driver.Intent{Kind: r.Kind, Details: string(r.Details)}
}

func (r review) Asker() driver.Caller {
	return driver.Caller{Principal: r.For, Tenant: r.Tenant, IdentityProvider: r.IdentityProvider}
}

// named is a person. Where it matters, a page also shows the principal, because a display name needn't be unique.
type named struct{ Name, Principal string }

var guid = regexp.MustCompile(`^(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// Handle returns the principal for a place beside the name. Of a GUID, that is only the start.
func (n named) Handle() string {
	if guid.MatchString(n.Principal) {
		return n.Principal[:8]
	}
	return n.Principal
}

func (r review) Named(principal string) named {
	return named{Name: cmp.Or(r.DisplayNames[principal], principal), Principal: principal}
}

func (r review) Waits() bool { return r.Status == rules.RequestWaiting }

// Allows reports whether the person can approve, deny, withdraw, or revoke the request now.
func (r review) Allows(action string) bool { return slices.Contains(r.Can, action) }

// Canceled reports whether a tool call waits although its client no longer does.
func (r review) Canceled() bool { return r.Waits() && !r.CanceledAt.IsZero() }

// Answers returns the answers to the present asking.
func (r review) Answers() []admin.Event {
	return slices.DeleteFunc(slices.Clone(r.SinceAsked()), func(e admin.Event) bool { return e.What != "answered" })
}

// HasPast reports whether the history says more than the present asking and its answers.
func (r review) HasPast() bool { return len(r.Events) > 1+len(r.Answers()) }

// Urgent reports whether little time is left for an answer.
func (r review) Urgent(now time.Time) bool { return r.AnswerBy.Sub(now) < 10*time.Minute }

// Stopped reports whether the request ended by a revocation. Its status is then that of one that the asker withdrew.
func (r review) Stopped() bool {
	byAsker := slices.ContainsFunc(r.Events, func(e admin.Event) bool { return e.What == rules.EntryWithdrawn })
	return r.Status == rules.RequestWithdrawn && len(r.Events) > 0 && !byAsker
}

func (r review) State() state {
	s := requestState(r.Status)
	if r.Stopped() {
		s.Word = "stopped"
	}
	return s
}

func requestState(status string) state {
	switch status {
	case rules.RequestWaiting:
		return state{Word: status, Tone: "ask", Headline: "Nothing runs until this is approved"}
	case rules.RequestApproved:
		return state{Word: status, Tone: "live", Headline: "The action hasn't started yet"}
	case rules.RequestDenied, rules.RequestWithdrawn:
		return state{Word: status, Tone: "off", Headline: "Nothing ran, and nothing will"}
	case rules.RequestExpired:
		return state{Word: status, Tone: "off", Headline: "The action didn't start"}
	case "admitted", "unknown":
		return state{Word: "started", Tone: "live", Headline: "The outcome isn't known yet"}
	case "succeeded": // a request doesn't have the operation's marks, so its page can't say "once"
		return state{Word: status, Tone: "done", Headline: "The action happened"}
	}
	return stateOf(status)
}

// Warning describes the gravest of the other requests and operations with the same action. It is nil if there is none.
func (r review) Warning() *state {
	if len(r.SameAction) == 0 {
		return nil
	}
	for _, same := range r.SameAction {
		if w := warningOf(same); w.Tone == "bad" {
			return w
		}
	}
	return warningOf(r.SameAction[0])
}

func warningOf(same admin.SameAction) *state {
	w := &state{Word: "same action " + requestState(same.Status).Word, Tone: "bad"}
	const twice = "If you approve this, it can happen a second time."
	switch same.Status {
	case rules.RequestWaiting:
		w.Headline = "The same action also waits under another ID"
		w.Advice = "If both are approved, it happens twice."
	case rules.RequestApproved:
		w.Headline = "The same action was approved before"
		w.Advice = twice
	case rules.RequestDenied:
		w.Headline = "The same action was denied before"
		w.Advice = "Find out why before you approve it."
	case rules.RequestExpired, rules.RequestWithdrawn, "revoked":
		w.Headline = "The same action was asked for before, and didn't start"
		w.Tone = "off"
	case "succeeded":
		w.Headline = "The same action has already happened"
		w.Advice = "If you approve this, it happens a second time."
	case "failed":
		w.Headline = "The same action failed before"
		w.Tone = "off"
		if same.Resolved {
			w.Headline = "A person recorded the same action as failed"
			w.Advice = "If that was a mistake and you approve this, it happens a second time."
			w.Tone = "bad"
		}
	default:
		w.Headline = "The same action started before, and its outcome isn't settled"
		w.Advice = twice
	}
	return w
}
