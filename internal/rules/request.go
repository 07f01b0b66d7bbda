package rules

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/spelling"
)

// This file reads the record of a request for approval.

// The statuses of a request. After its action has started, it has the status of the operation.
const (
	RequestWaiting   = "waiting"
	RequestApproved  = "approved"
	RequestDenied    = "denied"
	RequestWithdrawn = "withdrawn"
	RequestExpired   = "expired"
)

// RequestStatuses returns each status that a request can have.
func RequestStatuses() []string {
	all := []string{RequestWaiting, RequestApproved, RequestDenied, RequestWithdrawn, RequestExpired}
	for _, s := range []driver.Status{
		driver.Admitted, driver.Unknown, driver.NeedsReconciliation, driver.Conflict, driver.Failed, driver.Succeeded,
	} {
		all = append(all, s.String())
	}
	return all
}

// InWords returns a request's status as the end of a sentence, such as "was denied". resolved says that a person
// decided on the outcome.
func InWords(status string, resolved bool) string {
	switch status {
	case RequestWaiting:
		return "is waiting too"
	case RequestApproved, RequestDenied, RequestWithdrawn, driver.Revoked.String():
		return "was " + status
	case RequestExpired, driver.Failed.String(), driver.Succeeded.String():
		if resolved {
			return "was manually resolved as " + status
		}
		return status
	case driver.Admitted.String():
		return "has started"
	}
	return "may have happened"
}

// DescribeSame describes a row with the same action as a request, such as: "ticket-42" was denied by "bob". name and by
// are empty if the reader may not know them.
func DescribeSame(name, status string, resolved bool, by string) string {
	text := "one that you can't read"
	if name != "" {
		text = strconv.Quote(name)
	}
	text += " " + InWords(status, resolved)
	if by != "" {
		text += " by " + strconv.Quote(by)
	}
	return spelling.Reveal(text)
}

// The types of entries in a request's log.
const (
	EntryAsked     = "asked"
	EntryYes       = "yes"
	EntryNo        = "no"
	EntryWithdrawn = "withdrawn"
	EntryExpired   = "expired"
	EntryVoided    = "voided" // has the rule of an earlier yes, which has none any more
)

// LastEntry returns the newest entry of a request's log.
func LastEntry(q *driver.Request) (e driver.RequestEntry) {
	if len(q.Log) > 0 {
		e = q.Log[len(q.Log)-1]
	}
	return e
}

// RequestStatus returns the status of k's request.
func RequestStatus(k driver.Known) string {
	q, o, last := k.Request, k.Operation, LastEntry(k.Request).Type
	switch stage, _ := k.Stage(); {
	case o != nil && o.Status != driver.Revoked && o.Intent == q.Intent: // Issue can have won the ID for another kind
		return o.Status.String()
	case last == EntryNo:
		return RequestDenied
	case last == EntryExpired || o == nil && stage == 0: // [Q8]
		return RequestExpired
	case o != nil:
		return RequestWithdrawn
	case stage == driver.StageApproved:
		return RequestApproved
	}
	return RequestWaiting
}

// RequestLog returns a copy of the log of k's request. It includes an expiry that no write has recorded yet.
func RequestLog(k driver.Known) []driver.RequestEntry {
	q, log := k.Request, slices.Clone(k.Request.Log)
	if RequestStatus(k) != RequestExpired || LastEntry(q).Type == EntryExpired {
		return log
	}
	end := driver.RequestEntry{At: q.AnswerBy, Type: EntryExpired, Why: "it wasn't approved in time"}
	if !q.ApprovedAt.IsZero() {
		end.At, end.Why = q.ApprovedAt, "it was approved, and didn't start in time"
	}
	if k.Grant != nil {
		end.At = k.Grant.ExpiresAt
	}
	if q.Epoch != k.Epoch.Number && end.At.After(k.Epoch.Since) || end.At.After(k.Now) {
		end.At, end.Why = slices.MinFunc([]time.Time{k.Now, k.Epoch.Since}, time.Time.Compare), "an operator invalidated all grants"
	}
	return append(log, end)
}

// Counts reports whether an entry of a log is a yes under a rule, after the request was last asked [Q7].
func Counts(log []driver.RequestEntry, i int, rule string) bool {
	return log[i].Type == EntryYes && log[i].Rule == rule && !slices.ContainsFunc(log[i:], func(e driver.RequestEntry) bool { return e.Type == EntryAsked })
}

// LastAskedRule returns the rule that was recorded when approval was last requested, or "" if the log has no such entry.
func LastAskedRule(q *driver.Request) string {
	if current := SinceAsked(q.Log); len(current) > 0 && current[0].Type == EntryAsked {
		return current[0].Rule
	}
	return ""
}

// SinceAsked returns the end of a log that begins with its last question.
func SinceAsked(log []driver.RequestEntry) []driver.RequestEntry {
	for i, e := range slices.Backward(log) {
		if e.Type == EntryAsked {
			return log[i:]
		}
	}
	return log
}

// hasMetRule reports whether an entry of a log is a yes under a rule that has all its people. Such a yes still counts
// when a request that must meet two rules goes on to the second.
func hasMetRule(log []driver.RequestEntry, i int) bool {
	rule, people := log[i].Rule, 0
	for other := range log {
		if Counts(log, other, rule) {
			people++
		}
	}
	return Counts(log, i, rule) && people >= log[i].People
}

// LastRuled returns the newest entry that names a rule.
func LastRuled(log []driver.RequestEntry) (last driver.RequestEntry) {
	for _, e := range log {
		if e.Rule != "" {
			last = e
		}
	}
	return last
}

// HistoryEvent is an admin.Event.
type HistoryEvent = struct {
	At                                                      time.Time
	What, Source, Outcome, Effect, Reason, Rule, Credential string
	Own                                                     bool
	IdentityProvider, Subject                               string
}

// RequestEvents returns the log of k's request as a history. rule is the one under which answers count.
func RequestEvents(k driver.Known, rule string) (events []HistoryEvent) {
	log := RequestLog(k)
	for i, e := range log {
		event := HistoryEvent{At: e.At, What: e.Type, Source: e.By, Reason: e.Why, Rule: e.Rule, Credential: e.Credential, Own: e.Own}
		event.IdentityProvider = e.IdentityProvider
		event.Subject = e.Subject
		if e.Type == EntryYes || e.Type == EntryNo {
			event.What, event.Outcome = "answered", e.Type
		}
		switch {
		case e.Type != EntryYes:
		case e.Rule == "":
			event.Effect = "is void"
			event.Rule = voidedRule(log, i)
		case !Counts(log, i, rule) && !hasMetRule(log, i):
			event.Effect = "no longer counts"
		}
		events = append(events, event)
	}
	return events
}

// voidedRule returns the rule under which a void yes was given. If one person has several, it pairs them with their voids
// in the order of the log.
func voidedRule(log []driver.RequestEntry, yes int) string {
	by, earlier := log[yes].By, 0
	for _, e := range log[:yes] {
		if e.Type == EntryYes && e.Rule == "" && e.By == by {
			earlier++
		}
	}
	for _, e := range log {
		if e.Type != EntryVoided || e.Why != VoidOf(by, "") && !strings.HasPrefix(e.Why, VoidOf(by, "")+": ") {
			continue
		}
		if earlier == 0 {
			return e.Rule
		}
		earlier--
	}
	return ""
}

// RequestRevocation returns what makes the ID of k's request permanently unusable.
func RequestRevocation(store driver.Identity, k driver.Known, by, reason string) driver.Revocation {
	q := k.Request
	r := driver.Revocation{StoreID: store.StoreID, ID: q.ID, Use: q.Use, Intent: q.Intent, For: q.For, ExpiresAt: q.AnswerBy, By: by, Reason: reason}
	if k.Grant != nil {
		r.ExpiresAt = k.Grant.ExpiresAt
	}
	return r
}

// SameAction reports whether all that is known under a request's ID has its identity and intent [Q1].
func SameAction(store driver.Identity, k driver.Known, q *driver.Request) bool {
	if k.Operation != nil {
		if same := Compare(store.Secret, *k.Operation, q.Use, q.Intent, q.For); !same.Identity || !same.Intent {
			return false
		}
	}
	return (k.Grant == nil || k.Grant.For.SameIdentity(q.For) && k.Grant.Intent == q.Intent) &&
		(k.Request == nil || k.Request.For.SameIdentity(q.For) && k.Request.Intent == q.Intent)
}

// RequestExpiry returns the error of a request that has expired.
func RequestExpiry(id, why string) error {
	return driver.Errorf(driver.ErrExpired, "%q has expired, because %s; if the action is still wanted, its asker must ask again", id, why)
}
