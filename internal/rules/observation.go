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

// This file compares what a provider reports with what was approved. Requests never use it: their intent must be exact.

// CompareAndObserve decides what an observation changes.
func CompareAndObserve(secret [32]byte, o driver.Operation, ob Observation, now time.Time) driver.Change {
	if o.Erased != nil { // only hashes of the details and the caller are left
		if ob.For.fitsErased(secret, o) {
			ob.For = ObservedCaller{}
		}
		return Observe(o, ob, Compare(secret, o, o.Use, ob.Intent, o.Caller).Intent, now)
	}
	c := comparison{allowNull: ob.Outcome.Type != OutcomeFailed}
	same := c.intents(o.Intent, ob.Intent)
	if c.sawNull && ob.Outcome.Type == OutcomeSucceeded {
		ob.Outcome.Reason = "some details are null, so the provider didn't confirm them"
	}
	return Observe(o, ob, same, now)
}

// Agrees reports whether a provider's intent is the approved one. The provider may send a number or a boolean as text, and
// null for any value. A failure with null could be that of another call, and would let a person approve the action again.
func Agrees(approved, reported driver.Intent, as OutcomeType) bool {
	return (&comparison{allowNull: as != OutcomeFailed}).intents(approved, reported)
}

type comparison struct{ allowNull, sawNull bool }

func (c *comparison) intents(approved, reported driver.Intent) bool {
	if approved == reported {
		return true
	}
	var a, r map[string]any // canonical JSON has only numbers that a float64 tells apart
	return approved.Kind == reported.Kind &&
		json.Unmarshal([]byte(approved.Details), &a) == nil && json.Unmarshal([]byte(reported.Details), &r) == nil && c.values(a, r)
}

func (c *comparison) values(approved, reported any) bool {
	switch r := reported.(type) {
	case nil:
		c.sawNull = c.sawNull || approved != nil
		return c.allowNull || approved == nil
	case map[string]any:
		a, ok := approved.(map[string]any)
		return ok && maps.EqualFunc(a, r, c.values)
	case []any:
		a, ok := approved.([]any)
		return ok && slices.EqualFunc(a, r, c.values)
	case float64: // the text "250.00" isn't the number 250, which can be cents
		return approved == r || approved == decimal(r)
	case string:
		switch a := approved.(type) {
		case float64: // digits are compared, because parsing the text would round it
			return decimal(a) == withoutTrailingZeros(r)
		case bool:
			return strconv.FormatBool(a) == r
		}
	}
	return approved == reported
}

func decimal(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

var fraction = regexp.MustCompile(`^-?\d+\.\d+$`)

func withoutTrailingZeros(number string) string {
	if !fraction.MatchString(number) {
		return number
	}
	return strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
}
