package pgstore

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var _ driver.Counter = (*Store)(nil)

// RequireCounting implements driver.Counter. If the store is older than counts, run [Migrate] first.
func (s *Store) RequireCounting(ctx context.Context) error {
	versions, err := list(ctx, s, query{name: "version"}, func(c columns) int64 { return c.number() })
	if err != nil {
		return err
	}
	if len(versions) == 1 && versions[0] >= countsRule {
		return nil
	}
	if err := s.need(ctx, counts); err != nil {
		return err
	}
	if err := s.turnOn(ctx, countsRule); err != nil {
		return err
	}
	s.options.Logger.InfoContext(ctx, rules.CountingIsOn, "realm", s.identity.Realm)
	return nil
}

// TakePlace implements driver.Counter.
func (s *Store) TakePlace(ctx context.Context, p driver.Place) (bool, error) {
	if err := rules.CheckPlace(p, s.identity.StoreID); err != nil {
		return false, err
	}
	taken, err := s.takePlace(ctx, p)
	if driver.ClassOf(err) != driver.ErrMisconfigured {
		return taken, err
	}
	return false, s.explainCounts(ctx, err)
}

func (s *Store) takePlace(ctx context.Context, p driver.Place) (bool, error) {
	waiting, cancel := context.WithTimeout(ctx, s.identity.Timings.AdmissionBound)
	defer cancel()
	// Many calls for one count need one connection. The count's name is a hash, so it is no operation's ID.
	end, err := s.changes.takeTurn(waiting, driver.OperationID(p.Count[:16]), driver.ErrUnavailable)
	if err != nil {
		return false, overloaded(driver.ErrUnavailable, waiting.Err())
	}
	defer end()
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context, on session) (bool, error) {
		counting, taken := false, false
		take := step{
			sql:  s.sql["take_place"],
			args: []any{p.Count[:], [16]byte(p.ID), p.Most, p.Period, rules.SamePlaceWithin, countsRule},
			row:  read(func(c columns) { counting, taken = true, c.number() > 0 }),
		}
		err := on.run(ctx, step{sql: s.sql["lock_count"], args: []any{p.Count[:]}}, take)
		if err != nil || counting {
			return taken, err
		}
		if err := s.fault(ctx, on); err != nil {
			return false, err
		}
		return false, rules.NotCounting()
	})
}

// explainCounts replaces the error of a statement if the table is the reason. Only the store's version tells whether a missing
// table needs a migration or a backup.
func (s *Store) explainCounts(ctx context.Context, failed error) error {
	reason, err := call(ctx, s, driver.ErrUnavailable, func(ctx context.Context, on session) (reason, err error) {
		v, err := s.examine(ctx, on)
		if err != nil {
			return nil, err
		}
		m, err := s.readMeta(ctx, on)
		if err != nil || m == nil {
			return nil, err
		}
		if m.version >= countsRule {
			return s.obeys(v, m.version), nil
		}
		return v.lacks(counts), nil
	})
	if err != nil || reason == nil {
		return failed
	}
	return reason
}
