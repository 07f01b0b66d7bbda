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

// A field is one leaf value of an action's JSON details, prepared for display. Its Name is a path, such as
// items[0].price.
type field struct {
	Name, Value string
	Type        string // label that distinguishes 1 from "1"; empty for a nonempty string
	Table       *table // replaces Value for an array of objects
}

var plainName = regexp.MustCompile(`^[\pL\pN_-]+$`)

// maxPathBytes is the path length at which flattening stops, and the remaining value is shown as JSON. Each path
// includes the names of its ancestors, so deep nesting would otherwise inflate the page.
const maxPathBytes = 100

// flattenDetails returns the leaf values of the JSON details in document order. Different details never produce the
// same fields, so an approver can distinguish any two actions.
func flattenDetails(details string) []field {
	return appendFields(nil, "", jsontext.Value(details), false)
}

// flattenWithTables is like flattenDetails, but turns an array of objects into one field with a Table if possible.
func flattenWithTables(details string) []field {
	return appendFields(nil, "", jsontext.Value(details), true)
}

func appendFields(fields []field, path string, value jsontext.Value, tables bool) []field {
	var names []string
	var parts []jsontext.Value
	if len(path) < maxPathBytes {
		names, parts = splitContainer(value)
	}
	if tables && names == nil {
		if t := buildTable(parts); t != nil {
			return append(fields, field{Name: path, Table: t})
		}
	}
	for i, part := range parts {
		if names == nil {
			fields = appendFields(fields, fmt.Sprintf("%s[%d]", path, i), part, tables)
		} else {
			fields = appendFields(fields, strings.TrimPrefix(path+"."+formatFieldName(names[i]), "."), part, tables)
		}
	}
	if len(parts) > 0 || path == "" {
		return fields
	}
	if s, err := jsontext.AppendUnquote(nil, value); err == nil && len(s) > 0 {
		return append(fields, field{Name: path, Value: string(s)})
	}
	return append(fields, field{Name: path, Value: string(value), Type: describeType(value)})
}

func findField(fields []field, name string) (field, bool) {
	at := slices.IndexFunc(fields, func(f field) bool { return f.Name == name })
	if at < 0 {
		return field{}, false
	}
	return fields[at], true
}

// A table displays an array of objects, with one row per object.
type table struct {
	Columns []field   // Type is set if all of the column's values have the same type
	Rows    [][]field // Value is empty if the object lacks the field
}

// An array that exceeds one of these limits is shown field by field instead of as a table.
const (
	maxColumns   = 6
	maxCellBytes = 200
)

// buildTable returns items as a table. It returns nil unless all items are objects with single-line values within the
// limits, and the columns preserve each object's field order.
func buildTable(items []jsontext.Value) *table {
	var objects [][]field
	var names []string
	for _, item := range items {
		if item.Kind() != '{' {
			return nil
		}
		object := flattenDetails(string(item))
		next := 0
		for _, f := range object {
			at := slices.Index(names, f.Name)
			if at < 0 {
				at = next
				names = slices.Insert(names, at, f.Name)
			}
			if at < next || len(names) > maxColumns || len(f.Value) > maxCellBytes || strings.Contains(f.Value, "\n") {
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
			f, found := findField(object, name)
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

// splitContainer returns the elements of a JSON array, or the names and values of an object. It returns nil for scalars
// and invalid JSON.
func splitContainer(value jsontext.Value) (names []string, parts []jsontext.Value) {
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

// maxInlineBytes is the maximum size of a single-line string that is shown next to its name instead of as a block.
const maxInlineBytes = 1000

// Lines returns the escaped lines of a long or multiline string, and nil for any other value.
func (f field) Lines() (lines []template.HTML) {
	if f.Type != "" || len(f.Value) <= maxInlineBytes && !strings.Contains(f.Value, "\n") {
		return nil
	}
	end := "\n"
	if f.CRLF() {
		end = "\r\n"
	}
	for line := range strings.SplitSeq(strings.TrimSuffix(f.Value, end), end) {
		lines = append(lines, renderLine(line))
	}
	return lines
}

// CRLF reports whether every line ending is CRLF. The page then notes this once instead of highlighting each CR.
func (f field) CRLF() bool {
	ends := strings.Count(f.Value, "\n")
	return ends > 0 && ends == strings.Count(f.Value, "\r\n")
}

// Scrolls reports whether the value needs its own scroll area, so that it doesn't push other fields out of view.
func (f field) Scrolls() bool { return len(f.Value) > 4000 || strings.Count(f.Value, "\n") > 60 }

// Ended reports whether the value ends with a newline.
func (f field) Ended() bool { return strings.HasSuffix(f.Value, "\n") }

// renderLine is like renderText, but keeps leading spaces and shows tabs as arrows. Showing code points for ordinary
// indentation would make suspicious characters hard to spot.
func renderLine(line string) template.HTML {
	rest := strings.TrimLeft(line, " ")
	if rest == "" {
		return renderText(line)
	}
	shown := strings.ReplaceAll(string(renderText(rest)), "<mark>U+0009</mark>", `<span class="tab">`+"\t</span>")
	return template.HTML(line[:len(line)-len(rest)] + shown)
}

// formatFieldName quotes a name that has special characters, so that the key "a.b" can't be mistaken for the path a.b.
func formatFieldName(name string) string {
	if plainName.MatchString(name) {
		return name
	}
	return strconv.Quote(name)
}

func describeType(value jsontext.Value) string {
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
