package timetext

import (
	"testing"
	"time"
)

func TestParseTimeNeverGuessesTheZone(t *testing.T) {
	want := time.Date(2026, 3, 1, 8, 0, 0, 0, time.UTC)
	for text, valid := range map[string]bool{
		"2026-02-28": true, "2026-03-01T09:00:00+01:00": true,
		"2026-03-01 08:00:00 UTC": true, "2026-03-01 08:00 UTC": true, "1 Mar 2026, 08:00:00 UTC": true,
		"2026-03-01 08:00:00": false, "2026-03-01 08:00:00 CST": false, "1969-03-01 08:00 UTC": false,
	} {
		if got, ok := ParseTime(text, time.FixedZone("", -8*3600), 1); ok != valid || ok && !got.Equal(want) {
			t.Errorf("%s: got %v, %v", text, got, ok)
		}
	}
}
