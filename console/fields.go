package console

import (
	"encoding/json/jsontext"
	"html/template"
	"maps"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/text/readable"
)

// A field is one leaf value or list of strings in an action's JSON details, prepared for display. Its Name is a path,
// such as items[0].price.
type field struct {
	Name, Value string
	Type        string // label that distinguishes 1 from "1"; empty for a nonempty string
	Table       *table // replaces Value for an array of objects

	List  readable.List // set for a list of strings, whose Value is a command line
	items []field       // the strings of List, for placeholders such as {command[0]}
}

// flattenDetails returns the leaf values of the JSON details in document order. Different details never produce the
// same fields, so an approver can distinguish any two actions.
func flattenDetails(details string) []field {
	return flatten(details, false)
}

// flattenWithTables is like flattenDetails, but turns an array of objects into one field with a Table if possible.
func flattenWithTables(details string) []field {
	return flatten(details, true)
}

func flatten(details string, tables bool) (fields []field) {
	readable.Walk([]byte(details), func(n readable.Node) bool {
		if tables && n.Names == nil && n.ListDepth < maxListDepth {
			if t := buildTable(n.Parts); t != nil {
				fields = append(fields, field{Name: n.Path, Table: t})
				return false
			}
		}
		if f, ok := listField(n); ok {
			fields = append(fields, f)
			return false
		}
		if len(n.Parts) > 0 || n.Path == "" {
			return true
		}
		fields = append(fields, leafField(n))
		return false
	})
	return fields
}

func leafField(n readable.Node) field {
	if text, isString := n.Text(); isString && text != "" {
		return field{Name: n.Path, Value: text}
	}
	return field{Name: n.Path, Value: string(n.Value), Type: describeType(n.Value)}
}

// listField returns a list of strings as one field. It returns false for other values, and for a list with
// right-to-left text, whose order would be ambiguous on one line.
func listField(n readable.Node) (field, bool) {
	list := readable.ParseList(n.Value)
	if list == nil || strings.ContainsFunc(list.String(), isRightToLeft) {
		return field{}, false
	}
	f := field{Name: n.Path, Value: list.String(), Type: list.Label(), List: list}
	for i := range n.Parts {
		f.items = append(f.items, leafField(n.Child(i)))
	}
	return f, true
}

func findField(fields []field, name string) (field, bool) {
	for _, f := range fields {
		if f.Name == name {
			return f, true
		}
		if item, found := findField(f.items, name); found {
			return item, true
		}
	}
	return field{}, false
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
	maxListDepth = 2 // each attempt at a table reads all nested lists again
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
			var f field // not from findField, which would repeat a list's items in other columns
			if at := slices.IndexFunc(object, func(f field) bool { return f.Name == name }); at >= 0 {
				f = object[at]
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

// diffsOf returns the diffs between the old and new texts in a tool call. Other actions have none.
func diffsOf(kind, details string) []readable.Diff {
	if !rules.IsToolKind(kind) {
		return nil
	}
	return readable.Diffs([]byte(details))
}

// maxInlineBytes is the maximum size of a single-line string that is shown next to its name instead of as a block.
const maxInlineBytes = 1000

// Lines returns the escaped lines of a long or multiline string or list, and nil for any other value.
func (f field) Lines() (lines []template.HTML) {
	if f.Type != "" && f.List == nil || len(f.Value) <= maxInlineBytes && !strings.Contains(f.Value, "\n") {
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

// EndsWithNewline reports whether the value ends with a newline.
func (f field) EndsWithNewline() bool { return strings.HasSuffix(f.Value, "\n") }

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
