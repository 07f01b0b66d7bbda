package canonical

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// ExplainField is like [Error.Explain] for an error from [Decode], but also names the field, and says what to send
// instead. The message has the sender's field names, so don't log it.
func (e *Error) ExplainField(raw []byte) string {
	field := cmp.Or(e.Pointer, "the outermost object")
	switch expected := describeType(e.target); {
	case expected == "" && e.Pointer == "":
		return e.Explain(raw)
	case expected == "":
		return e.Explain(raw) + ", in " + field
	case e.Reason == ReasonUnknownField:
		return fmt.Sprintf("the field %s is unknown; send %s", field, expected)
	default:
		return fmt.Sprintf("%s must be %s", field, expected)
	}
}

// describeType returns the JSON that t accepts, or "" if it can't tell.
func describeType(t reflect.Type) string {
	switch {
	case t == nil:
		return ""
	case t == reflect.TypeFor[time.Time]():
		return `a time such as "2027-01-31T12:00:00Z"`
	case reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return "a string in this field's documented format"
	case t == reflect.TypeFor[[]byte]():
		return "a string in Base64"
	case reflect.Zero(t).CanInt(), reflect.Zero(t).CanUint():
		return "an integer within this field's range"
	case t.Kind() == reflect.Pointer:
		return describeType(t.Elem())
	case t.Kind() == reflect.Struct:
		return "an object with only these fields: " + strings.Join(fieldNames(t), ", ")
	}
	return map[reflect.Kind]string{
		reflect.Bool:    "true or false",
		reflect.Float64: "a number",
		reflect.String:  "a string",
		reflect.Slice:   "an array",
		reflect.Map:     "an object",
	}[t.Kind()]
}

// fieldNames returns the JSON names of a struct's tagged fields, including those of embedded structs.
func fieldNames(t reflect.Type) (names []string) {
	for _, field := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name != "" && name != "-" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
