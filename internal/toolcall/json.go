package toolcall

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"
)

// Object is a JSON object with raw field values, so that fields from later versions of MCP pass through unchanged.
type Object map[string]jsontext.Value

// LenientJSON returns JSON options that accept duplicate names and whatever JavaScript writes, such as an unpaired
// surrogate, and that leave raw strings unchanged.
func LenientJSON() json.Options {
	return json.JoinOptions(
		jsontext.AllowInvalidUTF8(true),
		jsontext.AllowDuplicateNames(true),
		jsontext.PreserveRawStrings(true),
		json.Deterministic(true),
	)
}

// DecodeOrZero decodes v leniently as a T. It returns the zero value if v is empty, is invalid, or has another type.
func DecodeOrZero[T any](v []byte) (t T) {
	if len(v) > 0 && json.Unmarshal(v, &t, LenientJSON()) != nil {
		return *new(T)
	}
	return t
}

// Fields returns the fields of the JSON object v. For any other value, it returns an empty Object, never nil.
func Fields(v []byte) Object {
	if o := DecodeOrZero[Object](v); o != nil {
		return o
	}
	return Object{}
}

// JSON encodes v on one line. It ignores errors, so use it only for values that always encode, such as strings,
// numbers, and previously parsed JSON.
func JSON(v any) jsontext.Value {
	b, _ := json.Marshal(v, LenientJSON())
	return b
}

// withoutField returns object without the named field. The other fields keep their order.
func withoutField(object jsontext.Value, name string) jsontext.Value {
	return objectOf(fieldsExcept(object, name))
}

// withField returns object with the named field set, as its last field. The other fields keep their order, because
// models write arguments in the order of the schema.
func withField(object jsontext.Value, name string, value jsontext.Value) jsontext.Value {
	return objectOf(append(fieldsExcept(object, name), slices.Concat(JSON(name), []byte(":"), value)))
}

// fieldsExcept returns the raw "key":value pairs of object, except the named one. It returns nil for a non-object.
func fieldsExcept(object jsontext.Value, name string) (members [][]byte) {
	d := jsontext.NewDecoder(bytes.NewReader(object), LenientJSON())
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
		if DecodeOrZero[string](key) != name {
			members = append(members, slices.Concat(key, []byte(":"), value))
		}
	}
	return members
}

func objectOf(members [][]byte) jsontext.Value {
	return slices.Concat([]byte("{"), bytes.Join(members, []byte(",")), []byte("}"))
}
