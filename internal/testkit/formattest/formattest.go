// Package formattest checks strings whose format is frozen, because older versions store, hash, or parse them.
package formattest

import "testing"

// WantBytes fails the test unless got has exactly the bytes of want. If it fails, change the code, never the
// expectation.
func WantBytes(tb testing.TB, got, want string) {
	tb.Helper()
	if got != want {
		tb.Errorf("got %+q, want %+q", got, want)
	}
}
