//go:build linux

package torture

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// The violations.
const (
	ranTwice      = "it was performed more than once"
	revokedRan    = "it was revoked, and the provider was called"
	unapprovedRan = "the provider was called before both people said yes"
	unstarted     = "it was approved, and never started"
	falseSuccess  = "it succeeded, but the provider has no such credit"
	falseFailure  = "it failed, but the provider didn't decline it"
	lost          = "the store lost what it had confirmed"
	unfinished    = "it didn't end, and no person is told why"
	unaudited     = "no look at it got an answer in time, so the store stayed away, " +
		"or the machine is too busy for this test"
	falseDuplicate  = "it is marked as a duplicate"
	wrongAnswer     = "a caller got an error that no fault explains"
	notLinearizable = "its history isn't linearizable"
)

// verdict returns the violations of one order. Orders share no state, so all are linearizable if each one is.
func (o *order) verdict() (found []string) {
	reportIf := func(violation string, is bool) {
		if is && !slices.Contains(found, violation) {
			found = append(found, violation)
		}
	}
	history, purged := o.untilPurge()
	var last event // the last look
	for _, e := range history {
		if e.verb == readStore && e.State != unanswered {
			last = e
		}
	}
	// On a busy machine, the audit can come after the purge.
	ranUnseen := purged && o.records.calls > 0
	reportIf(unstarted, o.needsApproval() && last.State == granted && !ranUnseen) // [Q9]
	reportIf(ranTwice, len(o.records.credits) > 1)
	reportIf(unaudited, !purged && last.State == unanswered)
	reportIf(unfinished, !purged && last.State == open || last.State == escalated && last.Text == "")
	for _, e := range history {
		reportIf(lost, e.to < last.from && !e.survivesAs(last.State))
	}
	for _, e := range o.history {
		reportIf(ranTwice, e.Rows > 1)
		reportIf(revokedRan, e.State == revoked && o.records.calls+last.Rows > 0)
		reportIf(falseFailure, e.State == failed && !o.records.declined && o.uncalledRecord() == nil &&
			!o.wasConfirmed())
		reportIf(lost, e.State == failed && e.Record != nil && o.wasConfirmed() && !e.Record.Row.NoEffect) // [X6]
		// [Q5]
		reportIf(unapprovedRan, o.needsApproval() && o.Kind != quotaKind && e.verb == perform && !o.approvedBefore(e))
		reportIf(falseDuplicate, e.Marked)
		reportIf(wrongAnswer, e.State == unexpected)
		switch {
		case e.State != succeeded || e.verb == perform:
		case o.Kind == ledgerKind:
			reportIf(falseSuccess, e.verb == readStore && e.Rows == 0)
		default:
			reportIf(falseSuccess, len(o.records.credits) == 0 || e.Text != o.records.credits[0])
		}
	}
	reportIf(notLinearizable, !o.linearizable(history))
	return found
}

// survivesAs reports whether the store may be in a state after this event.
func (e event) survivesAs(later state) bool {
	switch {
	case e.verb == perform, e.State == open, e.State == escalated, e.State == used:
		return later.isUsed()
	case e.State == succeeded, e.State == failed, e.State == revoked:
		return later == e.State
	case e.State.isAsked():
		return later != absent && (e.State == asked || !later.isAsked() || later == e.State)
	}
	return e.State != granted && e.State != approved || later != absent && !later.isAsked()
}

// untilPurge returns the history without the answers that a purge explains, and whether there were any. Only the
// retention of an operation that can have settled explains a missing row [P1, P3].
func (o *order) untilPurge() (history []event, purged bool) {
	var unsettled time.Duration
	for _, e := range o.history {
		if e.State == open || e.State == escalated {
			unsettled = max(unsettled, e.from)
		}
		if e.State == absent && e.to > unsettled+retention-clockStep {
			purged = true
		} else {
			history = append(history, e)
		}
	}
	return history, purged
}

// transition is one atomic step of the model. It takes effect at one moment of its event.
type transition struct {
	from, to state // If the state is from, it becomes to.
	must     bool  // Any other state is a violation.
	late     bool  // The moment can also be after the event, or never.
}

// covers reports whether an answer with this state fits a state of the model.
func (s state) covers(model state) bool {
	switch s {
	case used:
		return model.isUsed()
	case approved:
		return model == granted || model.isUsed()
	case notGranted:
		return model == absent || model.isAsked()
	}
	return s == model
}

func reads(s state) transition { return transition{from: s, must: true} }

// transitions translates an event for the model.
func (o *order) transitions(e event) []transition {
	unused, admitted, seen := granted, open, e.State
	if o.Key {
		unused = absent
	}
	if o.Kind == ledgerKind {
		admitted = succeeded
	}
	if seen == escalated {
		seen = open
	}
	var write transition
	switch e.verb {
	case issue:
		write = transition{from: absent, to: granted}
	case execute:
		write = transition{from: unused, to: admitted, must: e.First}
	case revoke:
		write = transition{from: granted, to: revoked}
	case observe:
		write = transition{from: open, to: succeeded}
	case confirm:
		write = transition{from: open, to: failed}
	case perform: // The admission comes before the call [A3], and the outcome after it.
		if seen == used {
			return []transition{reads(used)}
		}
		return []transition{reads(used), {from: open, to: seen, late: true}}
	}
	writes := []transition{write}
	if o.needsApproval() {
		writes = slices.DeleteFunc(append(writes, o.approvalTransitions(e.verb)...), func(m transition) bool {
			return m == transition{}
		})
		if e.verb == execute && seen == absent {
			seen = notGranted
		}
	}
	if seen == failed && o.uncalledRecord() != nil { // Recovery gave it up, which judgeDoubt checks.
		writes = append(writes, transition{from: open, to: failed})
	}
	switch seen {
	case unanswered, unexpected:
		for i := range writes {
			writes[i].late = true
		}
		return writes
	case expired:
		return []transition{reads(granted)}
	}
	return append(writes, reads(seen))
}

func (o *order) linearizable(history []event) bool {
	var all []porcupine.Operation
	late := map[transition]time.Duration{} // Of equal late moves, the earliest can do whatever the others can.
	for _, e := range history {
		for _, m := range o.transitions(e) {
			if from, ok := late[m]; m.late && (!ok || e.from < from) {
				late[m] = e.from
			} else if !m.late {
				all = append(all, porcupine.Operation{Input: m, Call: int64(e.from), Return: int64(e.to)})
			}
		}
	}
	for m, from := range late {
		all = append(all, porcupine.Operation{Input: m, Call: int64(from), Return: math.MaxInt64})
	}
	return porcupine.CheckOperations(porcupine.Model{
		Init: func() any { return absent },
		Step: func(before, input, _ any) (bool, any) {
			s, m := before.(state), input.(transition)
			if m.from.covers(s) {
				return true, cmp.Or(m.to, s)
			}
			return !m.must, s
		},
	}, all)
}

// The calls in these histories are sequential. The bank has one credit if it was called.
func TestVerdictDetectsViolations(t *testing.T) {
	const ran = "issue:granted execute: perform:succeeded "
	for history, want := range map[string][]string{
		ran + "look:open revoke:used look:succeeded":           nil,
		ran + "look:succeeded later execute:absent":            nil,
		"issue: revoke: look:absent look:granted look:revoked": nil,
		ran + "look:open":                                           {unfinished},
		ran + "look:":                                               {unaudited},
		ran + "look:succeeded:marked":                               {falseDuplicate},
		ran + "execute:unexpected look:succeeded":                   {wrongAnswer},
		ran + "look:succeeded look:absent":                          {lost, notLinearizable},
		ran + "later look:waiting look:absent":                      {lost, notLinearizable},
		ran + "observe:succeeded look:waiting":                      {lost, notLinearizable},
		ran + "execute:succeeded execute:open look:succeeded":       {notLinearizable},
		ran + "execute:open:first look:succeeded":                   {notLinearizable},
		"issue:granted perform:succeeded execute: look:succeeded":   {notLinearizable},
		"issue:granted revoke:used execute:open:first look:waiting": {notLinearizable},

		"ask:asked execute:absent bob: carol:granted perform:succeeded look:succeeded":  nil,
		"ask:asked bob: carol:granted look:granted perform:succeeded later look:absent": nil,
		"ask:asked bob: carol:granted look:granted":                                     {unstarted},
		"ask:asked bob: carol:granted look:asked":                                       {lost, notLinearizable},
		"ask:asked bob: carol:granted execute:absent withdraw:revoked look:revoked":     {notLinearizable},
		"ask:asked bob: bob:granted perform:succeeded look:succeeded":                   {unapprovedRan, notLinearizable},
	} {
		o, now := &order{}, time.Duration(0)
		if strings.HasPrefix(history, "ask") {
			o.Kind = approvalKind
		}
		for word := range strings.FieldsSeq(history) {
			if now += time.Second; word == "later" {
				now += retention
				continue
			}
			part := strings.Split(word+":", ":")
			a := Answer{State: state(part[1]), Text: "credit", First: part[2] == "first", Marked: part[2] == "marked"}
			o.history = append(o.history, event{verb: verb(part[0]), from: now, to: now + 1, Answer: a})
			if verb(part[0]) == perform {
				o.records = bankRecords{calls: 1, credits: []string{"credit"}}
			}
		}
		if got := o.verdict(); !slices.Equal(got, want) {
			t.Errorf("%s: the verdict is %q, want %q", history, got, want)
		}
	}
}
