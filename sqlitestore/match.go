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
	err = s.readList(ctx, func(t *txn) (err error) {
		found, end, err = t.match(p)
		return err
	})
	return found, end, err
}

func (t *txn) match(p driver.Pattern) (found []driver.Match, end time.Time, err error) {
	match := func(name string, more ...any) error {
		args := append([]any{list(p.Tenants), list(p.Kinds), list(p.Details)}, more...)
		return t.each(name, func(r *row) { found = append(found, r.match()) }, args...)
	}
	switch {
	case p.Of == driver.AllRequests && !t.hasRequests():
		return nil, end, nil
	case p.Of == driver.UnsettledOperations:
		err = match("match_unsettled")
		return found, end, err
	}
	since, before := p.Since.UnixMicro(), int64(math.MaxInt64)
	if !p.Before.IsZero() {
		before = p.Before.UnixMicro()
	}
	scanFrom := since // the index has the earlier rows
	if p.UseIndex && p.Of == driver.AllRequests {
		progress, err := t.indexProgress()
		if err != nil {
			return nil, end, err
		}
		scanFrom = max(since, progress.indexedUntil)
	}
	if err := t.each("skip_"+string(p.Of), func(r *row) { end = r.time() }, scanFrom, before, int64(p.Limit-1)); err != nil {
		return nil, end, err
	}
	if err := match("match_"+string(p.Of), max(scanFrom, end.UnixMicro()), before); err != nil {
		return nil, end, err
	}
	if end.IsZero() && scanFrom > since { // with an end, the caller continues from there
		err = match("match_indexed_requests", since, min(scanFrom, before), list(t.actionHashes(p.Tenants, p.Kinds, p.Details)))
	}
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
