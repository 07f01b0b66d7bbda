package sqlitestore

import (
	"context"
	"errors"
	"math"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// read runs f in a snapshot. Nothing is ever performed because of what it returns [A3].
func (s *Store) read(ctx context.Context, f func(*txn) error) error {
	if err := s.enter(ctx, driver.ErrUnavailable); err != nil {
		return err
	}
	defer s.calls.Done()
	return answer(s.snapshot(ctx, f), driver.ErrUnavailable)
}

// readList is read for a list, which can be slow, and so must not take the connections that actions need.
func (s *Store) readList(ctx context.Context, f func(*txn) error) error {
	select {
	case s.lists <- struct{}{}:
		defer func() { <-s.lists }()
	case <-ctx.Done():
		return answer(ctx.Err(), driver.ErrUnavailable)
	}
	return s.read(ctx, f)
}

func (s *Store) snapshot(ctx context.Context, f func(*txn) error) error {
	pooled, err := s.pool.Conn(ctx)
	if err != nil {
		return err
	}
	defer pooled.Close()
	return pooled.Raw(func(c any) error {
		on := c.(*conn)
		if err := s.writer.files.inPlace(on); err != nil {
			return err
		}
		return s.writer.files.whenFree(ctx, func() error { // only the first statement can find the file locked
			if _, err := on.exec(context.Background(), "BEGIN"); err != nil {
				return err
			}
			err := on.run(ctx, s.writer.hooks, f)
			_, ended := on.exec(context.Background(), "ROLLBACK")
			return errors.Join(err, ended)
		})
	})
}

// Find implements driver.Store.
func (s *Store) Find(ctx context.Context, id driver.OperationID) (known driver.Known, err error) {
	err = s.read(ctx, func(t *txn) (err error) {
		known, err = s.find(t, id)
		return err
	})
	return known, err
}

// find returns what is known under an ID. It adds the limits for grants unless they are those of the store's identity.
// Another process can have changed them since the store was opened.
func (s *Store) find(t *txn, id driver.OperationID) (driver.Known, error) {
	known, err := t.known(id)
	if err != nil {
		return known, err
	}
	opened, now := &s.identity.Timings, t.limits
	if len(now.Former) > 0 || now.MaxGrantLifetime != opened.MaxGrantLifetime ||
		now.AdmissionLeeway != opened.AdmissionLeeway || now.IssueSkew != opened.IssueSkew {
		known.Limits = now
	}
	return known, nil
}

// Entries implements driver.Store.
func (s *Store) Entries(ctx context.Context, id driver.OperationID) (entries []driver.Entry, err error) {
	err = s.read(ctx, func(t *txn) error {
		return t.each("list_entries", func(r *row) { entries = append(entries, r.entry()) }, id[:])
	})
	return entries, err
}

// after returns the time and ID of a cursor, as a list's statement compares them.
func after(cursor string) (at int64, id []byte, err error) {
	if cursor == "" {
		return math.MaxInt64, nil, nil
	}
	p, err := driver.ParseCursor(cursor)
	return p.At.UnixMicro(), p.ID[:], err
}

// Operations implements driver.Store.
func (s *Store) Operations(ctx context.Context, f driver.Filter) (page driver.Page[driver.Operation], err error) {
	at, id, err := after(f.Cursor)
	if err != nil {
		return page, err
	}
	name := "list_operations"
	if rules.SelectsOnlyUnsettled(f) {
		name = "list_unsettled"
	}
	var rows []driver.Operation
	err = s.readList(ctx, func(t *txn) error {
		var dueBy any
		if f.StalledFor > 0 {
			dueBy = micros(t.now.Add(-f.StalledFor))
		}
		return t.each(name, func(r *row) { rows = append(rows, r.operation()) },
			at, id, list(f.Statuses), list(f.Kinds), list(f.Tenants), list(f.Issuers), int64(driver.PageSize(f.Limit)+1), dueBy)
	})
	return driver.PageOf(rows, f.Limit, func(o driver.Operation) driver.Position {
		return driver.Position{At: o.CreatedAt, ID: o.ID}
	}), err
}

// Grants implements driver.Store.
func (s *Store) Grants(ctx context.Context, f driver.GrantFilter) (page driver.Page[driver.Known], err error) {
	at, id, err := after(f.Cursor)
	if err != nil {
		return page, err
	}
	var rows []driver.Known
	err = s.readList(ctx, func(t *txn) error {
		err := t.each("list_grants", func(r *row) {
			g := r.grant()
			rows = append(rows, driver.Known{Grant: &g, Now: t.now, Epoch: t.epoch})
		}, at, id, list(f.Kinds), list(f.Tenants), int64(driver.PageSize(f.Limit)+1))
		for i := range rows {
			if err == nil {
				rows[i].Operation, err = t.operation(rows[i].Grant.ID)
			}
		}
		return err
	})
	return driver.PageOf(rows, f.Limit, func(k driver.Known) driver.Position {
		return driver.Position{At: k.Grant.IssuedAt, ID: k.Grant.ID}
	}), err
}
