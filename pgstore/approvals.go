package pgstore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"reflect"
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
		return s.turnOn(ctx, approvalsRule, step{sql: s.sql["guard"], args: []any{slices.Clone(kinds)}}) // [Q6]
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
	return list(ctx, s, func(c columns) string { return c.text() }, "guarded")
}

// errOvertaken says that another transaction inserted a row that was missing a moment ago. A missing row can't be locked.
var errOvertaken = errors.New("another transaction inserted the row")

// Consider implements driver.Approver. decide must not call the store.
func (s *Store) Consider(ctx context.Context, id driver.OperationID, decide func(driver.Known) (driver.Step, error)) (driver.Known, error) {
	if err := s.server.lacks(approvals); err != nil {
		return driver.Known{}, err
	}
	waiting, cancel := context.WithTimeout(ctx, s.identity.Timings.AdmissionBound)
	defer cancel()
	end, err := s.changes.takeTurn(waiting, id, driver.ErrUnavailable) // many answers to one request need one connection
	if err != nil {
		return driver.Known{}, err
	}
	defer end()
	var refused error
	k, err := call(ctx, s, driver.ErrUnavailable, func(ctx context.Context, on session) (k driver.Known, err error) {
		for err = errOvertaken; err == errOvertaken; { // at most once each for the request, the grant, and the operation
			k, err = s.consider(ctx, on, id, func(k driver.Known) (next driver.Step) {
				if next, refused = decide(k); refused != nil || next.StoreID != s.identity.StoreID {
					return driver.Step{}
				}
				return next
			})
		}
		return k, err
	})
	if err != nil {
		return k, err
	}
	return k, refused
}

// consider is one transaction: it locks and reads, writes, and commits if all rows were written [Q4].
func (s *Store) consider(ctx context.Context, on session, id driver.OperationID, decide func(driver.Known) driver.Step) (none driver.Known, err error) {
	usual := []string{s.sql["put_request"], s.sql["put_grant"], s.sql["lock_asker"], s.sql["waiting_of_asker"]}
	if err := on.prepareWrites(ctx, usual); err != nil {
		return none, err
	}
	on = s.withNames(on, usual...)
	locked := false
	lock := s.frequent("lock_request", func(columns) { locked = true }, (*[16]byte)(&id))
	find, known := s.find(&id)
	look := s.frequent(find.name, find.take, find.args...)
	if err := on.exchange(ctx, on.begin, []step{lock, look}); err != nil {
		return none, err
	}
	if !find.found {
		return none, cmp.Or(on.send(ctx, on.cancel), s.fault(ctx, on), errOvertaken)
	}
	before := *known
	next := decide(before)
	if next.Request == nil {
		return before, on.exchange(ctx, on.commit) // [A13]
	}
	steps, missing, err := s.writeRequest(before, next, locked)
	if err != nil {
		return none, err
	}
	waiting := 0
	if next.MaxWaiting > 0 {
		steps = append(steps, s.countAsked(next, &waiting)...)
	}
	switch err := on.exchange(ctx, steps, []step{look}); {
	case err != nil:
		return none, err
	case *missing > 0 || next.Revocation == nil && before.Operation == nil && known.Operation != nil:
		return none, cmp.Or(on.send(ctx, on.cancel), errOvertaken)
	case next.MaxWaiting > 0 && waiting >= next.MaxWaiting:
		return before, on.send(ctx, on.cancel)
	}
	return *known, on.exchange(ctx, on.commit)
}

// countAsked returns the statements that count the asker's other requests under the step's rule, if they can be at the limit.
func (s *Store) countAsked(next driver.Step, waiting *int) []step {
	q, by := next.Request, next.Request.For
	count := func(c columns) {
		if rules.MayShareRule(c.text(), q) {
			*waiting++
		}
	}
	return []step{
		s.frequent("lock_asker", nil, by.Tenant, by.Principal),
		s.frequent("waiting_of_asker", count,
			(*[16]byte)(&q.ID), by.IdentityProvider, by.Tenant, by.Principal, q.Intent.Kind, int64(next.MaxWaiting)),
	}
}

// writeRequest returns the statements of a step, and where the number of rows appears that they couldn't insert.
func (s *Store) writeRequest(before driver.Known, next driver.Step, locked bool) (steps []step, missing *int, err error) {
	missing = new(int)
	insert := func(name string, args ...any) {
		*missing++
		steps = append(steps, s.frequent(name, func(columns) { *missing-- }, args...))
	}
	q, id := next.Request, (*[16]byte)(&next.Request.ID)
	stage, until := before.After(next).Stage()
	record, err := json.Marshal(q)
	if err != nil {
		return nil, nil, err
	}
	insert("put_request", id, q.Intent.Kind, q.For.IdentityProvider, q.For.Tenant, q.For.Principal,
		(*moment)(&q.AskedAt), (*moment)(&q.AnswerBy), (*moment)(&q.ApprovedAt), q.Epoch,
		int16(stage), (*moment)(&until), (*moment)(&q.NoticeAt), q.Problem != "", string(record), locked)
	if g := next.Grant; !reflect.DeepEqual(g, before.Grant) {
		if before.Grant != nil {
			steps = append(steps, s.frequent("delete_grant", nil, id))
		}
		if g != nil {
			insert("put_grant", id, g.Use.Issuer, g.Use.Namespace, g.Use.Name, g.By, g.For.IdentityProvider, g.For.Tenant, g.For.Principal,
				g.Intent.Kind, g.Intent.Details, (*moment)(&g.IssuedAt), (*moment)(&g.ExpiresAt), g.Epoch)
		}
	}
	if r := next.Revocation; r != nil && before.Operation == nil {
		insert("revoke", revocationArgs(r)...)
		steps = append(steps, s.frequent("revoked_now", nil, id))
	}
	return steps, missing, nil
}

// Requests implements driver.Approver.
func (s *Store) Requests(ctx context.Context, f driver.RequestFilter) (driver.Page[driver.Known], error) {
	after, err := driver.ParseCursor(f.Cursor)
	if err != nil {
		return driver.Page[driver.Known]{}, err
	}
	name, args := "requests", []any{f.Kinds, f.Tenants, f.Principals, moment(after.At), [16]byte(after.ID), driver.PageSize(f.Limit) + 1}
	if f.Stage != 0 {
		name, args = "open_requests", append(args, int16(f.Stage))
	}
	rows, err := s.requests(ctx, name, args...)
	return driver.PageOf(rows, f.Limit, func(k driver.Known) driver.Position {
		return driver.Position{At: k.Request.AskedAt, ID: k.Request.ID}
	}), err
}

// RequestNotices implements driver.Approver.
func (s *Store) RequestNotices(ctx context.Context, failed bool, limit int) ([]driver.Known, error) {
	return s.requests(ctx, "request_notices", failed, limit)
}

func (s *Store) requests(ctx context.Context, name string, args ...any) ([]driver.Known, error) {
	if !s.hasRequests() {
		return nil, nil
	}
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context, on session) (found []driver.Known, err error) {
		err = on.run(ctx, step{sql: "SELECT set_config('enable_sort', 'off', true)"}, // the planner expects few rows, and would sort all
			step{sql: s.sql[name], args: args, row: read(func(c columns) { found = append(found, c.knownRequest()) })})
		if err == nil && found == nil {
			err = s.fault(ctx, on)
		}
		return found, err
	})
}

// CountWaiting implements driver.Approver.
func (s *Store) CountWaiting(ctx context.Context) (n int, oldest time.Duration, err error) {
	if !s.hasRequests() {
		return 0, 0, nil
	}
	rows, err := list(ctx, s, func(c columns) [2]int64 { return [2]int64{c.number(), int64(c.time().Sub(c.time()))} }, "count_waiting")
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
