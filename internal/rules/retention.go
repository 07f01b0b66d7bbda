package rules

import (
	"context"
	"fmt"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

// MostRetentions is the maximum number of kinds with their own retention period. Each one adds work to every purge.
const MostRetentions = 100

// CheckRetention validates a kind and its retention period for idempotency keys. It returns ErrInvalid unless the
// period is between CallWindow and RetainOperations, or is zero, which selects RetainOperations.
func CheckRetention(kind string, retention time.Duration, t timings.Timings) error {
	if err := CheckKind(kind); err != nil || retention == 0 {
		return err
	}
	if retention < t.CallWindow {
		return driver.Errorf(driver.ErrInvalid,
			"keys can't be kept for only %v, because a call can start for %v; use at least that",
			retention, t.CallWindow)
	}
	if retention > t.RetainOperations {
		return driver.Errorf(driver.ErrInvalid, "keys can't be kept for %v, because RetainOperations is %v; "+
			"raise that first, with pawl migrate --adopt-timings", retention, t.RetainOperations)
	}
	return nil
}

// RetentionEntry returns the audit log entry for a change to a kind's retention period [L1].
func RetentionEntry(ctx context.Context, kind string, from, to time.Duration) driver.AdminEntry {
	name := func(retention time.Duration) string {
		if retention == 0 {
			return "RetainOperations"
		}
		return retention.String()
	}
	return TimingsEntry(ctx, nil, nil,
		fmt.Sprintf("the retention of keys of %s from %s to %s", kind, name(from), name(to)))
}
