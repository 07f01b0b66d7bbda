package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

// StalledAfter returns how long recovery must be overdue for an open operation to count as stalled. By then, any
// running process with a handler for its kind should have taken it over [E6].
func StalledAfter(t timings.Timings) time.Duration { return 10 * t.RecoveryInterval }

// IsStalled reports whether an operation is open, and no process has taken it over for [StalledAfter].
func IsStalled(status driver.Status, recoverAt, now time.Time, t timings.Timings) bool {
	return status.Open() && now.Sub(recoverAt) >= StalledAfter(t)
}
