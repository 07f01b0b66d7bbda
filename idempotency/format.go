package idempotency

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// The formats in this file are frozen. Released instances on the same store compare the intent, and replay the result.

// intent says which request used a key. If its JSON changes, requests from before an upgrade get 422 after it.
type intent struct {
	Fingerprint string `json:"fingerprint"`
	Request     string `json:"request"` // for operators; without the query, which can have secrets
}

func (intent) Kind() string { return "http.request" }

// maxShown is how many bytes of the method and path an intent shows.
const maxShown = 1000

// intentOfSum returns the intent of a request. fingerprint is the store's keyed hash. By default, bodySum is the body's SHA-256.
func intentOfSum(fingerprint func(...string) [32]byte, method, target string, bodySum []byte) (driver.Intent, error) {
	sum := fingerprint(method, target, string(bodySum))
	shown, _, _ := strings.Cut(method+" "+target, "?")
	return rules.Encode(intent{
		Fingerprint: hex.EncodeToString(sum[:]),
		Request:     strings.ToValidUTF8(shown[:min(len(shown), maxShown)], "?"),
	})
}

// The verbs of changes.
const (
	set    = "set"
	add    = "add"
	remove = "remove"
)

// statusLine is the whole result if a response isn't kept.
func (r *response) statusLine() []byte { return fmt.Appendf(nil, "HTTP %d\n", r.status) }

// encode returns the result of the operation: the status line, the head and the tail with an empty line after each, and the body.
// Unlike JSON or HTTP's own form, it keeps each byte of the header. Later versions must be able to read it.
//
// Go's Unicode tables decide which characters %q escapes. decode reads both spellings, so never hash or compare the result.
func (r *response) encode() []byte {
	b := r.statusLine()
	for _, part := range [][]change{r.head, r.tail} {
		for _, c := range part {
			b = fmt.Appendf(b, "%s\t%q", c.verb, c.name)
			for _, value := range c.values {
				b = fmt.Appendf(b, "\t%q", value)
			}
			b = append(b, '\n')
		}
		b = append(b, '\n')
	}
	return append(b, r.body...)
}

// decode reads a result, and reports whether it is a whole response. A result can also be erased, or be an operator's text.
func decode(result []byte) (r response, whole bool) {
	line, rest, _ := bytes.Cut(result, []byte("\n"))
	number, ok := strings.CutPrefix(string(line), "HTTP ")
	if r.status, _ = strconv.Atoi(number); !ok || r.status < 200 || r.status > 999 {
		return response{}, false
	}
	if r.head, rest, whole = decodeChanges(rest); whole {
		r.tail, r.body, whole = decodeChanges(rest)
	}
	return r, whole
}

func decodeChanges(b []byte) (all []change, rest []byte, ok bool) {
	for {
		var line []byte
		if line, b, ok = bytes.Cut(b, []byte("\n")); !ok || len(line) == 0 {
			return all, b, ok
		}
		verb, quoted, _ := strings.Cut(string(line), "\t")
		words := strings.Split(quoted, "\t")
		for i := range words {
			var err error
			if words[i], err = strconv.Unquote(words[i]); err != nil {
				return nil, nil, false
			}
		}
		all = append(all, change{verb, words[0], words[1:]})
	}
}
