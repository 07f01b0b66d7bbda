package rules

import (
	"context"
	"log/slog"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

// Adoption is a change of the timings that all instances agree on.
type Adoption struct {
	From, To timings.Agreed
	// SteadyClock says that the store's clock never goes back behind a purge, whatever ClockStepBound is.
	SteadyClock bool
}

// Epoch returns the epoch that the store must write together with the timings, and whether it differs from the present one.
//
// A deleted operation leaves no trace, and neither do earlier timings. The store knows only that each grant whose operation
// it has deleted is too late by now, under the present timings. If the change would admit such a grant, the epoch refuses
// each grant that was issued early enough to be one. That concerns only other issuers: the store's own grants are deleted
// with their operations.
func (a Adoption) Epoch(e driver.Epoch, now time.Time) (next driver.Epoch, moved bool) {
	leeway := a.From["AdmissionLeeway"]
	later := a.To["AdmissionLeeway"] - leeway
	if !a.SteadyClock {
		later += max(0, a.To["ClockStepBound"]-a.From["ClockStepBound"])
	}
	since := now.Add(-leeway).Truncate(time.Microsecond)
	if later <= 0 || !since.After(e.Since) {
		return e, false
	}
	return driver.Epoch{Number: e.Number, Since: since}, true // [P5]
}

// TellShutOut tells the operator which grants an adoption has shut out.
func TellShutOut(ctx context.Context, log *slog.Logger, e driver.Epoch) {
	log.WarnContext(ctx, "pawl: with the new timings, a grant whose operation was deleted could be used again, "+
		"so the store now refuses grants that other issuers signed earlier; if such a grant hasn't expired and is still needed, "+
		"have its issuer sign it again with the same ID; keys and the store's own grants aren't affected",
		"issued_before", e.Since.UTC().Format(time.RFC3339Nano))
}
