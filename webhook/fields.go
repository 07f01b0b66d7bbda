package webhook

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/place"
	"github.com/pawl-go/pawl/internal/rules"
)

// Fields finds an observation in a JSON body. Its method Read is a [Reader]. OperationID, Status, Result, and the values
// of Details are the places of members, such as data.refund.id. In a list, a number selects an item: refunds.0.id is the
// ID of the first refund.
type Fields struct {
	OperationID string            // the idempotency key of the call; without this field, the webhook is ignored
	Kind        string            // the kind of all these operations, such as refund.create
	Details     map[string]string // each field of the details, and where the provider has it

	// Optional has the names in Details that an action can be without. If the webhook has no value or null for such a detail,
	// it reports an action without that detail.
	Optional []string
	// Nested makes a dot in a name of Details lead into an object, so that amount.value is a part of the detail amount.
	Nested bool

	Status    string   // what happened
	Succeeded []string // the statuses that mean that the action happened
	Failed    []string // the statuses that mean that nothing happened and nothing will; any other status is ignored

	// Result is the same text that is reported as the operation's result. If the two differ, Pawl suspects that the
	// action happened twice.
	Result string

	// For has the parts of the caller that the provider sends back, and where it has them. The parts are principal, tenant,
	// identity_provider, scopes, and generation. Scopes can be a list, or one string with spaces between them. For is optional.
	For map[string]string
}

// Read returns the observation. If the status is final and one of the other fields is missing, the error is
// ErrInvalid.
func (f Fields) Read(body []byte) (pawl.Observation, error) {
	body = place.Unmarked(body)
	if !json.Valid(body) {
		return pawl.Observation{}, driver.Errorf(driver.ErrInvalid, "the body must be JSON")
	}
	id, status := place.Text(place.Find(body, f.OperationID)), place.Text(place.Find(body, f.Status))
	succeeded := slices.Contains(f.Succeeded, status)
	if id == "" || !succeeded && !slices.Contains(f.Failed, status) {
		return pawl.Observation{}, nil
	}
	var missing string
	find := func(at string) json.RawMessage {
		found := place.Find(body, at)
		if found == nil {
			missing = at
		}
		return found
	}
	o := pawl.Observation{OperationID: id, Outcome: pawl.Failed(status)}
	if succeeded {
		o.Outcome = pawl.Succeeded(place.Text(find(f.Result)))
	}
	details := map[string]any{}
	for _, name := range slices.Sorted(maps.Keys(f.Details)) {
		at := f.Details[name]
		if value := place.Find(body, at); slices.Contains(f.Optional, name) && (value == nil || string(value) == "null") {
			continue
		}
		f.set(details, name, find(at))
	}
	caller := map[string]json.RawMessage{}
	for part, at := range f.For {
		caller[part] = find(at)
	}
	if missing != "" {
		return pawl.Observation{}, driver.Errorf(driver.ErrInvalid, "the body has no field %s", missing)
	}
	raw, err := json.Marshal(details)
	if err == nil {
		o.Intent, err = pawl.NewIntent(f.Kind, raw)
	}
	if err == nil {
		o.For, err = readCaller(caller)
	}
	return o, err
}

// set adds one detail, and the objects around it.
func (f Fields) set(details map[string]any, name string, value json.RawMessage) {
	outer, inner, hasDot := strings.Cut(name, ".")
	if !f.Nested || !hasDot {
		details[name] = value
		return
	}
	object, ok := details[outer].(map[string]any)
	if !ok {
		object = map[string]any{}
		details[outer] = object
	}
	f.set(object, inner, value)
}

// readCaller reads the parts of a caller. A provider's metadata often has only strings, and its IDs can be numbers.
func readCaller(found map[string]json.RawMessage) (pawl.ObservedCaller, error) {
	parts := map[string]any{}
	for name, raw := range found {
		isString, isNumber := raw[0] == '"', raw[0] == '-' || '0' <= raw[0] && raw[0] <= '9'
		switch {
		case name == "scopes" && isString:
			parts[name] = strings.Fields(place.Text(raw))
		case isNumber:
			parts[name] = place.Text(raw)
		default:
			parts[name] = raw
		}
	}
	raw, err := json.Marshal(parts)
	if err != nil {
		return pawl.ObservedCaller{}, err
	}
	caller, err := rules.ReadObservedCaller(raw)
	return pawl.ObservedCaller(caller), err
}
