package rules

import (
	"encoding/json"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// This file supports two limits on approval requests: the auto-approval quota (per_day), and the number of pending
// requests under one rule (max_waiting).

const (
	// MaxQuotaSlots is the maximum number of slots in a quota. MongoDB stores all slots of a quota in one document.
	MaxQuotaSlots = 10_000

	// SlotReuseWindow is how long a retry with the same request ID reuses its quota slot instead of consuming another.
	SlotReuseWindow = time.Minute
)

// CheckQuotaSlot validates a request for a quota slot, without checking whether a slot is available. It returns
// ErrInvalid if the quota's size or period is out of range, and ErrMisconfigured if p is for another store.
func CheckQuotaSlot(p driver.QuotaSlot, storeID [16]byte) error {
	switch {
	case p.Limit < 1 || p.Limit > MaxQuotaSlots:
		return driver.Errorf(driver.ErrInvalid,
			"a quota must have 1 to %d slots, but this one has %d", MaxQuotaSlots, p.Limit)
	case p.Period <= 0:
		return driver.Errorf(driver.ErrInvalid, "a quota's period must be positive, but this one is %v", p.Period)
	case p.StoreID != storeID: // [A1]
		return driver.Errorf(driver.ErrMisconfigured, "the quota belongs to another store, so no slot was consumed; "+
			"check the store's address, or restore a backup")
	}
	return nil
}

// SameRule reports whether two approval requests have the same kind, and were last submitted under the same rule.
func SameRule(a, b *driver.Request) bool {
	return a.Intent.Kind == b.Intent.Kind && LastSubmissionRule(a) == LastSubmissionRule(b)
}

// MayShareRule is like [SameRule] for a request that is stored as JSON. It returns true for a corrupt record, so that
// corruption can't let a requester exceed the limit on pending requests.
func MayShareRule(record string, request *driver.Request) bool {
	var other driver.Request
	err := json.Unmarshal([]byte(record), &other)
	return err != nil || SameRule(&other, request)
}
