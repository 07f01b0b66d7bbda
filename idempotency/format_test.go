package idempotency

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// The values in this file are the ones that older versions store. If a test fails, change the code, not the value.

// intentOf returns the intent of a request under the default fingerprint.
func intentOf(fingerprint func(...string) [32]byte, method, target string, body []byte) (driver.Intent, error) {
	sum, err := exactFingerprint(httptest.NewRequest(method, "/", bytes.NewReader(body)))
	if err != nil {
		return driver.Intent{}, err
	}
	return intentFromBodyHash(fingerprint, method, target, sum)
}

func TestFormatOfIntent(t *testing.T) {
	fingerprint := func(parts ...string) [32]byte {
		return sha256.Sum256([]byte(strings.Join(parts, "\n")))
	}
	got, err := intentOf(fingerprint, "POST", "/orders/\xff?secret=1", []byte("book"))
	must.Succeed(t, err)
	formattest.WantBytes(t, got.Kind, "http.request")
	formattest.WantBytes(t, got.Details,
		`{"fingerprint":"ef6ee1296ab44b6bbd08f947f70762a21b98101f3b14c85a70dcc920d6e93197","request":"POST /orders/?"}`)
	if !rules.AwaitsClient(driver.Operation{Status: driver.Admitted, Intent: got}) {
		t.Error("recovery doesn't recognize the middleware's intent")
	}

	got, err = intentOf(fingerprint, "PUT", "/"+strings.Repeat("x", 2000), nil)
	must.Succeed(t, err)
	_, shown, _ := strings.Cut(got.Details, ",")
	formattest.WantBytes(t, shown, `"request":"PUT /`+strings.Repeat("x", 995)+`"}`)
}

func TestFormatOfResponse(t *testing.T) {
	r := response{
		status: 201,
		headerChanges: []headerChange{
			{verb: verbSet, name: "Location", values: []string{"/caf\u00e9\t\"\xff"}},
			{verb: verbAdd, name: "Link", values: []string{"a=1", "b=2"}},
			{verb: verbRemove, name: "Server", values: []string{}},
		},
		trailerChanges: []headerChange{{verb: verbSet, name: "Checksum", values: []string{"1"}}},
		body:           []byte("made\n\n\x00"),
	}
	const kept = "HTTP 201\nset\t\"Location\"\t\"/caf\u00e9\\t\\\"\\xff\"\n" +
		"add\t\"Link\"\t\"a=1\"\t\"b=2\"\nremove\t\"Server\"\n\n" +
		"set\t\"Checksum\"\t\"1\"\n\nmade\n\n\x00"
	formattest.WantBytes(t, string(r.encode()), kept)
	formattest.WantBytes(t, string(r.statusLine()), "HTTP 201\n")

	// Go's Unicode tables decide whether a character is escaped, so both spellings must mean the same.
	for _, result := range []string{kept, strings.Replace(kept, "\u00e9", `\u00e9`, 1)} {
		got, whole := decode([]byte(result))
		if !whole || !reflect.DeepEqual(got, r) {
			t.Errorf("%+q is read as %+v", result, got)
		}
	}
}

func TestFormatOfFingerprints(t *testing.T) {
	parsed := func(r *http.Request) {
		must.Succeed(t, r.ParseMultipartForm(1<<20))
		r.Body = http.NoBody
	}
	for want, edits := range map[string][]requestEdit{
		"json 7c195417838f21a6d0ae424b0dd9de3d7e8dc850b9dfecc38fdce0bc24464a8d":  {typedBody("application/json", `{"b": [1.0, "\u00e9"], "a": null}`)},
		"json b432e813fac53c82bceaaa3a161112a06dc1195dbc950f1e0d8e133c359d52b1":  {typedBody("application/json", `{"b": 1.0, "a": 9007199254740993}`)},
		"parts ebc1fe1b65cb188132174be125a45c1cd7766e6fb79d2eb53766f9de48fb61bc": {upload("x", "invoice.txt", "book")},
		"form 6c3a244558f7bb6f034999a3fe8bfcc9d6633cc312b62ddd197dccde05ea132c":  {upload("x", "invoice.txt", "book"), parsed},
	} {
		r := httptest.NewRequest(http.MethodPost, "/", nil)
		for _, e := range edits {
			e(r)
		}
		sum, err := Canonical(r)
		must.Succeed(t, err)
		name, hash := sum[:len(sum)-sha256.Size], sum[len(sum)-sha256.Size:]
		formattest.WantBytes(t, fmt.Sprintf("%s%x", name, hash), want)
	}
}
