package memstore

import (
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// Find implements driver.Store.
func (s *Store) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return driver.Known{}, err
	}
	defer s.mu.Unlock()
	return s.known(id, now), nil
}

// Change implements driver.Store. decide must not call the store.
func (s *Store) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return err
	}
	defer s.mu.Unlock()
	o := s.operation(id)
	if o == nil {
		return driver.Errorf(driver.ErrNotFound, "operation %s doesn't exist", id)
	}
	_, err = s.decide(*o, now, decide)
	return err
}

// decide calls a decision and writes its answer, also beside an error.
func (s *Store) decide(o driver.Operation, now time.Time, decide driver.Decision) (driver.Change, error) {
	c, err := decide(o, now)
	if c.Write {
		r := s.rows[o.ID]
		r.operation = clone(c.Next)
		r.entries = append(r.entries, c.Entries...)
		s.file(o.ID)
	}
	return c, err
}

// TakeOver implements driver.Store. decide must not call the store.
func (s *Store) TakeOver(ctx context.Context, q driver.Stalled, decide driver.Decision) ([]driver.Operation, error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	due := operations(s.open, func(o *driver.Operation) bool {
		return !now.Before(o.RecoverAt) &&
			selected(q.Kinds, o.Intent.Kind) && selected(q.Tenants, o.Caller.Tenant) && selected(q.Issuers, o.Use.Issuer)
	}, func(a, b *driver.Operation) int { return a.RecoverAt.Compare(b.RecoverAt) })
	var changed []driver.Operation
	for _, o := range due[:min(q.Limit, len(due))] {
		c, err := s.decide(*clone(*o), now, decide)
		if c.Write {
			changed = append(changed, c.Next)
		}
		if err != nil {
			return changed, err
		}
	}
	return changed, nil
}

// Report implements driver.Reporter.
func (s *Store) Report(ctx context.Context, r driver.Report) (bool, error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return false, err
	}
	defer s.mu.Unlock()
	o := s.operation(r.ID)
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
	s.rows[r.ID].operation = clone(*o)
	s.file(r.ID)
	return true, nil
}

// Entries implements driver.Store.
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

// Operations implements driver.Store.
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
	found := operations(among, func(o *driver.Operation) bool {
		return selected(f.Statuses, o.Status) && selected(f.Kinds, o.Intent.Kind) &&
			selected(f.Tenants, o.Caller.Tenant) && selected(f.Issuers, o.Use.Issuer) &&
			(f.StalledFor == 0 || now.Sub(o.RecoverAt) >= f.StalledFor) &&
			(f.Cursor == "" || newestFirst(after, placeOf(*o)) < 0)
	}, func(a, b *driver.Operation) int { return newestFirst(placeOf(*a), placeOf(*b)) })
	var rows []driver.Operation
	for _, o := range found {
		rows = append(rows, *clone(*o))
	}
	return driver.PageOf(rows, f.Limit, placeOf), nil
}

func placeOf(o driver.Operation) driver.Position { return driver.Position{At: o.CreatedAt, ID: o.ID} }

// Grants implements driver.Store.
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
	place := func(k driver.Known) driver.Position { return driver.Position{At: k.Grant.IssuedAt, ID: k.Grant.ID} }
	var rows []driver.Known
	for id, r := range s.rows {
		if g := r.grant; g != nil && selected(f.Tenants, g.For.Tenant) && selected(f.Kinds, g.Intent.Kind) {
			if k := s.known(id, now); f.Cursor == "" || newestFirst(after, place(k)) < 0 {
				rows = append(rows, k)
			}
		}
	}
	slices.SortFunc(rows, func(a, b driver.Known) int { return newestFirst(place(a), place(b)) })
	return driver.PageOf(rows, f.Limit, place), nil
}
