// Package inputtest checks that flags, configuration keys, and parameters of one type accept the same forms.
package inputtest

import (
	"testing"
	"time"
)

// CheckDurations fails the test unless parse accepts each form of a duration, and rejects the ambiguous ones.
func CheckDurations(t *testing.T, name string, parse func(string) (time.Duration, error)) {
	t.Helper()
	for text, want := range map[string]string{
		"900s": "15m0s", "1.5h": "1h30m0s", "5us": "5µs", "5µs": "5µs", "+5s": "5s",
		"7d": "168h0m0s", "1.5d": "36h0m0s", "1d30m": "24h30m0s", "2 days and 1s": "48h0m1s",
		"1 day": "24h0m0s", "1 h 5 min": "1h5m0s", "5 s": "5s", "5 ms": "5ms",
	} {
		if got, err := parse(text); err != nil || got.String() != want {
			t.Errorf("%s: %q is %v, %v; want %s", name, text, got, err, want)
		}
	}
	for _, text := range []string{"900", "1w", "d", "1d5", "1 5m", "1,5h", "1m s", "1 month", "999999d"} {
		if got, err := parse(text); err == nil {
			t.Errorf("%s: %q is %v; want an error", name, text, got)
		}
	}
}
