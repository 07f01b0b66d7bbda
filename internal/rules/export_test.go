package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
)

// TakeOver is [TakeOverOrHold] for a kind that is never held.
func TakeOver(op driver.Operation, lease time.Duration, source string, now time.Time) (driver.Change, error) {
	if !IsDue(op, now) {
		return driver.Change{}, nil
	}
	return replaceOwner(op, lease, source, now), nil
}
