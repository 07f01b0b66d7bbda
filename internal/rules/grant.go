package rules

import (
	"strconv"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/spelling"
)

// The statuses of a grant without an operation.
const (
	GrantOpen        = "open"
	GrantExpired     = "expired"
	GrantInvalidated = "invalidated"
)

// GrantStatus returns whether a grant without an operation can be used now.
func GrantStatus(store driver.Identity, k driver.Known) string {
	switch {
	case k.Grant.Epoch != k.Epoch.Number:
		return GrantInvalidated
	case HasExpired(store, k.Grant.ExpiresAt, k.Now):
		return GrantExpired
	}
	return GrantOpen
}

// NextID suggests the ID of the next approval of the same action: ticket-42/2 after ticket-42.
func NextID(id string) string {
	id = spelling.Clean(id)
	if base, number, ok := strings.Cut(id, "/"); ok && !strings.Contains(number, "/") {
		if n, err := strconv.Atoi(number); err == nil && n > 1 {
			return base + "/" + strconv.Itoa(n+1)
		}
	}
	return id + "/2"
}

// HasExpired reports whether it is too late to admit a grant with this expiry.
func HasExpired(store driver.Identity, expiry, now time.Time) bool {
	return tooLate(expiry, store.Timings.AdmissionLeeway, now)
}
