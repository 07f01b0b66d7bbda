package timetext

import (
	"testing"
	"time"
)

func TestDurationText(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0:                          "0s",
		1500 * time.Millisecond:    "1.5s",
		70 * time.Second:           "1m10s",
		10 * time.Minute:           "10m",
		-10 * time.Minute:          "-10m",
		90 * time.Minute:           "1h30m",
		24 * time.Hour:             "24h",
		48*time.Hour + time.Second: "2 days and 1s",
		2000 * time.Hour:           "83 days and 8h",
		2160 * time.Hour:           "90 days",
	} {
		if got := DurationText(d); got != want {
			t.Errorf("%v is written as %q, want %q", d, got, want)
		}
	}
}
