package idempotency

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"net/http"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// FuzzKey checks that every valid key can be sent in quotes, and that only its plain and quoted forms select it.
func FuzzKey(f *testing.F) {
	for _, text := range []string{"K", `"a, \"b\\"`, `""`, "k, k", `"\x6b"`, "é", `"new "`, strings.Repeat("k", 256)} {
		f.Add(text)
	}
	valid := regexp.MustCompile(`^[!-~]([ -~]{0,253}[!-~])?$`).MatchString
	quote := func(s string) string { return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"` }
	parse := func(s string) (string, error) {
		return (&middleware{header: "Key"}).parseKey(&http.Request{Header: http.Header{"Key": {s}}})
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := parse(quote(text)); (err == nil) != valid(text) || err == nil && got != text {
			t.Fatalf("in quotes: got %q, error %v", got, err)
		}
		got, err := parse(text)
		if valid(text) && !strings.ContainsAny(text, `",`) {
			if err != nil || got != text {
				t.Fatalf("got %q, error %v, want the key unchanged", got, err)
			}
		} else if driver.ClassOf(err) != driver.ErrInvalid && (!valid(got) || quote(got) != text) {
			t.Fatalf("got %q, error %v, want invalid", got, err)
		}
	})
}

// FuzzFingerprint checks that re-encoding a body preserves its fingerprint, and that different content changes it.
func FuzzFingerprint(f *testing.F) {
	f.Add(`{"a":1,"b":"é"}`, ` { "b": "\u00e9", "a": 1.0 }`)
	f.Add(`{"a":1,"a":2}`, `{"a":2,"a":1}`)
	f.Add("\"\xff\"", "\"\xfe\"")
	f.Add(`{} 1`, `{} 2`)
	f.Fuzz(func(t *testing.T, a, b string) {
		sum := func(body requestEdit) string {
			r := &http.Request{Header: http.Header{}}
			body(r)
			sum, err := Canonical(r)
			must.Succeed(t, err)
			return string(sum)
		}
		want := func(equal bool, why string, first, second requestEdit) {
			if (sum(first) == sum(second)) != equal {
				t.Fatalf("%s: want equal fingerprints = %v", why, equal)
			}
		}
		want(a == b, "text", typedBody("text/plain", a), typedBody("text/plain", b))
		if !strings.Contains(a+b, "--") { // content can't contain its boundary
			want(true, "another boundary", upload("x", "a.txt", a), upload("yy", "a.txt", a))
			want(b == "", "bytes move between parts",
				form("x", field("a", a), field("a", b)), form("x", field("a", a+b), field("a", "")))
		}
		asJSON := func(text string) requestEdit { return typedBody("application/json", text) }
		if !jsontext.Value(a).IsValid() || !jsontext.Value(b).IsValid() {
			want(a == b, "invalid JSON", asJSON(a), asJSON(b))
			return
		}
		var respaced bytes.Buffer
		must.Succeed(t, json.Indent(&respaced, []byte(a), "", ""))
		want(true, "white space", asJSON(a), asJSON(respaced.String()))
		want(true, "field order", asJSON(`{"a":`+a+`,"b":`+b+`}`), asJSON(`{"b":`+b+`,"a":`+a+`}`))
		var x, y any
		if json.Unmarshal([]byte(a), &x) == nil && json.Unmarshal([]byte(b), &y) == nil && !reflect.DeepEqual(x, y) {
			want(false, "different JSON", asJSON(a), asJSON(b))
		}
	})
}

// FuzzSortFields checks that sortFields agrees with the library call that older versions use for fingerprints.
func FuzzSortFields(f *testing.F) {
	f.Add(` {"b": [{"z":-0, "":{}}, [], "{"], "\u0061": 1.0, "a ": 9007199254740993, "\n": "\/<\u2028"} `)
	f.Add(`{"\ufb33":1,"\ud83d\ude00":2}`) // UTF-8 and UTF-16 order these names differently
	f.Add(`{"a":1,"a":2}`)
	f.Add(strings.Repeat(`{"b":0,"a":`, 70) + "0" + strings.Repeat("}", 70))
	f.Fuzz(func(t *testing.T, text string) {
		got, want := jsontext.Value(text), jsontext.Value(text)
		valid := want.Canonicalize(jsontext.CanonicalizeRawInts(false), jsontext.CanonicalizeRawFloats(false)) == nil
		if (got.Format() == nil) != valid || valid && !bytes.Equal(sortFields(got), want) {
			t.Fatalf("the result differs from %s", want)
		}
	})
}
