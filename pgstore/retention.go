package pgstore

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var _ driver.Retainer = (*Store)(nil)

// RetainKeys implements driver.Retainer. If the store is older than retentions by kind, run [Migrate] first.
func (s *Store) RetainKeys(ctx context.Context, kind string, retention time.Duration) error {
	v, err := s.present(ctx)
	if err != nil {
		return err
	}
	if err := v.lacks(retentions); err != nil {
		return err
	}
	var before time.Duration
	find := step{sql: s.sql["retention"], args: []any{kind}, row: func(rows pgx.Rows) error { return rows.Scan(&before) }}
	return s.change(ctx, ordinary, find, func() []step {
		if before == retention {
			return nil
		}
		write := step{sql: s.sql["put_retention"], args: []any{kind, retention, retention < before}}
		if retention == 0 {
			write = step{sql: s.sql["delete_retention"], args: []any{kind}}
		}
		return append([]step{write}, s.record(ctx, v, rules.RetentionEntry(ctx, kind, before, retention))...)
	}, step{sql: s.sql["lock_retentions"]})
}

// KeyRetentions implements driver.Retainer.
func (s *Store) KeyRetentions(ctx context.Context) (map[string]time.Duration, error) {
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context, on session) (map[string]time.Duration, error) {
		v, err := s.examine(ctx, on)
		if err != nil || v.off[retentions] != "" {
			return nil, err
		}
		byKind, err := s.readRetentions(ctx, on)
		if err == nil && len(byKind) == 0 {
			err = s.fault(ctx, on)
		}
		return byKind, err
	})
}

func (s *Store) readRetentions(ctx context.Context, on session) (map[string]time.Duration, error) {
	byKind := map[string]time.Duration{}
	err := on.run(ctx, step{sql: s.sql["retentions"], row: read(func(c columns) {
		kind := c.text()
		byKind[kind] = time.Duration(c.number()) * time.Microsecond
	})})
	return byKind, err
}

// sweepFactor is how many operations a sweep reads for each one that the purge may delete. Most can be of other kinds.
const sweepFactor = 5

// sweepKeys notes operations that can be past their kind's retention, and reports whether its search isn't finished.
func (s *Store) sweepKeys(ctx context.Context, on session, limit int) (unread bool, _ error) {
	if limit == 0 {
		return false, nil
	}
	byKind, err := s.readRetentions(ctx, on)
	if err != nil {
		return false, err
	}
	for kind := range byKind {
		more := false
		sweep := step{sql: s.sql["sweep_keys"], args: []any{kind, sweepFactor * limit}, row: func(rows pgx.Rows) error { return rows.Scan(&more) }}
		if err := on.run(ctx, sweep); err != nil {
			return false, err
		}
		unread = unread || more
	}
	return unread, nil
}
