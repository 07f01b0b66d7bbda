package intentjson

import (
	"bytes"
	"cmp"
	"context"
	"encoding"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"

	jsonv2 "github.com/go-json-experiment/json"
)

// This file finds the fields of a Go intent that JSON omits without an error. Nobody approves such a value, two intents
// that differ only in it are equal, and the handler receives a zero [A5].
//
// Some omissions are certainly lost data, such as a struct that encodes as {}, and make the intent invalid. Others can
// be a cache or a setting, and only cause a warning. A field that can't hold data, such as a client or a lock, is
// harmless, and so is one that is tagged json:"-".

const omittedFieldAdvice = `export it under a name of its own, give its type MarshalJSON and UnmarshalJSON methods, ` +
	`or tag it json:"-" if it isn't part of the action`

// OmittedFieldWarnings logs the omitted fields that may hold data, once for each struct type. The zero value is ready
// to use, and is safe for concurrent use.
type OmittedFieldWarnings struct{ logged sync.Map }

// Log inspects an intent, which may be nil. It logs only the names of types and fields.
func (w *OmittedFieldWarnings) Log(ctx context.Context, logger *slog.Logger, intent any) {
	search := omissionSearch{onlyWarns: true, onPossibleLoss: func(t reflect.Type, fields []string) {
		if _, logged := w.logged.LoadOrStore(t, true); !logged {
			logger.WarnContext(ctx, "pawl: JSON omits a field of an intent, so it isn't approved or compared, "+
				"and the handler doesn't receive it; "+omittedFieldAdvice, "type", t.String(), "fields", fields)
		}
	}}
	_ = search.inspect(reflect.ValueOf(intent), 0) // Encode returns this error
}

// checkOmittedFields returns an error if encoding the intent, which has the given kind, certainly loses data.
func checkOmittedFields(intent any, kind string) error {
	search := omissionSearch{kind: kind, onPossibleLoss: func(reflect.Type, []string) {}}
	return search.inspect(reflect.ValueOf(intent), 0)
}

// An omissionSearch walks the values that JSON encodes.
type omissionSearch struct {
	kind           string
	onlyWarns      bool                                  // continue after an unexported field that Encode may reject
	onPossibleLoss func(t reflect.Type, fields []string) // receives the omitted fields that may hold data
}

// maxInspectionDepth ends the whole search in a cyclic value. Valid details are far less deeply nested.
const maxInspectionDepth = 512

func (s omissionSearch) inspect(v reflect.Value, depth int) error {
	if depth > maxInspectionDepth {
		return errors.New("the value is nested too deeply")
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return s.inspect(v.Elem(), depth+1)
	case reflect.Struct:
		if marshalsItself(v) {
			s.inspectMarshalerFields(v)
			return s.checkPromotedMarshaler(v)
		}
		if v.Type() == reflect.TypeFor[sync.Map]() {
			s.onPossibleLoss(v.Type(), []string{"its entries"})
		}
		return s.inspectStruct(v, depth)
	case reflect.Slice, reflect.Array, reflect.Map:
		if v.Type().Elem().Kind() == reflect.Uint8 || marshalsItself(v) {
			return nil
		}
		for _, item := range v.Seq2() {
			if err := s.inspect(item, depth+1); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s omissionSearch) inspectStruct(v reflect.Value, depth int) error {
	fields := listJSONFields(v.Type(), nil, nil)
	// Such a struct encodes as {}. The exception is an intent that is its own handler, whose fields can be settings.
	hasOnlyHiddenData := !slices.ContainsFunc(fields, func(f jsonField) bool { return f.class != fieldHidden }) &&
		!isHandler(v.Type())
	var maybeLost []string
	for _, f := range fields {
		value, err := v.FieldByIndexErr(f.index)
		if err != nil { // an embedded pointer is nil
			continue
		}
		switch class := f.resolveClass(fields); {
		case class == fieldEncoded:
			if err := s.inspect(value, depth+1); err != nil {
				return fmt.Errorf("in %s, %w", f.goName, err)
			}
		case class == fieldLost || hasOnlyHiddenData:
			valueIsPartOfKind := value.Kind() == reflect.String && slices.Contains(kindParts(s.kind), value.String())
			if !value.IsZero() && !valueIsPartOfKind && !s.onlyWarns {
				return fmt.Errorf("JSON omits the field %s of %v; %s", f.goName, v.Type(), omittedFieldAdvice)
			}
		case class != fieldHarmless: // don't read the value, which another goroutine may be changing
			maybeLost = append(maybeLost, f.goName)
		}
	}
	if maybeLost != nil {
		s.onPossibleLoss(v.Type(), maybeLost)
	}
	return nil
}

// kindParts returns a kind and its segments. The kind is stored, so a field that only supplies it isn't lost.
func kindParts(kind string) []string { return append(strings.Split(kind, "."), kind) }

// A fieldClass is what becomes of a struct's field in JSON.
type fieldClass int

const (
	fieldEncoded   fieldClass = iota
	fieldLost                 // omitted, although its author evidently meant it to be encoded
	fieldHidden               // omitted, and holds data, which is lost unless it is a cache or a setting
	fieldMaybeLost            // omitted, and may hold data
	fieldHarmless             // omitted, and can't hold data
)

// A jsonField is a field of a struct, or of a struct that it embeds.
type jsonField struct {
	goName   string
	index    []int
	class    fieldClass // unless another field has the same jsonName
	jsonName string     // empty if the field is unexported
	tagged   bool       // whether jsonName is from a tag
}

// resolveClass applies JSON's rules for fields with the same name: the least deeply embedded one wins, and then the
// tagged one. Hiding an embedded field can be intentional, but if no field wins, JSON omits them all.
func (f jsonField) resolveClass(all []jsonField) fieldClass {
	class := f.class
	for _, other := range all {
		if f.jsonName == "" || other.jsonName != f.jsonName || slices.Equal(other.index, f.index) {
			continue
		}
		sameDepth := len(other.index) == len(f.index)
		if len(other.index) < len(f.index) || sameDepth && other.tagged && !f.tagged {
			return fieldMaybeLost
		}
		if sameDepth && other.tagged == f.tagged {
			class = fieldLost
		}
	}
	return class
}

// listJSONFields returns the fields of t that aren't tagged json:"-". index leads to t from the outermost struct,
// and parents are the structs that embed it.
func listJSONFields(t reflect.Type, index []int, parents []reflect.Type) (fields []jsonField) {
	if slices.Contains(parents, t) || isLock(t) {
		return nil
	}
	for f := range t.Fields() {
		tag := f.Tag.Get("json")
		name, _, _ := strings.Cut(tag, ",")
		field := jsonField{goName: f.Name, index: slices.Concat(index, f.Index)}
		target := f.Type
		if target.Kind() == reflect.Pointer {
			target = target.Elem()
		}
		embedsStruct := f.Anonymous && target.Kind() == reflect.Struct
		switch {
		case tag == "-" || f.Name == "_":
			continue
		case embedsStruct && name == "" && !isLock(target):
			fields = append(fields, listJSONFields(target, field.index, append(parents, t))...)
			continue
		case embedsStruct && name == "":
			field.class = fieldHarmless
		case f.IsExported() || embedsStruct:
			field.jsonName, field.tagged = cmp.Or(name, f.Name), name != ""
		case tag != "":
			field.class = fieldLost
		case isData(f.Type, nil):
			field.class = fieldHidden
		case mayHoldData(f.Type):
			field.class = fieldMaybeLost
		default:
			field.class = fieldHarmless
		}
		fields = append(fields, field)
	}
	return fields
}

// isData reports whether a value of type t can consist only of numbers, strings, and collections of them. A client, a
// logger, or a lock can't. parents are the types that contain t.
func isData(t reflect.Type, parents []reflect.Type) bool {
	if slices.Contains(parents, t) {
		return true
	}
	switch t.Kind() {
	case reflect.Func, reflect.Chan, reflect.UnsafePointer:
		return false
	case reflect.Interface:
		return t.NumMethod() == 0
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return isData(t.Elem(), append(parents, t))
	case reflect.Struct:
		for f := range t.Fields() {
			if !isData(f.Type, append(parents, t)) {
				return false
			}
		}
		return !isLock(t)
	}
	return true
}

// mayHoldData reports whether a type that isn't only data can still hold some. An interface can hold an amount as well
// as a client. A pointer to such a type is usually a client or a logger.
func mayHoldData(t reflect.Type) bool {
	kinds := []reflect.Kind{reflect.Interface, reflect.Struct, reflect.Slice, reflect.Array, reflect.Map}
	return slices.Contains(kinds, t.Kind()) && !isLock(t)
}

func isLock(t reflect.Type) bool { return t.PkgPath() == "sync" }

func isHandler(t reflect.Type) bool {
	_, ok := reflect.PointerTo(t).MethodByName("Perform")
	return ok
}

// marshalsItself reports whether JSON calls a method of v. It calls a pointer's method only if v is addressable.
func marshalsItself(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() && t.Kind() != reflect.Pointer {
		t = reflect.PointerTo(t)
	}
	return t.Implements(reflect.TypeFor[jsonv2.Marshaler]()) ||
		t.Implements(reflect.TypeFor[jsonv2.MarshalerTo]()) ||
		t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) ||
		t.Implements(reflect.TypeFor[encoding.TextAppender]())
}

// inspectMarshalerFields reports the exported fields that the method of v appears to encode as {}. Many such methods
// only adjust the default encoding, and so lose the same data.
func (s omissionSearch) inspectMarshalerFields(v reflect.Value) {
	if !s.onlyWarns {
		return
	}
	for f, value := range v.Fields() {
		if !f.IsExported() || f.Tag.Get("json") == "-" || !value.CanInterface() {
			continue
		}
		if checkOmittedFields(value.Interface(), "") != nil && bytes.Contains(encodeValue(v), []byte("{}")) {
			s.onPossibleLoss(v.Type(), []string{f.Name})
		}
	}
}

// checkPromotedMarshaler returns an error if the struct v has inherited its method from an embedded field, such as a
// time.Time. JSON then encodes only that field, and omits the others.
func (s omissionSearch) checkPromotedMarshaler(v reflect.Value) error {
	for embedded, embeddedValue := range v.Fields() {
		if !embedded.Anonymous || !marshalsItself(embeddedValue) {
			continue
		}
		var others []string
		for other, value := range v.Fields() {
			if other.IsExported() && other.Tag.Get("json") != "-" && other.Name != embedded.Name && !value.IsZero() {
				others = append(others, other.Name)
			}
		}
		unexported := listUnexportedData(v.Type(), embedded)
		switch inner := reflect.Indirect(embeddedValue); {
		case !embeddedValue.CanInterface(): // reflection can't call its method, to see whether v overrides it
			if maybeLost := slices.Concat(others, unexported); maybeLost != nil {
				s.onPossibleLoss(v.Type(), maybeLost)
			}
		case !haveSameJSON(v, embeddedValue):
		case others != nil:
			return fmt.Errorf("JSON omits the field %s of %v, because it calls the method of the embedded %s; "+
				"give that field a name instead of embedding it", others[0], v.Type(), embedded.Name)
		default:
			if unexported != nil {
				s.onPossibleLoss(v.Type(), unexported)
			}
			if inner.Kind() == reflect.Struct { // it can have inherited the method too
				return s.checkPromotedMarshaler(inner)
			}
		}
	}
	return nil
}

// listUnexportedData returns the names of the unexported fields of t that may hold data, other than except.
func listUnexportedData(t reflect.Type, except reflect.StructField) (names []string) {
	for _, f := range listJSONFields(t, nil, nil) {
		if outer := t.Field(f.index[0]); !outer.IsExported() && outer.Name != except.Name && f.class != fieldHarmless {
			names = append(names, outer.Name)
		}
	}
	return slices.Compact(names)
}

func haveSameJSON(a, b reflect.Value) bool {
	first := encodeValue(a)
	return first != nil && bytes.Equal(first, encodeValue(b))
}

func encodeValue(v reflect.Value) []byte {
	if v.CanAddr() {
		v = v.Addr()
	}
	if !v.CanInterface() {
		return nil
	}
	text, _ := jsonv2.Marshal(v.Interface(), IntentOptions()) // Encode returns any error
	return text
}
