package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/timetext"
	"github.com/pawl-go/pawl/timings"
)

// MaxKeyRetentions is the maximum number of kinds with their own retention period. Each one adds work to every purge.
const MaxKeyRetentions = 100

// CheckRetention validates a kind and its retention period for idempotency keys. It returns ErrInvalid unless the
// period is between CallWindow and RetainOperations, or is zero, which selects RetainOperations.
func CheckRetention(kind string, retention time.Duration, t timings.Timings) error {
	if err := CheckKind(kind); err != nil || retention == 0 {
		return err
	}
	if retention < t.CallWindow {
		return driver.Errorf(driver.ErrInvalid,
			"keys can't be kept for only %v, because a call can start for %v; use at least that",
			timetext.DurationText(retention), timetext.DurationText(t.CallWindow))
	}
	if retention > t.RetainOperations {
		return driver.Errorf(driver.ErrInvalid, "keys can't be kept for %v, because RetainOperations is %v; "+
			"raise that first, with pawl migrate --adopt-timings",
			timetext.DurationText(retention), timetext.DurationText(t.RetainOperations))
	}
	return nil
}
