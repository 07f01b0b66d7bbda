package rules

import (
	"encoding/json"
	"strings"

	"github.com/pawl-go/pawl/driver"
)

// anotherIntent begins a reason whose format is frozen, because released instances parse it.
const anotherIntent = "another intent"

// anotherCaller begins the reason of an observation for another caller. If the intent differs too, a second line says how.
const anotherCaller = "another caller: "

// mismatch returns the log entry's reason for an observation of another intent or caller.
func mismatch(o driver.Operation, ob Observation, sameIntent bool, other otherCaller) string {
	var lines []string
	if other.values != "" {
		lines = append(lines, anotherCaller+other.values)
	}
	if !sameIntent {
		lines = append(lines, difference(o, ob))
	}
	return strings.Join(lines, "\n")
}

// IsMismatch reports whether a log entry's reason is that of an observation of another intent or caller.
func IsMismatch(reason string) bool {
	return strings.HasPrefix(reason, anotherIntent) || strings.HasPrefix(reason, anotherCaller)
}

// splitMismatch returns how the caller of an observed success differs, and the line about its intent.
func splitMismatch(e driver.Entry) (caller, intent string) {
	if e.Type != "observation" || e.Outcome != OutcomeSucceeded.String() {
		return "", ""
	}
	rest, ok := strings.CutPrefix(e.Reason, anotherCaller)
	if !ok {
		return "", e.Reason
	}
	caller, intent, _ = strings.Cut(rest, "\n")
	return caller, intent
}

// CallerDifference returns how the caller differs in the first success that was reported for another one, or "".
func CallerDifference(log []driver.Entry) string {
	for _, e := range log {
		if caller, _ := splitMismatch(e); caller != "" {
			return caller
		}
	}
	return ""
}

// difference returns the log entry's reason for an observation of another intent. For a success, it has the reported kind and the
// members that differ, because a person must compare them. A missing member is null.
func difference(o driver.Operation, ob Observation) string {
	var approved, reported map[string]any
	if ob.Outcome.Type != OutcomeSucceeded || json.Unmarshal([]byte(ob.Intent.Details), &reported) != nil ||
		json.Unmarshal([]byte(o.Intent.Details), &approved) != nil || reported == nil { // an erased operation has no details, and gets none
		return anotherIntent
	}
	for name, a := range approved {
		if r, ok := reported[name]; !ok {
			reported[name] = nil
		} else if (&comparison{allowNull: true}).values(a, r) {
			delete(reported, name)
		}
	}
	var members strings.Builder
	e := json.NewEncoder(&members)
	e.SetEscapeHTML(false)
	_ = e.Encode(reported) // it was JSON
	return anotherIntent + ": " + ob.Intent.Kind + " " + strings.TrimSpace(members.String())
}

// Difference returns the kind and the differing members of the first success that was reported for another intent. If the log
// doesn't have all of them, the result is zero.
func Difference(log []driver.Entry) driver.Intent {
	for _, e := range log {
		_, intent := splitMismatch(e)
		if rest, ok := strings.CutPrefix(intent, anotherIntent+": "); ok {
			if kind, members, _ := strings.Cut(rest, " "); json.Valid([]byte(members)) {
				return driver.Intent{Kind: kind, Details: members}
			}
		}
	}
	return driver.Intent{}
}

// HistoryReason returns an entry's reason without the members that differ, because programs can compare a history's text.
func HistoryReason(e driver.Entry) string {
	if caller, _, both := strings.Cut(e.Reason, "\n"+anotherIntent); both && strings.HasPrefix(caller, anotherCaller) {
		return caller + "; " + anotherIntent
	}
	if _, intent := splitMismatch(e); strings.HasPrefix(intent, anotherIntent+": ") {
		return anotherIntent
	}
	return e.Reason
}
