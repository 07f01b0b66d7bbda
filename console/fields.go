package console

import (
	"bytes"
	"fmt"
	"html/template"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// field is one value of the details.
type field struct {
	Name, Value string
	Type        string // empty for text
	Table       *table // in place of Value, for a list of objects
}

var plainName = regexp.MustCompile(`^[\pL\pN_-]+$`)

// deepestPath bounds the names of fields, each of which repeats those of its parents. A deeper value is shown as JSON.
const deepestPath = 100

// fieldsOf returns all values of the details, in their order. Different details never have the same fields.
func fieldsOf(details string) []field { return appendFields(nil, "", jsontext.Value(details), false) }

// fieldsAndTables is like fieldsOf, but a list of objects is one field with a table.
func fieldsAndTables(details string) []field {
	return appendFields(nil, "", jsontext.Value(details), true)
}

func appendFields(fields []field, path string, value jsontext.Value, tables bool) []field {
	var names []string
	var parts []jsontext.Value
	if len(path) < deepestPath {
		names, parts = partsOf(value)
	}
	if tables && names == nil {
		if t := tableOf(parts); t != nil {
			return append(fields, field{Name: path, Table: t})
		}
	}
	for i, part := range parts {
		if names == nil {
			fields = appendFields(fields, fmt.Sprintf("%s[%d]", path, i), part, tables)
		} else {
			fields = appendFields(fields, strings.TrimPrefix(path+"."+memberName(names[i]), "."), part, tables)
		}
	}
	if len(parts) > 0 || path == "" {
		return fields
	}
	if s, err := jsontext.AppendUnquote(nil, value); err == nil && len(s) > 0 {
		return append(fields, field{Name: path, Value: string(s)})
	}
	return append(fields, field{Name: path, Value: string(value), Type: typeOf(value)})
}

func find(fields []field, name string) (field, bool) {
	at := slices.IndexFunc(fields, func(f field) bool { return f.Name == name })
	if at < 0 {
		return field{}, false
	}
	return fields[at], true
}

// table is a list of objects.
type table struct {
	Columns []field   // with the Type that all of a column's values have, if they do
	Rows    [][]field // a field that an object lacks has no Value
}

// The limits of a table. A list that exceeds one is shown field by field.
const (
	mostColumns = 6
	longestCell = 200 // bytes
)

// tableOf returns nil unless the items are objects that fit a table, each with its fields in their order.
func tableOf(items []jsontext.Value) *table {
	var objects [][]field
	var names []string
	for _, item := range items {
		if item.Kind() != '{' {
			return nil
		}
		object := fieldsOf(string(item))
		next := 0
		for _, f := range object {
			at := slices.Index(names, f.Name)
			if at < 0 {
				at = next
				names = slices.Insert(names, at, f.Name)
			}
			if at < next || len(names) > mostColumns || len(f.Value) > longestCell || strings.Contains(f.Value, "\n") {
				return nil
			}
			next = at + 1
		}
		objects = append(objects, object)
	}
	if names == nil {
		return nil
	}
	t := &table{Rows: make([][]field, len(objects))}
	for _, name := range names {
		types := map[string]bool{}
		for i, object := range objects {
			f, found := find(object, name)
			if found {
				types[f.Type] = true
			}
			f.Name = name
			t.Rows[i] = append(t.Rows[i], f)
		}
		column := field{Name: name}
		if len(types) == 1 {
			column.Type = slices.Collect(maps.Keys(types))[0]
		}
		t.Columns = append(t.Columns, column)
	}
	return t
}

// partsOf returns the items of a list, or the names and values of an object. Other values have no parts.
func partsOf(value jsontext.Value) (names []string, parts []jsontext.Value) {
	kind := value.Kind()
	if kind != '{' && kind != '[' {
		return nil, nil
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(value))
	_, err := d.ReadToken()
	for err == nil && d.PeekKind() != '}' && d.PeekKind() != ']' {
		if kind == '{' {
			var name jsontext.Token
			name, err = d.ReadToken()
			if err != nil {
				break
			}
			names = append(names, name.String())
		}
		var part jsontext.Value
		part, err = d.ReadValue()
		parts = append(parts, part.Clone())
	}
	if err != nil {
		return nil, nil
	}
	return names, parts
}

// longestInline is the size of the longest value without a line end that stands beside its name.
const longestInline = 1000

// Lines returns the lines of a string that is long or has line ends. For other values, it returns nil.
func (f field) Lines() (lines []template.HTML) {
	if f.Type != "" || len(f.Value) <= longestInline && !strings.Contains(f.Value, "\n") {
		return nil
	}
	end := "\n"
	if f.CRLF() {
		end = "\r\n"
	}
	for line := range strings.SplitSeq(strings.TrimSuffix(f.Value, end), end) {
		lines = append(lines, lineOfText(line))
	}
	return lines
}

// CRLF reports whether all line ends are those of Windows. The page then says so once, and doesn't mark each.
func (f field) CRLF() bool {
	ends := strings.Count(f.Value, "\n")
	return ends > 0 && ends == strings.Count(f.Value, "\r\n")
}

// Scrolls reports whether the value is so long that it would push the other fields out of sight.
func (f field) Scrolls() bool { return len(f.Value) > 4000 || strings.Count(f.Value, "\n") > 60 }

// Ended reports whether the value has a final line end.
func (f field) Ended() bool { return strings.HasSuffix(f.Value, "\n") }

// lineOfText is text for one line of a file. Indentation is too common there for its code, and would drown the
// characters that matter, so spaces stay and tabs get an arrow.
func lineOfText(line string) template.HTML {
	rest := strings.TrimLeft(line, " ")
	if rest == "" {
		return text(line)
	}
	shown := strings.ReplaceAll(string(text(rest)), "<mark>U+0009</mark>", `<span class="tab">`+"\t</span>")
	return template.HTML(line[:len(line)-len(rest)] + shown)
}

func memberName(name string) string {
	if plainName.MatchString(name) {
		return name
	}
	return strconv.Quote(name)
}

func typeOf(value jsontext.Value) string {
	switch value[0] {
	case '"':
		return "empty text"
	case '{':
		return "object"
	case '[':
		return "list"
	case 't', 'f':
		return "boolean"
	case 'n':
		return "no value"
	}
	return "number"
}
