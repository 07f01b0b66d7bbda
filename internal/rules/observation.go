package rules

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// This file compares the intent that a provider reports, in a webhook or a lookup, with the approved intent. The
// comparison tolerates differences in JSON types. It is never used for callers' requests, which must match exactly.

// CompareAndObserve compares the observed intent with op's, and passes the result to [Observe]. It follows the rules of
// [Agrees], except that an erased operation requires an exact match.
func CompareAndObserve(secret [32]byte, op driver.Operation, observed Observation, now time.Time) driver.Change {
	if op.Erased != nil { // only hashes of the details and the caller are left
		if observed.For.matchesErased(secret, op) {
			observed.For = ObservedCaller{} // verified, so Observe has nothing left to compare
		}
		return Observe(op, observed, Compare(secret, op, op.Use, observed.Intent, op.Caller).Intent, now)
	}
	record := observed.Outcome.Record
	if record.Intent != nil && observed.Intent.Kind == op.Intent.Kind {
		observed.Intent = record.Intent(op.Intent)
	}
	c := intentMatcher{allowNull: observed.Outcome.Type != OutcomeFailed || record.isNamedBy(op)}
	same := c.matchIntents(op.Intent, observed.Intent)
	if c.sawNull && observed.Outcome.Type == OutcomeSucceeded {
		observed.Outcome.Reason = "some details are null, so the provider didn't confirm them"
	}
	return Observe(op, observed, same, now)
}

// Agrees reports whether the intent that a provider reported with the given outcome matches the approved intent.
// The provider may send a number or a boolean as a string.
//
// Null matches any value, except in a failure. Such a failure could belong to a different call, and recording it could
// lead an approver to approve an action again that has already happened.
func Agrees(approved, reported driver.Intent, outcome OutcomeType) bool {
	return (&intentMatcher{allowNull: outcome != OutcomeFailed}).matchIntents(approved, reported)
}

// An intentMatcher compares intents recursively. If allowNull is set, a reported null matches any value. sawNull
// records that a null was reported for a value that isn't null.
type intentMatcher struct{ allowNull, sawNull bool }

func (c *intentMatcher) matchIntents(approved, reported driver.Intent) bool {
	if approved == reported {
		return true
	}
	var a, r map[string]any // lossless: distinct numbers in canonical JSON are distinct as float64
	return approved.Kind == reported.Kind &&
		json.Unmarshal([]byte(approved.Details), &a) == nil &&
		json.Unmarshal([]byte(reported.Details), &r) == nil &&
		c.matchValues(a, r)
}

func (c *intentMatcher) matchValues(approved, reported any) bool {
	switch r := reported.(type) {
	case nil:
		c.sawNull = c.sawNull || approved != nil
		return c.allowNull || approved == nil
	case map[string]any:
		a, ok := approved.(map[string]any)
		return ok && maps.EqualFunc(a, r, c.matchValues)
	case []any:
		a, ok := approved.([]any)
		return ok && slices.EqualFunc(a, r, c.matchValues)
	case float64: // an approved "250.00" must not match a reported 250, which could mean cents
		return approved == r || approved == formatDecimal(r)
	case string:
		switch a := approved.(type) {
		case float64: // compare as strings, because parsing r could round it
			return formatDecimal(a) == trimTrailingZeros(r)
		case bool:
			return strconv.FormatBool(a) == r
		}
	}
	return approved == reported
}

func formatDecimal(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

var decimalPattern = regexp.MustCompile(`^-?\d+\.\d+$`)

func trimTrailingZeros(number string) string {
	if !decimalPattern.MatchString(number) {
		return number
	}
	return strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
}
