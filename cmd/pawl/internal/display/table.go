package display

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/pawl-go/pawl/internal/text/timetext"
)

// A Table is a list of rows. A nil row prints an empty line and resets the column alignment.
type Table [][]any

// String formats and escapes every cell, and aligns the columns.
func (t Table) String() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, row := range t {
		cells := make([]string, len(row))
		for i, value := range row {
			cells[i] = formatCell(value)
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	_ = w.Flush() // writing to a Builder doesn't fail
	return b.String()
}

// withNextPage adds the flag that shows the next page, if there is one.
func (t Table) withNextPage(cursor string) Table {
	if cursor == "" {
		return t
	}
	return append(t, nil, []any{"next page: --cursor " + cursor})
}

// Fields returns a row for each field of a struct, with the field's JSON name and its value. It leaves out the zero
// values of fields whose JSON tag has an option, such as omitempty.
func Fields(v any) Table {
	var rows Table
	for _, field := range reflect.VisibleFields(reflect.TypeOf(v)) {
		name, option, _ := strings.Cut(field.Tag.Get("json"), ",")
		value := reflect.ValueOf(v).FieldByIndex(field.Index)
		if !field.Anonymous && (option == "" || !value.IsZero()) {
			rows = append(rows, []any{strings.ReplaceAll(name, "_", " "), value.Interface()})
		}
	}
	return rows
}

// formatCell returns a value as one escaped line.
func formatCell(value any) string {
	switch v := value.(type) {
	case Token:
		return string(v)
	case time.Time:
		value = v.UTC().Format("2006-01-02 15:04:05.000 UTC")
	case time.Duration:
		value = timetext.DurationText(v.Round(time.Second))
	case json.RawMessage:
		value = string(v)
	case []byte:
		value = base64.StdEncoding.EncodeToString(v)
	case []string:
		value = strings.Join(v, "; ")
	case map[string]string:
		var pairs []string
		for _, key := range slices.Sorted(maps.Keys(v)) {
			pairs = append(pairs, key+" is "+v[key])
		}
		value = strings.Join(pairs, "; ")
	case bool:
		value = map[bool]string{true: "yes", false: "no"}[v]
	}
	return escape(fmt.Sprint(value))
}
