package memstore

import (
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// Find returns a snapshot of the operation, the grant, and the approval request under id. Those that don't exist are
// nil. It implements [driver.Store].
func (s *Store) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return driver.Known{}, err
	}
	defer s.mu.Unlock()
	return s.snapshot(id, now), nil
}

// Change atomically applies decide to an operation, or returns ErrNotFound. It implements [driver.Store]. decide runs
// under the store's lock, and must not call the store.
func (s *Store) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return err
	}
	defer s.mu.Unlock()
	o := s.copyOperation(id)
	if o == nil {
		return driver.Errorf(driver.ErrNotFound, "operation %s doesn't exist", id)
	}
	_, err = s.applyDecision(*o, now, decide)
	return err
}

// applyDecision writes the change that decide returns, even if decide also returns an error. For example, a rejected
// report can still add a log entry.
func (s *Store) applyDecision(o driver.Operation, now time.Time, decide driver.Decision) (driver.Change, error) {
	c, err := decide(o, now)
	if c.Write {
		r := s.rows[o.ID]
		r.operation = cloneOperation(c.Next)
		r.entries = append(r.entries, c.Entries...)
		s.updateIndex(o.ID)
	}
	return c, err
}

// TakeOver applies decide to up to q.Limit operations that are due for recovery, most overdue first, and returns those
// that changed. It implements [driver.Store]. decide runs under the store's lock, and must not call the store.
func (s *Store) TakeOver(ctx context.Context, q driver.Stalled, decide driver.Decision) ([]driver.Operation, error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	due := findOperations(s.open, func(o *driver.Operation) bool {
		return !now.Before(o.RecoverAt) &&
			isSelected(q.Kinds, o.Intent.Kind) &&
			isSelected(q.Tenants, o.Caller.Tenant) &&
			isSelected(q.Issuers, o.Use.Issuer)
	}, func(a, b *driver.Operation) int { return a.RecoverAt.Compare(b.RecoverAt) })
	var changed []driver.Operation
	for _, o := range due[:min(q.Limit, len(due))] {
		c, err := s.applyDecision(*cloneOperation(*o), now, decide)
		if c.Write {
			changed = append(changed, c.Next)
		}
		if err != nil {
			return changed, err
		}
	}
	return changed, nil
}

// Report saves an owner's outcome with a compare-and-swap. It returns false and writes nothing if the owner has
// changed, the status isn't Admitted, or more than one provider call may have been sent. It implements
// [driver.Reporter].
func (s *Store) Report(ctx context.Context, r driver.Report) (bool, error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return false, err
	}
	defer s.mu.Unlock()
	o := s.copyOperation(r.ID)
	if o == nil || o.Fence != r.Fence || !o.OwnedSince.Equal(r.OwnedSince) || // [O1]
		o.Status != driver.Admitted || o.Standing > 1 { // [M3]
		return false, nil
	}
	o.Status, o.Result, o.Reason = r.Status, r.Result, r.Reason
	if o.LeaseUntil.After(now) {
		o.LeaseUntil = now
	}
	if r.Status.Settled() {
		o.Fence++ // [M2]
		o.SettledAt, o.RecoverAt = now, time.Time{}
	} else {
		o.Permitted, o.RecoverAt = 0, now.Add(r.Pause).Truncate(time.Microsecond)
	}
	s.rows[r.ID].operation = cloneOperation(*o)
	s.updateIndex(r.ID)
	return true, nil
}

// Entries returns an operation's log, oldest first. It implements [driver.Store].
func (s *Store) Entries(ctx context.Context, id driver.OperationID) ([]driver.Entry, error) {
	if _, err := s.lock(ctx, driver.ErrUnavailable); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	if r := s.rows[id]; r != nil {
		return slices.Clone(r.entries), nil
	}
	return nil, nil
}

// Operations returns one page of the operations that match f, newest first. It implements [driver.Store].
func (s *Store) Operations(ctx context.Context, f driver.Filter) (driver.Page[driver.Operation], error) {
	var none driver.Page[driver.Operation]
	after, err := driver.ParseCursor(f.Cursor)
	if err != nil {
		return none, err
	}
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return none, err
	}
	defer s.mu.Unlock()
	among := s.rows
	if f.StalledFor != 0 {
		among = s.open
	}
	found := findOperations(among, func(o *driver.Operation) bool {
		return isSelected(f.Statuses, o.Status) && isSelected(f.Kinds, o.Intent.Kind) &&
			isSelected(f.Tenants, o.Caller.Tenant) && isSelected(f.Issuers, o.Use.Issuer) &&
			(f.StalledFor == 0 || now.Sub(o.RecoverAt) >= f.StalledFor) &&
			(f.Cursor == "" || newestFirst(after, positionOf(*o)) < 0)
	}, func(a, b *driver.Operation) int { return newestFirst(positionOf(*a), positionOf(*b)) })
	var rows []driver.Operation
	for _, o := range found {
		rows = append(rows, *cloneOperation(*o))
	}
	return driver.PageOf(rows, f.Limit, positionOf), nil
}

func positionOf(o driver.Operation) driver.Position {
	return driver.Position{At: o.CreatedAt, ID: o.ID}
}

// Grants returns one page of the grants that match f, newest first. It implements [driver.Store].
func (s *Store) Grants(ctx context.Context, f driver.GrantFilter) (driver.Page[driver.Known], error) {
	var none driver.Page[driver.Known]
	after, err := driver.ParseCursor(f.Cursor)
	if err != nil {
		return none, err
	}
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return none, err
	}
	defer s.mu.Unlock()
	position := func(k driver.Known) driver.Position { return driver.Position{At: k.Grant.IssuedAt, ID: k.Grant.ID} }
	var rows []driver.Known
	for id, r := range s.rows {
		if g := r.grant; g != nil && isSelected(f.Tenants, g.For.Tenant) && isSelected(f.Kinds, g.Intent.Kind) {
			if k := s.snapshot(id, now); f.Cursor == "" || newestFirst(after, position(k)) < 0 {
				k.Request = nil // no store lists requests with its grants
				rows = append(rows, k)
			}
		}
	}
	slices.SortFunc(rows, func(a, b driver.Known) int { return newestFirst(position(a), position(b)) })
	return driver.PageOf(rows, f.Limit, position), nil
}
