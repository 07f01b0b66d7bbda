// Package formattest checks strings whose format is frozen, because Pawl stores, hashes, or parses them.
//
// The name of such a test starts with TestFormat, so that make newest-go also runs it with the newest compiler.
package formattest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// Text has the characters that JSON encoders treat differently. The last one is newer than Go 1.26's Unicode tables.
const Text = "<&>\"\\/\b\f\n\x1f\x7fé\u2028\ufffd\U0001fae9"

// The JSON strings for [Text].
const (
	// EscapedText is the form of encoding/json.
	EscapedText = `"\u003c\u0026\u003e\"\\/\b\f\n\u001f` + "\x7fé\\u2028\ufffd\U0001fae9\""
	// CanonicalText is the form of RFC 8785.
	CanonicalText = `"<&>\"\\/\b\f\n\u001f` + "\x7fé\u2028\ufffd\U0001fae9\""
)

// WantBytes fails the test unless got has exactly the bytes of want. If it fails, change the code, never the
// expectation.
func WantBytes(tb testing.TB, got, want string) {
	tb.Helper()
	if got != want {
		tb.Errorf("got %+q, want %+q", got, want)
	}
}

// WantGolden is like [WantBytes] for the file testdata/NAME.golden, which has the output of a release.
func WantGolden(tb testing.TB, name, got string) {
	tb.Helper()
	want, err := os.ReadFile(filepath.Join("testdata", name+".golden"))
	if err != nil {
		tb.Fatal(err)
	}
	WantBytes(tb, got, string(want))
}

// Time returns a fixed time with a fraction of a second.
func Time() time.Time { return time.Date(2026, 3, 31, 18, 0, 0, 123_456_000, time.UTC) }

// Request returns an approval request with each type of field, both set and unset.
func Request() *driver.Request {
	return &driver.Request{
		ID:         driver.OperationID{15: 1},
		Use:        driver.Use{Issuer: "realm", Name: "ticket-42"},
		For:        driver.Caller{Principal: "alice", Scopes: []string{"support"}},
		Intent:     driver.Intent{Kind: "refund", Details: `{"note":` + CanonicalText + `}`},
		Why:        Text,
		After:      "ticket-41",
		CanceledAt: Time(),
		AskedAt:    Time(),
		Epoch:      1,
		Log: []driver.RequestEntry{
			{At: Time(), Type: "asked"},
			{At: Time(), Type: "yes", By: "bob", People: 2, Own: true, Tenant: new("")},
		},
	}
}
