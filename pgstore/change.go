package pgstore

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// locked is an operation that the present transaction has locked, and the time after that.
type locked struct {
	operation driver.Operation
	now       time.Time
}

// lock returns the statement that locks operations, and where they appear.
func (s *Store) lock(name string, args ...any) (step, *[]locked) {
	found := &[]locked{}
	return step{sql: s.sql[name], args: args, row: read(func(c columns) {
		*found = append(*found, locked{now: c.time(), operation: c.operation()})
	})}, found
}

// Change implements driver.Store. decide must not call the store.
func (s *Store) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	return decideWith(id, decide, func(r *request) error { return s.changes.send(ctx, r) })
}

// decideWith sends the request for a decision about one operation. It returns the error of the transaction, or
// the decision's. Another goroutine can call decide, but only while the caller waits, and the caller gets a panic.
func decideWith(id driver.OperationID, decide driver.Decision, send func(*request) error) error {
	var d struct {
		sync.Mutex
		left     bool
		answer   error
		panicked any
	}
	r := &request{rank: owner, lost: driver.ErrUnavailable, id: id, decide: func(l locked) (c driver.Change) {
		d.Lock()
		defer d.Unlock()
		if !d.left && d.panicked == nil {
			defer func() { d.panicked = recover() }()
			c, d.answer = decide(l.operation, l.now)
		}
		c.Next.ID = id
		return c
	}}
	r.args = []any{(*[16]byte)(&r.id)}
	err := send(r)
	d.Lock()
	defer d.Unlock()
	d.left = true
	switch {
	case d.panicked != nil:
		panic(d.panicked)
	case err != nil:
		return err
	case !r.found:
		return driver.Errorf(driver.ErrNotFound, "operation %s doesn't exist", id)
	}
	return d.answer
}

// lockFor returns the two halves of a change that is sent by itself.
func (s *Store) lockFor(r *request) (lock step, next func() []step) {
	lock, found := s.lock("lock", r.args...)
	return lock, func() []step {
		r.found = true
		return s.write([]driver.Change{r.decide((*found)[0])})
	}
}

// changeGroup runs the changes of a group in one transaction: one round trip locks their rows, and one writes them.
func (s *Store) changeGroup(ctx context.Context, on session, group []*request) error {
	var now time.Time
	changes := make([]driver.Change, len(group))
	for i, r := range group {
		r.read = func(c columns) { now, changes[i].Next = c.time(), c.operation() }
	}
	if err := on.prepareWrites(ctx, s.changeWrites()); err != nil {
		return err
	}
	on = s.withNames(on, s.changeWrites()...)
	if err := on.exchange(ctx, on.begin, []step{together(s.sql["lock_group"], group)}); err != nil {
		return err
	}
	for i, r := range group {
		if r.found {
			changes[i] = r.decide(locked{changes[i].Next, now})
		}
	}
	if steps := s.orConfirm(s.write(changes)); steps != nil && !now.IsZero() {
		return on.exchange(ctx, steps, on.commit)
	}
	if err := on.exchange(ctx, on.cancel); err != nil || !now.IsZero() {
		return err
	}
	return s.fault(ctx, on)
}

// changeWrites returns the statements of the second half of a change.
func (s *Store) changeWrites() []string { return []string{s.sql["change"], s.sql["log"]} }

// prepareWrites prepares the second half of a transaction before it begins. On a new connection, each statement takes a
// round trip. If they made the transaction too long, the server would end the connection, and the next attempt would
// have a new one again [G1].
func (on session) prepareWrites(ctx context.Context, writes []string) error {
	if !on.single {
		return nil
	}
	for _, sql := range append(slices.Clip(writes), on.commit[0].sql) {
		if _, err := on.conn.Prepare(ctx, sql, sql); err != nil {
			return err
		}
	}
	return nil
}

// write returns the statements that write the answers of decisions [M1].
func (s *Store) write(changes []driver.Change) (steps []step) {
	var operations, entries [][]any
	for i := range changes {
		if !changes[i].Write {
			continue
		}
		o := &changes[i].Next
		operations = append(operations, []any{
			(*[16]byte)(&o.ID), int16(o.Status), &o.Result, &o.Reason, (*moment)(&o.SettledAt), &o.SettledBy, int64(o.Fence),
			(*moment)(&o.OwnedSince), (*moment)(&o.LeaseUntil), (*moment)(&o.RecoverAt),
			int64(o.Takeovers), int64(o.Standing), int64(o.Permitted), int16(o.Marks), int64(o.Entries),
		})
		for _, e := range changes[i].Entries {
			entries = append(entries, []any{
				(*[16]byte)(&o.ID), int64(e.Number), (*moment)(&e.At), &e.Type, int64(e.Fence), &e.Source, &e.Outcome, &e.Effect, &e.Reason,
			})
		}
	}
	if operations != nil {
		steps = append(steps, step{sql: s.sql["change"], values: encodeArrays(operations)})
	}
	if entries != nil {
		steps = append(steps, step{sql: s.sql["log"], values: encodeArrays(entries)})
	}
	return steps
}

// TakeOver implements driver.Store. decide must not call the store.
func (s *Store) TakeOver(ctx context.Context, q driver.Stalled, decide driver.Decision) ([]driver.Operation, error) {
	var changed []driver.Operation
	var answer error
	lock, found := s.lock("take_over", q.Kinds, q.Tenants, q.Issuers, q.Limit)
	err := s.change(ctx, owner, lock, func() []step {
		var changes []driver.Change
		for i := 0; i < len(*found) && answer == nil; i++ {
			var c driver.Change
			c, answer = decide((*found)[i].operation, (*found)[i].now)
			if c.Write {
				changes, changed = append(changes, c), append(changed, c.Next)
			}
		}
		return s.write(changes)
	}, step{sql: "SET LOCAL enable_sort = off"}) // the planner expects few stalled operations, and would sort all of them each time
	if err != nil {
		return nil, err
	}
	return changed, answer
}

// Report implements driver.Reporter. It is one statement.
func (s *Store) Report(ctx context.Context, r driver.Report) (bool, error) {
	report := &request{name: "report", rank: owner, lost: driver.ErrUnavailable, id: r.ID, args: []any{
		(*[16]byte)(&r.ID), int64(r.Fence), (*moment)(&r.OwnedSince), int16(r.Status), &r.Result, &r.Reason, &r.Pause,
	}}
	report.final = r.Status.Settled()
	err := s.writes.send(ctx, report)
	return err == nil && report.found, err
}

// Erase implements driver.Store.
func (s *Store) Erase(ctx context.Context, id driver.OperationID, hashes []byte) error {
	v, err := s.present(ctx)
	if err != nil {
		return err
	}
	lock, found := s.lock("lock", [16]byte(id))
	err = s.changes.changeInTurn(ctx, id, lock, func() (steps []step) {
		if o := (*found)[0].operation; !o.Status.Settled() || o.Erased != nil { // hashes of emptied fields would recognize nothing
			return nil
		}
		if s.hasRequests() { // first, because it waits for an answer that can add a grant
			steps = []step{{sql: s.sql["delete_request"], args: []any{[16]byte(id)}}}
		}
		steps = append(steps, step{sql: s.sql["erase"], args: []any{[16]byte(id), hashes}})
		return append(steps, s.record(ctx, v, rules.ErasureEntry(ctx, s.identity, (*found)[0].operation))...)
	})
	switch {
	case err != nil:
		return err
	case len(*found) == 0:
		return driver.Errorf(driver.ErrNotFound, "operation %s doesn't exist", id)
	case !(*found)[0].operation.Status.Settled():
		return driver.Errorf(driver.ErrRefused, "operation %s is %s; erase it when it has a final outcome", id, (*found)[0].operation.Status)
	}
	return nil
}
