package sqlitestore

import (
	"context"
	"math"
	"time"

	"github.com/pawl-go/pawl/driver"
)

var _ driver.Matcher = (*Store)(nil)

// Match implements driver.Matcher.
func (s *Store) Match(ctx context.Context, p driver.Pattern) (found []driver.Match, end time.Time, err error) {
	if err := p.Validate(); err != nil {
		return nil, end, err
	}
	err = s.read(ctx, func(t *txn) error {
		if p.Of == driver.AllRequests && !t.hasRequests() {
			return nil
		}
		args := []any{list(p.Tenants), list(p.Kinds), list(p.Details)}
		if p.Of != driver.UnsettledOperations {
			since, before := p.Since.UnixMicro(), int64(math.MaxInt64)
			if !p.Before.IsZero() {
				before = p.Before.UnixMicro()
			}
			err := t.each("skip_"+string(p.Of), func(r *row) { end = r.time() }, since, before, int64(p.Limit-1))
			if err != nil {
				return err
			}
			args = append(args, max(since, end.UnixMicro()), before)
		}
		return t.each("match_"+string(p.Of), func(r *row) { found = append(found, r.match()) }, args...)
	})
	return found, end, err
}

func (r *row) match() driver.Match {
	return driver.Match{
		Position:  driver.Position{At: r.time(), ID: driver.OperationID(r.blob())},
		Issuer:    r.text(),
		Tenant:    r.text(),
		Kind:      r.text(),
		Details:   int(r.int()),
		Status:    driver.Status(r.int()),
		SettledAt: r.time(),
		SettledBy: r.text(),
	}
}
