package sqlitestore

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/storekit/storemsg"
)

var _ driver.Counter = (*Store)(nil)

// RequireCounting implements [driver.Counter]. It enables auto-approval quotas, and permanently locks out
// versions of Pawl that don't support them. If the store predates quotas, run [Migrate] first.
func (s *Store) RequireCounting(ctx context.Context) error {
	on := false
	err := s.read(ctx, func(t *txn) error { // quotas are usually enabled already, so avoid the write lock
		on = t.schemaVersion >= quotasVersion
		return t.requireCapability(quotasCapability())
	})
	if err != nil || on {
		return err
	}
	err = s.run(ctx, driver.ErrUnavailable, func(t *txn) error {
		// A schema version also requires the tables of all earlier versions.
		if err := t.requireCapability(approvalsCapability()); err != nil {
			return err
		}
		return t.enableRule(quotasVersion)
	})
	if err != nil {
		return err
	}
	if storemsg.MayBeInUse(s.Operations(ctx, driver.Filter{Limit: 1})) {
		s.writer.log.InfoContext(ctx, storemsg.QuotasEnabledMessage, "realm", s.identity.Realm)
	}
	return nil
}

// TakePlace implements [driver.Counter]. It consumes one slot of an auto-approval quota, and returns false if
// the quota is exhausted.
func (s *Store) TakePlace(ctx context.Context, p driver.Place) (bool, error) {
	return write(ctx, s, driver.ErrUnavailable, func(t *txn) (bool, error) {
		if err := rules.CheckQuotaSlot(p, t.identity.StoreID); err != nil {
			return false, err
		}
		if err := t.requireCapability(quotasCapability()); err != nil {
			return false, err
		}
		if t.schemaVersion < quotasVersion {
			return false, rules.QuotasDisabledError()
		}
		return t.takeQuotaSlot(p)
	})
}

// takeQuotaSlot deletes the quota's expired slots. It then renews the slot that this request took recently, if
// it is a retry, or else takes a new slot if one is available.
func (t *txn) takeQuotaSlot(p driver.Place) (bool, error) {
	if _, err := t.write("delete_quota_slots", p.Count[:], micros(t.now.Add(-p.Period))); err != nil {
		return false, err
	}
	renewed, err := t.write("renew_quota_slot",
		p.Count[:], p.ID[:], micros(t.now), micros(t.now.Add(-rules.SlotReuseWindow)))
	if err != nil || renewed > 0 {
		return renewed > 0, err
	}
	inserted, err := t.write("insert_quota_slot", p.Count[:], p.ID[:], micros(t.now), int64(p.Most))
	return inserted > 0, err
}

// clampFutureQuotaSlots redates to now the slots that were taken while the clock was ahead. Otherwise, the quota
// would stay exhausted until that future time.
func (t *txn) clampFutureQuotaSlots() error {
	if t.schemaVersion < quotasVersion {
		return nil
	}
	_, err := t.write("limit_future_quota_slots", micros(t.now))
	return err
}
