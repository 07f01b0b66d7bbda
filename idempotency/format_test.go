package idempotency

import (
	"crypto/sha256"
	"reflect"
	"strings"
	"testing"
)

// The values in this file are those of the released versions. If a test fails, change the code, not the value.

func frozen(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("got %+q, want %+q", got, want)
	}
}

func TestFormatOfIntent(t *testing.T) {
	fingerprint := func(parts ...string) [32]byte {
		return sha256.Sum256([]byte(strings.Join(parts, "\n")))
	}
	got, err := intentOf(fingerprint, "POST", "/orders/\xff?secret=1", []byte("book"))
	must(t, err)
	frozen(t, got.Kind, "http.request")
	frozen(t, got.Details, `{"fingerprint":"ef6ee1296ab44b6bbd08f947f70762a21b98101f3b14c85a70dcc920d6e93197","request":"POST /orders/?"}`)

	got, err = intentOf(fingerprint, "PUT", "/"+strings.Repeat("x", 2000), nil)
	must(t, err)
	_, shown, _ := strings.Cut(got.Details, ",")
	frozen(t, shown, `"request":"PUT /`+strings.Repeat("x", 995)+`"}`)
}

func TestFormatOfResponse(t *testing.T) {
	r := response{
		status: 201,
		head: []change{
			{verb: set, name: "Location", values: []string{"/caf\u00e9\t\"\xff"}},
			{verb: add, name: "Set-Cookie", values: []string{"a=1", "b=2"}},
			{verb: remove, name: "Server", values: []string{}},
		},
		tail: []change{{verb: set, name: "Checksum", values: []string{"1"}}},
		body: []byte("made\n\n\x00"),
	}
	const kept = "HTTP 201\nset\t\"Location\"\t\"/caf\u00e9\\t\\\"\\xff\"\n" +
		"add\t\"Set-Cookie\"\t\"a=1\"\t\"b=2\"\nremove\t\"Server\"\n\n" +
		"set\t\"Checksum\"\t\"1\"\n\nmade\n\n\x00"
	frozen(t, string(r.encode()), kept)
	frozen(t, string(r.statusLine()), "HTTP 201\n")

	// Go's Unicode tables decide whether a character is escaped, so both spellings must mean the same.
	for _, result := range []string{kept, strings.Replace(kept, "\u00e9", `\u00e9`, 1)} {
		got, whole := decode([]byte(result))
		if !whole || !reflect.DeepEqual(got, r) {
			t.Errorf("%+q is read as %+v", result, got)
		}
	}
}
