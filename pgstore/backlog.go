package pgstore

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var _ driver.BacklogCounter = (*Store)(nil)

// CountBacklog implements driver.BacklogCounter.
func (s *Store) CountBacklog(ctx context.Context, period time.Duration) (driver.Backlog, error) {
	v, err := s.present(ctx)
	if err != nil {
		return driver.Backlog{}, err
	}
	return callAs(ctx, s, lister, driver.ErrUnavailable, func(ctx context.Context, on session) (b driver.Backlog, err error) {
		steps := []step{{sql: "SELECT set_config('enable_sort', 'off', true)"}} // a plan for an empty table would sort all
		if v.lacks(approvals) == nil {
			steps = append(steps, step{
				sql:  s.sql["count_backlog"],
				args: []any{rules.ExpiringWithin, period, rules.BacklogReads, rules.AbandonedAfter},
				row: read(func(c columns) {
					b.Expiring = int(c.number())
					b.Expired = int(c.number())
					b.Undelivered += int(c.number())
				}),
			})
		}
		if v.lacks(notices) == nil {
			steps = append(steps, step{
				sql:  s.sql["count_undelivered"],
				args: []any{rules.AbandonedAfter},
				row:  read(func(c columns) { b.Undelivered += int(c.number()) }),
			})
		}
		err = on.run(ctx, steps...)
		return b, err
	})
}
