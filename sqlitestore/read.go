package sqlitestore

import (
	"context"
	"errors"
	"math"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// read runs f in a read-only snapshot on a pooled connection. Pawl never calls a provider based only on such a
// read; that always takes a committed write [A3].
func (s *Store) read(ctx context.Context, f func(*txn) error) error {
	if err := s.beginCall(ctx, driver.ErrUnavailable); err != nil {
		return err
	}
	defer s.calls.Done()
	return classifyError(s.runInSnapshot(ctx, f), driver.ErrUnavailable)
}

// readList is like read, but limits concurrency, so that slow list queries can't take the connections that
// actions need.
func (s *Store) readList(ctx context.Context, f func(*txn) error) error {
	select {
	case s.listSlots <- struct{}{}:
		defer func() { <-s.listSlots }()
	case <-ctx.Done():
		return classifyError(ctx.Err(), driver.ErrUnavailable)
	}
	return s.read(ctx, f)
}

func (s *Store) runInSnapshot(ctx context.Context, f func(*txn) error) error {
	pooled, err := s.pool.Conn(ctx)
	if err != nil {
		return err
	}
	defer pooled.Close()
	return pooled.Raw(func(c any) error {
		rawConn := c.(*conn)
		if err := s.writer.files.checkFilesUnmoved(rawConn); err != nil {
			return err
		}
		// Retrying f is safe, because only the first statement can find the file locked.
		return s.writer.files.retryWhileBusy(ctx, func() error {
			if _, err := rawConn.exec(context.Background(), "BEGIN"); err != nil {
				return err
			}
			err := rawConn.runJobs(ctx, s.writer.hooks, f)
			_, rollbackErr := rawConn.exec(context.Background(), "ROLLBACK")
			return errors.Join(err, rollbackErr)
		})
	})
}

// Find implements [driver.Store]. It returns the operation, grant, and approval request with an ID.
func (s *Store) Find(ctx context.Context, id driver.OperationID) (known driver.Known, err error) {
	err = s.read(ctx, func(t *txn) (err error) {
		known, err = s.find(t, id)
		return err
	})
	return known, err
}

// find returns the records with an ID. It sets Known.Limits if the current limits for grants differ from those in
// s.identity, which happens if they were changed, possibly by another process after this one opened the store.
func (s *Store) find(t *txn, id driver.OperationID) (driver.Known, error) {
	known, err := t.findKnown(id)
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

// Entries implements [driver.Store]. It returns an operation's log, oldest entry first.
func (s *Store) Entries(ctx context.Context, id driver.OperationID) (entries []driver.Entry, err error) {
	err = s.read(ctx, func(t *txn) error {
		return t.forEach("list_entries", func(r *row) { entries = append(entries, r.entry()) }, id[:])
	})
	return entries, err
}

// parseCursor converts a page cursor to the time and ID arguments of a list query. An empty cursor selects the
// first page.
func parseCursor(cursor string) (at int64, id []byte, err error) {
	if cursor == "" {
		return math.MaxInt64, nil, nil
	}
	p, err := driver.ParseCursor(cursor)
	return p.At.UnixMicro(), p.ID[:], err
}

// Operations implements [driver.Store]. It returns a page of operations, newest first.
func (s *Store) Operations(ctx context.Context, f driver.Filter) (page driver.Page[driver.Operation], err error) {
	at, id, err := parseCursor(f.Cursor)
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
		return t.forEach(name, func(r *row) { rows = append(rows, r.operation()) },
			at, id, jsonList(f.Statuses), jsonList(f.Kinds), jsonList(f.Tenants), jsonList(f.Issuers),
			int64(driver.PageSize(f.Limit)+1), dueBy)
	})
	return driver.PageOf(rows, f.Limit, func(o driver.Operation) driver.Position {
		return driver.Position{At: o.CreatedAt, ID: o.ID}
	}), err
}

// Grants implements [driver.Store]. It returns a page of grants with their operations, newest first.
func (s *Store) Grants(ctx context.Context, f driver.GrantFilter) (page driver.Page[driver.Known], err error) {
	at, id, err := parseCursor(f.Cursor)
	if err != nil {
		return page, err
	}
	var rows []driver.Known
	err = s.readList(ctx, func(t *txn) error {
		err := t.forEach("list_grants", func(r *row) {
			g := r.grant()
			rows = append(rows, driver.Known{Grant: &g, Now: t.now, Epoch: t.epoch})
		}, at, id, jsonList(f.Kinds), jsonList(f.Tenants), int64(driver.PageSize(f.Limit)+1))
		for i := range rows {
			if err == nil {
				rows[i].Operation, err = t.findOperation(rows[i].Grant.ID)
			}
		}
		return err
	})
	return driver.PageOf(rows, f.Limit, func(k driver.Known) driver.Position {
		return driver.Position{At: k.Grant.IssuedAt, ID: k.Grant.ID}
	}), err
}
