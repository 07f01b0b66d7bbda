package memstore

import (
	"context"
	"maps"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var _ driver.Retainer = (*Store)(nil)

// RetainKeys implements driver.Retainer.
func (s *Store) RetainKeys(ctx context.Context, kind string, retention time.Duration) error {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return err
	}
	defer s.mu.Unlock()
	if before := s.retentions[kind]; before != retention {
		s.record(rules.RetentionEntry(ctx, kind, before, retention), now)
	}
	s.retentions[kind] = retention
	if retention == 0 {
		delete(s.retentions, kind)
	}
	s.nextPurge = now // any row can be due earlier
	return nil
}

// KeyRetentions implements driver.Retainer.
func (s *Store) KeyRetentions(ctx context.Context) (map[string]time.Duration, error) {
	if _, err := s.lock(ctx, driver.ErrUnavailable); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	return maps.Clone(s.retentions), nil
}
