package wait

import (
	"testing"
	"time"
)

func TestCase_CF14_SuspendedTimeCounts(t *testing.T) { // [O5]
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	start := Stopwatch{monotonic: now, wall: now}
	for name, c := range map[string]struct {
		end  Stopwatch
		want time.Duration
	}{
		"the machine was suspended": {Stopwatch{now.Add(time.Second), now.Add(time.Hour)}, time.Hour},
		"the clock was set back":    {Stopwatch{now.Add(time.Second), now.Add(-time.Hour)}, time.Second},
	} {
		if got := start.elapsedUntil(c.end); got != c.want {
			t.Errorf("%s: %v have passed, want %v", name, got, c.want)
		}
	}
}
