package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
)

// The statuses of an unused grant.
const (
	GrantOpen        = "open"
	GrantExpired     = "expired"
	GrantInvalidated = "invalidated"
)

// GrantStatus returns the status of known.Grant, which must exist and must not have an operation.
func GrantStatus(store driver.Identity, known driver.Known) string {
	switch {
	case known.Grant.Epoch != known.Epoch.Number:
		return GrantInvalidated
	case HasExpired(store, known.Grant.ExpiresAt, known.Now):
		return GrantExpired
	}
	return GrantOpen
}

// HasExpired reports whether a grant with this expiry can no longer be used, allowing for the store's AdmissionLeeway.
func HasExpired(store driver.Identity, expiry, now time.Time) bool {
	return isPastDeadline(expiry, store.Timings.AdmissionLeeway, now)
}
