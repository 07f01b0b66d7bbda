package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

// A TimingsChange is a change to the stored timings, which all instances share.
type TimingsChange struct {
	From, To timings.Agreed
	// SteadyClock is true if the store's clock can never step back to before a purge, regardless of ClockStepBound.
	SteadyClock bool
}

// Epoch returns the epoch that the store must write atomically with the new timings, and whether it differs from the
// current one. The store rejects external issuers' grants that were issued before the epoch's start (Since).
//
// This prevents a replay. Once an operation is purged, only the expiry of its grant stops a second use, and a larger
// AdmissionLeeway or ClockStepBound could make that grant usable again. The store has no record of purged operations or
// of earlier timings. It knows only that all their grants have expired under the current timings, so the new epoch
// excludes every grant that is old enough to be one of them.
//
// The store's own grants aren't affected, because they are deleted with their operations.
func (a TimingsChange) Epoch(current driver.Epoch, now time.Time) (next driver.Epoch, moved bool) {
	leeway := a.From["AdmissionLeeway"]
	extension := a.To["AdmissionLeeway"] - leeway
	if !a.SteadyClock {
		extension += max(0, a.To["ClockStepBound"]-a.From["ClockStepBound"])
	}
	since := now.Add(-leeway).Truncate(time.Microsecond)
	if extension <= 0 || !since.After(current.Since) {
		return current, false
	}
	return driver.Epoch{Number: current.Number, Since: since}, true // [P5]
}
