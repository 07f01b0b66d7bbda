package sqlitestore

import (
	"context"
	"math"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/storekit/namedsql"
)

// Requests implements [driver.Approver]. It returns a page of approval requests, newest first.
func (s *Store) Requests(ctx context.Context, f driver.RequestFilter) (page driver.Page[driver.Known], err error) {
	at, id, err := parseCursor(f.Cursor)
	if err != nil {
		return page, err
	}
	read := s.readList
	if f.Stage == driver.StageApproved { // approved actions start from this list, so don't queue it [Q9]
		read = s.read
		s.closeStartedRequests(ctx)
	}
	err = read(ctx, func(t *txn) error {
		found, err := t.listRequests(f, at, id)
		if err != nil {
			return err
		}
		page.Items, err = t.findRecordsAt(found)
		return err
	})
	return driver.PageOf(page.Items, f.Limit, func(k driver.Known) driver.Position {
		return driver.Position{At: k.Request.AskedAt, ID: k.Request.ID}
	}), err
}

// listRequests returns the positions of the page that follows the cursor (at, id), plus one more if there is a
// next page. If it can use the request index, it scans only the requests that aren't indexed yet.
func (t *txn) listRequests(f driver.RequestFilter, at int64, id []byte) ([]driver.Position, error) {
	limit := driver.PageSize(f.Limit) + 1
	page := func(name namedsql.Name, at int64, id []byte, more ...any) ([]driver.Position, error) {
		return t.queryPositions(name, append([]any{
			at, id, jsonList(f.Kinds), jsonList(f.Tenants), jsonList(f.Principals), int64(limit),
		}, more...)...)
	}
	if f.Stage != 0 {
		return page("list_open_requests", at, id, int64(f.Stage), micros(t.now), t.epoch.Number)
	}
	field, values := indexedField(f)
	if field == "" {
		return page("list_requests", at, id, int64(math.MinInt64))
	}
	progress, err := t.requestIndexProgress()
	if err != nil {
		return nil, err
	}
	found, err := page("list_requests", at, id, progress.indexedUntil)
	if err != nil || len(found) == limit || !progress.started() {
		return found, err
	}
	if at >= progress.indexedUntil { // the scan has covered everything from that time on
		at, id = progress.indexedUntil, []byte{}
	}
	for _, value := range slices.Compact(slices.Sorted(slices.Values(values))) {
		indexed, err := page("list_indexed_requests", at, id, t.indexHash(field, value))
		if err != nil {
			return nil, err
		}
		found = append(found, indexed...)
	}
	slices.SortFunc(found, rules.NewestFirst)
	return found[:min(len(found), limit)], nil
}

// indexedField returns the field to look up in the index for a filter, and the filter's values for it. field is
// empty if the filter restricts none of the indexed fields.
func indexedField(f driver.RequestFilter) (field string, values []string) {
	switch {
	case f.Principals != nil:
		return byPrincipal, f.Principals
	case f.Tenants != nil:
		return byTenant, f.Tenants
	case f.Kinds != nil:
		return byKind, f.Kinds
	}
	return "", nil
}

// queryPositions runs a query that returns the time and ID of requests.
func (t *txn) queryPositions(name namedsql.Name, args ...any) (found []driver.Position, err error) {
	if !t.hasRequests() {
		return nil, nil
	}
	err = t.forEach(name, func(r *row) {
		found = append(found, driver.Position{At: r.time(), ID: driver.OperationID(r.blob())})
	}, args...)
	return found, err
}

// findRecordsAt calls findRecords for the ID of each position.
func (t *txn) findRecordsAt(positions []driver.Position) (found []driver.Known, _ error) {
	for _, p := range positions {
		k, err := t.findRecords(p.ID)
		if err != nil {
			return nil, err
		}
		found = append(found, k)
	}
	return found, nil
}

// RequestNotices implements [driver.Approver]. It returns up to limit approval requests whose notification is
// due. If failed is true, it instead returns those whose notification failed, whether or not a retry is due.
func (s *Store) RequestNotices(ctx context.Context, failed bool, limit int) (found []driver.Known, err error) {
	read := s.read
	if failed {
		read = s.readList
	}
	err = read(ctx, func(t *txn) error {
		from, until := int64(math.MinInt64), t.now.UnixMicro()
		if failed {
			progress, err := t.requestIndexProgress()
			if err != nil {
				return err
			}
			from, until = progress.failedFrom, math.MaxInt64
		}
		positions, err := t.queryPositions("list_request_notifications", until, failed, int64(limit), from)
		if err != nil {
			return err
		}
		found, err = t.findRecordsAt(positions)
		return err
	})
	return found, err
}
