package fieldpath

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// valuesAt is the oracle for Find. It returns every value that path can refer to, because field names can contain dots.
// Each step of path ends with a dot.
func valuesAt(raw json.RawMessage, path string) (values []string) {
	if path == "" {
		return []string{string(raw)}
	}
	var fields map[string]json.RawMessage
	var items []json.RawMessage
	_, _ = json.Unmarshal(raw, &fields), json.Unmarshal(raw, &items) // other types have no children
	for name, value := range fields {
		if rest, ok := strings.CutPrefix(path, name+"."); ok {
			values = append(values, valuesAt(value, rest)...)
		}
	}
	step, rest, _ := strings.Cut(path, ".")
	for i, item := range items {
		if n, err := strconv.Atoi(step); err == nil && n == i {
			return valuesAt(item, rest)
		}
	}
	return values
}

// FuzzFind checks that Find returns a value that is at the path, and returns nil only if there is none.
func FuzzFind(f *testing.F) {
	f.Add([]byte(`{"a": {"@odata.id": 7}}`), "a.@odata.id")
	f.Add([]byte(`{"refund":{"cents":1},"refund.cents":9000}`), "refund.cents")
	f.Add([]byte(`{"a":[2.50,"1",true,null,{},[]]}`), "a.3")
	f.Fuzz(func(t *testing.T, raw []byte, path string) {
		got, want := Find(raw, path), valuesAt(raw, path+".")
		if (got != nil || want != nil) && !slices.Contains(want, string(got)) {
			t.Fatalf("got %q, want one of %q", got, want)
		}
	})
}
