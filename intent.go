package pawl

import (
	jsonv2 "github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	jsonv1 "github.com/go-json-experiment/json/v1"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Intent is what the action is: its kind, and the value's JSON as the details. Kind returns a constant.
//
// Two intents are the same if their kinds and their JSON are equal. Use text for money: a number that
// readers of JSON would round is invalid.
type Intent interface{ Kind() string }

// NewIntent returns an intent of any kind, for programs that get it as JSON. The details are a JSON
// object of at most 16 KiB. Those of a tool call, whose kind begins with "mcp.", can have 128 KiB.
func NewIntent(kind string, details []byte) (Intent, error) {
	i, err := rules.NewIntent(kind, details)
	if err != nil {
		return nil, err
	}
	return rules.RawIntent{Record: i}, nil
}

// isCanonically reports whether the canonical form of JSON is details.
func isCanonically(json []byte, details string) bool {
	v := jsontext.Value(json)
	return string(v) == details || v.Canonicalize() == nil && string(v) == details
}

// decode reads a stored intent into the type that a handler works with. The type must hold all of it, or
// the handler would perform another intent than the approved one.
func decode[I Intent](stored driver.Intent) (intent I, err error) {
	if raw, ok := any(rules.RawIntent{Record: stored}).(I); ok { // I is Intent itself
		return raw, nil
	}
	if kind := zero[I]().Kind(); kind != stored.Kind {
		return intent, driver.Errorf(ErrInvalid, "the intent has the kind %s, and %T is of the kind %s", stored.Kind, intent, kind)
	}
	err = jsonv2.Unmarshal([]byte(stored.Details), &intent, jsonv1.DefaultOptionsV1()) // with fewer allocations than encoding/json
	if back, backErr := jsonv2.Marshal(intent, jsonv1.DefaultOptionsV1()); err != nil || backErr != nil || !isCanonically(back, stored.Details) {
		err = driver.Errorf(ErrInvalid, "an intent of the kind %s doesn't fit the type %T, which must hold all of it; give fields that you add later the option omitempty", stored.Kind, intent)
		return intent, rules.ExplainTypes(err, stored.Details, "the intent", string(back), "the type")
	}
	return intent, nil
}
