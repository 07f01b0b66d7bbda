// Package place finds values in the JSON of providers. A place is the names of fields, such as data.refund.id. In a list, a
// number selects an item. A name can have dots itself, as @odata.id has.
package place

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
)

// Find returns the JSON at a place, or nil.
func Find(raw json.RawMessage, place string) json.RawMessage {
	return find(raw, strings.Split(place, "."))
}

func find(raw json.RawMessage, names []string) json.RawMessage {
	if len(names) == 0 {
		return raw
	}
	var object map[string]json.RawMessage
	if json.Unmarshal(raw, &object) == nil {
		for n := 1; n <= len(names); n++ {
			if found := find(object[strings.Join(names[:n], ".")], names[n:]); found != nil {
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
	return find(list[i], names[1:])
}

// Text returns JSON as text. Of a string, it is the content.
func Text(raw json.RawMessage) string {
	var s string
	if json.Unmarshal(raw, &s) == nil {
		return s
	}
	return string(raw)
}

// Unmarked returns a body without the byte order mark that some servers put before JSON.
func Unmarked(body []byte) []byte { return bytes.TrimPrefix(body, []byte("\ufeff")) }
