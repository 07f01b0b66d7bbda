// Package fieldpath looks up values in a provider's JSON by field path. Start with [Find].
//
// A path is a list of field names separated by dots, such as data.refund.id. In an array, a number selects an element,
// starting at 0. A field name can itself contain dots, as in @odata.id.
package fieldpath

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
)

// Find returns the JSON value at path, or nil if there is none.
func Find(raw json.RawMessage, path string) json.RawMessage {
	return findPath(raw, strings.Split(path, "."))
}

func findPath(raw json.RawMessage, names []string) json.RawMessage {
	if len(names) == 0 {
		return raw
	}
	var object map[string]json.RawMessage
	if json.Unmarshal(raw, &object) == nil {
		// A dot may be part of a field name, so try each prefix of the path as the name, shortest first.
		for n := 1; n <= len(names); n++ {
			if found := findPath(object[strings.Join(names[:n], ".")], names[n:]); found != nil {
				return found
			}
		}
		return nil
	}
	var list []json.RawMessage
	i, err := strconv.Atoi(names[0])
	if err != nil || json.Unmarshal(raw, &list) != nil || i < 0 || i >= len(list) {
		return nil
	}
	return findPath(list[i], names[1:])
}

// Text returns the unquoted content of a JSON string, "" for null, and the JSON text of any other value.
func Text(raw json.RawMessage) string {
	var s string
	if json.Unmarshal(raw, &s) == nil {
		return s
	}
	return string(raw)
}

// StripBOM returns body without the byte order mark that some servers put before JSON.
func StripBOM(body []byte) []byte { return bytes.TrimPrefix(body, []byte("\ufeff")) }
