package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules/reasons"
)

// A settled operation with a mark is a suspected duplicate. No mark is ever cleared [M7], so only its log shows whether
// it still needs an operator [A24].

// A Dispute says what is left to do about a suspected duplicate.
type Dispute struct {
	IsOpen bool      // it needs an operator
	Since  time.Time // of the latest news

	// IsRepaired reports that an operator has repaired it, and that no success has been reported since. If it is open
	// too, a failure has been reported, which can be the repair's own webhook.
	IsRepaired bool
}

// IsClosed reports whether an operator has repaired the duplicate, and nothing has reopened it.
func (d Dispute) IsClosed() bool { return d.IsRepaired && !d.IsOpen }

// DisputeOf returns the state of a suspected duplicate. other is another revision that has taken effect, or still can,
// or nil. If there is one, recording op's outcome leaves the dispute open.
func DisputeOf(op driver.Operation, log []driver.Entry, other *Link) Dispute {
	type report struct{ outcome, reason string }
	seen := map[report]bool{}
	var d Dispute
	wasHandled := false
	for _, e := range log {
		r := report{outcome: e.Outcome, reason: e.Reason}
		isRedelivered := seen[r] && (e.Effect == EffectLogged || e.Effect == EffectDuplicate)
		switch {
		case IsRepair(e):
			d = Dispute{Since: e.At, IsRepaired: true}
			wasHandled = true
		case e.Type == EntryResolution:
			d = Dispute{IsOpen: other != nil, Since: e.At}
			wasHandled = true
		case !isRedelivered && (!wasHandled || isConflicting(op, e)):
			d = Dispute{IsOpen: true, Since: e.At, IsRepaired: d.IsRepaired && e.Outcome == OutcomeFailed.String()}
		}
		seen[r] = true
	}
	if other != nil && other.HasSucceeded() && other.Operation.SettledAt.After(d.Since) {
		return Dispute{IsOpen: true, Since: other.Operation.SettledAt}
	}
	// A full log only counts a report that changes nothing, and that can be another success.
	if len(log) > 0 && op.Entries > log[len(log)-1].Number {
		d.IsOpen = true
	}
	return d
}

// DisputeOfCorrection is [DisputeOf] for a revision that has succeeded after an earlier one. pair is the dispute of
// that one, whose log has the repair of both.
func DisputeOfCorrection(op driver.Operation, log []driver.Entry, pair Dispute) Dispute {
	if op.Marks == 0 {
		return pair
	}
	d := DisputeOf(op, log, nil)
	if d.IsOpen && pair.IsRepaired && WasReversed(op, log) { // the operator can have undone this one
		d.IsRepaired = true
		d.IsOpen = d.Since.After(pair.Since)
	}
	return d
}

// isConflicting reports whether e disagrees with the outcome of the settled op.
func isConflicting(op driver.Operation, e driver.Entry) bool {
	switch e.Outcome {
	case OutcomeSucceeded.String(), OutcomeFailed.String():
		return e.Effect != EffectDuplicate && e.Effect != effectAddedResult
	case OutcomeUnknown.String():
		canStillRun := e.Effect == effectContradicted || reasons.Parse(e.Reason).AwaitsProvider()
		return op.Status == driver.Failed && canStillRun
	}
	return false
}

// Repair returns the change for an operator's word that a suspected duplicate is repaired. The status and the marks
// stay, and only the log changes. It returns ErrRefused for any other operation.
func Repair(op driver.Operation, by, reason string, now time.Time) (driver.Change, error) {
	if op.Marks == 0 || !op.Status.Settled() {
		return driver.Change{}, Refused(ReasonNotResolvable,
			"operation %s has no final outcome that a report contradicts, so there is nothing to close; "+
				"if two revisions have succeeded, close the earlier one", op.ID)
	}
	logged := Outcome{Type: OutcomeFailed, Reason: reason}
	if op.Status == driver.Succeeded {
		logged.Type = OutcomeSucceeded
	}
	if op.Erased != nil { // an erasure would skip the row, and so couldn't remove the reason
		logged.Reason = ""
	}
	c := changeBuilder{next: op, now: now, keepsEntries: true}
	c.addVerbatimEntry(driver.Entry{Type: EntryResolution, Source: by}, logged, EffectLogged)
	return c.build(), nil
}

// IsRepair reports whether e comes from [Repair].
func IsRepair(e driver.Entry) bool { return e.Type == EntryResolution && e.Effect == EffectLogged }
