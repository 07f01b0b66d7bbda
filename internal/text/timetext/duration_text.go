// Package timetext formats durations for messages, and parses the durations and times that users enter.
package timetext

import (
	"fmt"
	"strings"
	"time"
)

// DurationText returns a duration for a message, without rounding: "90 days" instead of "2160h0m0s", and "1h30m"
// instead of "1h30m0s". Don't store the result. Users can paste it, so [ParseDuration] must accept it.
func DurationText(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day && d%day == 0:
		return fmt.Sprintf("%d days", d/day)
	case d >= 2*day:
		return fmt.Sprintf("%d days and %s", d/day, DurationText(d%day))
	case d != 0 && d%time.Hour == 0:
		return strings.TrimSuffix(d.String(), "0m0s")
	case d != 0 && d%time.Minute == 0:
		return strings.TrimSuffix(d.String(), "0s")
	}
	return d.String()
}
