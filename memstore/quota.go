package memstore

import (
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// A quotaSlot records that an approval request consumed one auto-approval from a quota.
type quotaSlot struct {
	id      driver.OperationID
	takenAt time.Time
}

// RequireCounting enables auto-approval quotas. Call it before [Store.TakePlace]. It implements [driver.Counter].
func (s *Store) RequireCounting(ctx context.Context) error {
	if _, err := s.lock(ctx, driver.ErrUnavailable); err != nil {
		return err
	}
	defer s.mu.Unlock()
	if s.quotas == nil {
		s.quotas = map[[32]byte][]quotaSlot{}
	}
	return nil
}

// TakePlace consumes one slot of the auto-approval quota p.Count. It returns false if p.Most slots were already
// consumed within the last p.Period. A retry with the same ID within a minute reuses its slot, and restarts the slot's
// period. It implements [driver.Counter], which lists the errors.
func (s *Store) TakePlace(ctx context.Context, p driver.Place) (bool, error) {
	if err := rules.CheckQuotaSlot(p, s.identity.StoreID); err != nil {
		return false, err
	}
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return false, err
	}
	defer s.mu.Unlock()
	if s.quotas == nil {
		return false, rules.QuotasDisabledError()
	}
	slots := slices.DeleteFunc(s.quotas[p.Count], func(old quotaSlot) bool { return now.Sub(old.takenAt) >= p.Period })
	s.quotas[p.Count] = slots
	for i, old := range slots {
		if old.id == p.ID && now.Sub(old.takenAt) < rules.SlotReuseWindow {
			slots[i].takenAt = now
			return true, nil
		}
	}
	if len(slots) >= p.Most { // [Q12]
		return false, nil
	}
	s.quotas[p.Count] = append(s.quotas[p.Count], quotaSlot{id: p.ID, takenAt: now})
	return true, nil
}
