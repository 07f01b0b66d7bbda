package pgstore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// decision is the function that Consider gets.
type decision = func(driver.Known) (driver.Step, error)

// errOvertaken says that another transaction inserted a row that was missing a moment ago. A missing row can't be locked.
var errOvertaken = errors.New("another transaction inserted the row")

// Consider implements driver.Approver. decide must not call the store.
func (s *Store) Consider(ctx context.Context, id driver.OperationID, decide func(driver.Known) (driver.Step, error)) (driver.Known, error) {
	if err := s.server.lacks(approvals); err != nil {
		return driver.Known{}, err
	}
	c := &consideration{decide: decide}
	err := s.requestWrites.submit(ctx, &request{lost: driver.ErrUnavailable, id: id, consideration: c})
	switch {
	case err == errRefused || err == nil && !c.complete:
		return s.considerWithLock(ctx, id, decide)
	case err != nil:
		return driver.Known{}, s.suspectStandby(err)
	}
	return c.known, c.refused
}

// considerWithLock is Consider for the steps that a batch couldn't write. It locks the request before it reads it.
func (s *Store) considerWithLock(ctx context.Context, id driver.OperationID, decide decision) (driver.Known, error) {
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
func (s *Store) consider(
	ctx context.Context, on session, id driver.OperationID, decide func(driver.Known) driver.Step,
) (none driver.Known, err error) {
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
		s.lockAskers(by),
		s.frequent("waiting_of_asker", count,
			(*[16]byte)(&q.ID), by.IdentityProvider, by.Tenant, by.Principal, q.Intent.Kind, int64(next.MaxWaiting)),
	}
}

// lockAskers returns the statement that lets one transaction at a time count and add the requests of these callers [Q10].
func (s *Store) lockAskers(callers ...driver.Caller) step {
	var names []string
	for _, c := range callers {
		names = append(names, c.Tenant+" "+c.Principal)
	}
	slices.Sort(names) // so that two transactions can't deadlock
	return s.frequent("lock_asker", nil, slices.Compact(names))
}

// writeRequest returns the statements of a step, and where the number of rows appears that they couldn't insert.
func (s *Store) writeRequest(before driver.Known, next driver.Step, locked bool) (steps []step, missing *int, err error) {
	missing = new(int)
	insert := func(name string, args ...any) {
		*missing++
		steps = append(steps, s.frequent(name, func(columns) { *missing-- }, args...))
	}
	id := (*[16]byte)(&next.Request.ID)
	args, err := requestColumns(before, next)
	if err != nil {
		return nil, nil, err
	}
	insert("put_request", append(args, locked)...)
	if g := next.Grant; !reflect.DeepEqual(g, before.Grant) {
		if before.Grant != nil {
			steps = append(steps, s.frequent("delete_grant", nil, id))
		}
		if g != nil {
			insert("put_grant", append([]any{id}, grantColumns(g)...)...)
		}
	}
	if r := next.Revocation; r != nil && before.Operation == nil {
		insert("revoke", revocationArgs(r)...)
		steps = append(steps, s.frequent("revoked_now", nil, id))
	}
	return steps, missing, nil
}

// requestColumns returns the columns of a step's request, in the order of the table.
func requestColumns(before driver.Known, next driver.Step) ([]any, error) {
	q := next.Request
	stage, until := before.After(next).Stage()
	record, err := json.Marshal(q)
	return []any{
		(*[16]byte)(&q.ID), q.Intent.Kind, q.For.IdentityProvider, q.For.Tenant, q.For.Principal,
		(*moment)(&q.AskedAt), (*moment)(&q.AnswerBy), (*moment)(&q.ApprovedAt), q.Epoch,
		int16(stage), (*moment)(&until), (*moment)(&q.NoticeAt), q.Problem != "", string(record),
	}, err
}

// grantColumns returns the columns of a grant that follow its ID.
func grantColumns(g *driver.Grant) []any {
	return []any{
		g.Use.Issuer, g.Use.Namespace, g.Use.Name, g.By, g.For.IdentityProvider, g.For.Tenant, g.For.Principal,
		g.Intent.Kind, g.Intent.Details, (*moment)(&g.IssuedAt), (*moment)(&g.ExpiresAt), g.Epoch,
	}
}
