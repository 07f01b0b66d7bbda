package rules

import (
	"strconv"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/text/spelling"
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

// NextID suggests an ID for approving the same action again: ticket-42/2 after ticket-42, and then ticket-42/3.
func NextID(id string) string {
	id = spelling.Normalize(id)
	if base, number, ok := strings.Cut(id, "/"); ok && !strings.Contains(number, "/") {
		if n, err := strconv.Atoi(number); err == nil && n > 1 {
			return base + "/" + strconv.Itoa(n+1)
		}
	}
	return id + "/2"
}

// HasExpired reports whether a grant with this expiry can no longer be used, allowing for the store's AdmissionLeeway.
func HasExpired(store driver.Identity, expiry, now time.Time) bool {
	return isPastDeadline(expiry, store.Timings.AdmissionLeeway, now)
}
