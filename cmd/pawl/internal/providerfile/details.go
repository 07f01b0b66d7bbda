package providerfile

import (
	"encoding/json"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/internal/place"
)

// This file says which details an action must have, and compares them with the provider's.

// shape has the fields of an object in the file's example, by their keys.
type shape map[string]field

// field is one detail, or a part of one.
type field struct {
	name     string // as the file writes it, such as amount.value
	typ      string
	optional bool
	inside   shape // nil unless this is an object, and the file names one of its fields
}

// newShape returns the shape of an object in the example. named has all details that the file mentions.
func newShape(example map[string]json.RawMessage, prefix string, named, optional []string) shape {
	s := shape{}
	for key, value := range example {
		f := field{name: prefix + key, typ: typeOf(value), optional: slices.Contains(optional, prefix+key)}
		leadsInside := func(name string) bool {
			// A key of the example can have a dot itself.
			return strings.HasPrefix(name, f.name+".") && example[strings.TrimPrefix(name, prefix)] == nil
		}
		if value[0] == '{' && slices.ContainsFunc(named, leadsInside) {
			f.inside = newShape(objectOf(value), f.name+".", named, optional)
		}
		s[key] = f
	}
	return s
}

// all returns the fields at each depth, an object before its parts.
func (s shape) all() (fields []field) {
	for _, key := range sorted(s) {
		fields = append(fields, s[key])
		fields = append(fields, s[key].inside.all()...)
	}
	return fields
}

func (s shape) has(name string) bool {
	return slices.ContainsFunc(s.all(), func(f field) bool { return f.name == name })
}

// read adds each detail of an action to values, by its name. A detail that is optional and missing gets nil. Without one of
// its other details, or with one that isn't sent, the action wouldn't be the approved one. The error has no text of the action's.
func (s shape) read(given map[string]json.RawMessage, of string, values map[string]json.RawMessage) error {
	for key := range given {
		if _, known := s[key]; !known {
			return s.misfit(of)
		}
	}
	for _, key := range sorted(s) {
		f, value := s[key], given[key]
		values[f.name] = value
		switch {
		case value == nil && !f.optional:
			return s.misfit(of)
		case value == nil:
			for _, part := range f.inside.all() {
				values[part.name] = nil
			}
		case typeOf(value) != f.typ:
			return fmt.Errorf("%s must be %s", ofDetails+f.name, f.typ)
		case f.inside != nil:
			if err := f.inside.read(objectOf(value), ofDetails+f.name, values); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s shape) misfit(of string) error {
	var required, optional []string
	for _, key := range sorted(s) {
		if s[key].optional {
			optional = append(optional, key)
		} else {
			required = append(required, key)
		}
	}
	if optional == nil {
		return fmt.Errorf("%s must have exactly the fields %q", of, required)
	}
	return fmt.Errorf("%s must have the fields %q, and no others but %q", of, required, optional)
}

// required returns an example without its optional details.
func (s shape) required(example map[string]json.RawMessage) map[string]json.RawMessage {
	least := map[string]json.RawMessage{}
	for key, f := range s {
		switch {
		case f.optional:
		case f.inside != nil:
			least[key] = encode(f.inside.required(objectOf(example[key])))
		default:
			least[key] = example[key]
		}
	}
	return least
}

// unused returns the details that aren't among the used ones, neither by themselves nor with an object around them.
func (s shape) unused(used func(name string) bool) (names []string) {
	for _, key := range sorted(s) {
		switch f := s[key]; {
		case used(f.name):
		case len(f.inside) > 0:
			names = append(names, f.inside.unused(used)...)
		default:
			names = append(names, f.name)
		}
	}
	return names
}

// mayLack reports whether an action can be without this detail.
func (p *Provider) mayLack(name string) bool {
	return slices.ContainsFunc(p.file.Optional, func(optional string) bool {
		return name == optional || strings.HasPrefix(name, optional+".")
	})
}

// reported reads the details that a record of the provider's has.
type reported struct {
	record json.RawMessage
	places map[string]string // by the name of the detail
	// certain says that the record is about the approved action, so a detail without a place is the approved one. Otherwise,
	// it is null, which neither confirms nor contradicts the approval.
	certain bool
}

// details returns the provider's value for each of the approved details.
func (r reported) details(s shape, approved map[string]json.RawMessage) (map[string]json.RawMessage, error) {
	theirs := map[string]json.RawMessage{}
	for _, key := range sorted(approved) {
		f := s[key]
		at, placed := r.places[f.name]
		switch {
		case placed:
			found := place.Find(r.record, at)
			if found == nil {
				return nil, unclear("the provider's record has no detail at %q", at)
			}
			theirs[key] = inApprovedForm(f.name, approved[key], found)
		case f.inside != nil:
			parts, err := r.details(f.inside, objectOf(approved[key]))
			if err != nil {
				return nil, err
			}
			theirs[key] = encode(parts)
		case r.certain:
			theirs[key] = approved[key]
		default:
			theirs[key] = nil
		}
	}
	return theirs, nil
}

var plainDecimal = regexp.MustCompile(`^-?\d{1,30}(\.\d{1,30})?$`)

// inApprovedForm returns the approved value if the provider has only written it in its own way, such as "10.50" for "10.5", or
// "usd" for "USD". Only money is read so, because the versions "1.1" and "1.10" differ.
func inApprovedForm(name string, approved, found json.RawMessage) json.RawMessage {
	ours, theirs := place.Text(approved), place.Text(found)
	switch {
	case isCurrency(name):
		if approved[0] == '"' && found[0] == '"' && len(ours) == len(theirs) && strings.EqualFold(ours, theirs) {
			return approved
		}
	case isAmount(name) && plainDecimal.MatchString(ours) && plainDecimal.MatchString(theirs):
		a, _ := new(big.Rat).SetString(ours)
		b, _ := new(big.Rat).SetString(theirs)
		if a.Cmp(b) == 0 {
			return approved
		}
	}
	return found
}

func isAmount(name string) bool   { return strings.Contains(strings.ToLower(name), "amount") }
func isCurrency(name string) bool { return strings.Contains(strings.ToLower(name), "currency") }

// objectOf returns the fields of a JSON object, and nil for anything else.
func objectOf(value json.RawMessage) (object map[string]json.RawMessage) {
	if json.Unmarshal(value, &object) != nil {
		return nil
	}
	return object
}
