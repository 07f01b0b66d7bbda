package providerfile

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
)

// encode returns value as compact JSON, without HTML escaping. Its output is frozen, because another build can retry a
// call, and a provider can reject a retry whose body differs.
//
// It escapes U+2028 and U+2029 in Go strings, but not in raw JSON. encoding/json would escape both.
func encode(value any) json.RawMessage {
	// This can't fail: callers pass only maps, slices, strings, and valid JSON.
	text, _ := jsonv2.Marshal(value, json.DefaultOptionsV1(),
		jsontext.EscapeForHTML(false),
		jsontext.EscapeForJS(false),
		jsonv2.WithMarshalers(jsonv2.MarshalFunc(encodeString)))
	return text
}

func encodeString(s string) ([]byte, error) {
	return jsonv2.Marshal(s, jsontext.EscapeForJS(true), jsontext.AllowInvalidUTF8(true))
}
