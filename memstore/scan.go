package memstore

import (
	"context"
	"slices"

	"github.com/pawl-go/pawl/driver"
)

// Scan returns summaries of up to scan.Limit matching operations or grants, newest first. It has no index to use, so
// every call reads all rows. It implements [driver.Scanner].
func (s *Store) Scan(ctx context.Context, scan driver.Scan) (rows []driver.Brief, err error) {
	start, err := scan.Start()
	if err != nil {
		return nil, err
	}
	if _, err := s.lock(ctx, driver.ErrUnavailable); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	for _, r := range s.rows {
		b, ok := r.brief(scan.Of)
		if ok && isSelected(scan.Tenants, b.Caller.Tenant) && isSelected(scan.Kinds, b.Intent.Kind) &&
			isSelected(scan.Issuers, b.Issuer) &&
			(scan.Cursor == "" || newestFirst(start, b.Position) < 0) {
			rows = append(rows, b)
		}
	}
	slices.SortFunc(rows, func(a, b driver.Brief) int { return newestFirst(a.Position, b.Position) })
	return rows[:min(len(rows), scan.Limit)], nil
}

// brief returns a summary of the row's grant or operation, and whether the row belongs to the given set.
func (r *row) brief(of driver.Rows) (b driver.Brief, ok bool) {
	switch {
	case of == driver.AllGrants && r.grant != nil:
		b = r.grant.Brief()
		b.Used = r.operation != nil
		return b, true
	case r.operation == nil:
		return b, false
	}
	b = r.operation.Brief()
	return b, of == driver.AllOperations ||
		of == driver.UnsettledOperations && !b.Status.Settled() ||
		of == driver.MarkedOperations && b.Marks != 0
}
