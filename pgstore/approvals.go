package pgstore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var _ driver.Approver = (*Store)(nil)

// hasRequests reports whether this instance could use the tables of approvals when it started. If it couldn't, there are no
// requests, or the instance is locked out.
func (s *Store) hasRequests() bool { return s.server.off[approvals] == "" }

// Guard implements driver.Approver. If the store is older than approvals, run [Migrate] before you open it.
func (s *Store) Guard(ctx context.Context, kinds []string) error {
	guarded, err := s.Guarded(ctx)
	if err = cmp.Or(err, s.need(ctx, approvals)); err != nil {
		return err
	}
	if slices.ContainsFunc(kinds, func(kind string) bool { return !slices.Contains(guarded, kind) }) {
		guard := step{sql: s.sql["guard"], args: []any{slices.Clone(kinds)}}
		if err := s.turnOn(ctx, approvalsRule, guard, s.indexSmallTable()); err != nil { // [Q6]
			return err
		}
		_, _ = s.present(ctx) // notices the new index; after an error, the next Check or Purge does
		return nil
	}
	_, err = s.Check(ctx) // confirms what was read [A13], and makes no admission wait for an instance that starts
	return err
}

// Release implements driver.Approver.
func (s *Store) Release(ctx context.Context, kind string) error {
	if !s.hasRequests() {
		return nil
	}
	v, err := s.present(ctx)
	if err != nil {
		return err
	}
	release := step{sql: s.sql["release"], args: []any{kind}, row: func(pgx.Rows) error { return nil }}
	return s.change(ctx, ordinary, release, func() []step {
		return append(s.record(ctx, v, rules.ReleaseEntry(ctx, kind)), step{sql: "SELECT"}) // without a statement, change rolls back
	})
}

// Guarded implements driver.Approver.
func (s *Store) Guarded(ctx context.Context) ([]string, error) {
	return list(ctx, s, query{name: "guarded"}, func(c columns) string { return c.text() })
}

// Requests implements driver.Approver.
func (s *Store) Requests(ctx context.Context, f driver.RequestFilter) (driver.Page[driver.Known], error) {
	after, err := driver.ParseCursor(f.Cursor)
	if err != nil {
		return driver.Page[driver.Known]{}, err
	}
	q := query{name: "requests", rank: lister, args: []any{
		f.Kinds, f.Tenants, f.Principals, moment(after.At), [16]byte(after.ID), driver.PageSize(f.Limit) + 1,
	}}
	switch { // a statement has the name of its index
	case f.Stage != 0:
		q.name, q.args = "open_requests", append(q.args, int16(f.Stage))
	case f.Principals != nil && s.hasIndex(requestsByPrincipal):
		q.name = requestsByPrincipal
	case f.Tenants != nil && s.hasIndex(requestsByTenant):
		q.name = requestsByTenant
	case f.Kinds != nil && s.hasIndex(requestsByKind):
		q.name = requestsByKind
	}
	if f.Stage == driver.StageApproved { // these actions wait to be started [Q9]
		q.rank = ordinary
	}
	rows, err := s.requests(ctx, q)
	return driver.PageOf(rows, f.Limit, func(k driver.Known) driver.Position {
		return driver.Position{At: k.Request.AskedAt, ID: k.Request.ID}
	}), err
}

// RequestNotices implements driver.Approver.
func (s *Store) RequestNotices(ctx context.Context, failed bool, limit int) ([]driver.Known, error) {
	q := query{name: "request_notices", args: []any{failed, limit}}
	if failed {
		q.rank = lister
	}
	if failed && s.hasIndex(failedNotices) {
		q.name, q.args = failedNotices, []any{limit}
	}
	return s.requests(ctx, q)
}

func (s *Store) requests(ctx context.Context, q query) ([]driver.Known, error) {
	if !s.hasRequests() {
		return nil, nil
	}
	q.without = sorting
	return list(ctx, s, q, func(c columns) driver.Known { return c.knownRequest() })
}

// CountWaiting implements driver.Approver.
func (s *Store) CountWaiting(ctx context.Context) (n int, oldest time.Duration, err error) {
	if !s.hasRequests() {
		return 0, 0, nil
	}
	rows, err := list(ctx, s, query{name: "count_waiting", rank: lister}, func(c columns) [2]int64 {
		return [2]int64{c.number(), int64(c.time().Sub(c.time()))}
	})
	if err != nil {
		return 0, 0, err
	}
	return int(rows[0][0]), time.Duration(rows[0][1]), nil
}

// closeRequests keeps the indexes of open requests small, because an admission doesn't write to its request.
func (s *Store) closeRequests(ctx context.Context) (err error) {
	const chunk = 1000
	for n := chunk; s.hasRequests() && n == chunk && err == nil; {
		n, err = s.changeRows(ctx, "close_requests", chunk)
	}
	return err
}
