package toolcall

import (
	"bytes"
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// Object is a JSON object whose members stay as their sender wrote them, also those that only a later version of MCP knows.
type Object map[string]jsontext.Value

// Lenient accepts what JavaScript writes, such as half of a surrogate pair, and leaves it unchanged.
func Lenient() json.Options {
	return json.JoinOptions(jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true), jsontext.PreserveRawStrings(true), json.Deterministic(true))
}

// Read returns a value as a T. If it is missing or has another type, the result is the zero value.
func Read[T any](v []byte) (t T) {
	if len(v) > 0 && json.Unmarshal(v, &t, Lenient()) != nil {
		return *new(T)
	}
	return t
}

// Members returns the members of a value, and never nil.
func Members(v []byte) Object {
	if o := Read[Object](v); o != nil {
		return o
	}
	return Object{}
}

// JSON writes a value on one line. It is for texts, numbers, and JSON that was read before, which can't fail.
func JSON(v any) jsontext.Value {
	b, _ := json.Marshal(v, Lenient())
	return b
}

// without returns an object without one member. The others keep their order.
func without(object jsontext.Value, name string) jsontext.Value {
	return objectOf(membersBut(object, name))
}

// with returns an object with one member at its end. The others keep their order, in which models write arguments.
func with(object jsontext.Value, name string, value jsontext.Value) jsontext.Value {
	return objectOf(append(membersBut(object, name), slices.Concat(JSON(name), []byte(":"), value)))
}

// membersBut returns the members of an object as they were written, except for one. Any other value has none.
func membersBut(object jsontext.Value, name string) (members [][]byte) {
	d := jsontext.NewDecoder(bytes.NewReader(object), Lenient())
	if start, err := d.ReadToken(); err != nil || start.Kind() != '{' {
		return nil
	}
	for d.PeekKind() == '"' {
		key, err := d.ReadValue()
		if err != nil {
			return nil
		}
		key = key.Clone()
		value, err := d.ReadValue()
		if err != nil {
			return nil
		}
		if Read[string](key) != name {
			members = append(members, slices.Concat(key, []byte(":"), value))
		}
	}
	return members
}

func objectOf(members [][]byte) jsontext.Value {
	return slices.Concat([]byte("{"), bytes.Join(members, []byte(",")), []byte("}"))
}
