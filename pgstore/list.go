package pgstore

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// query is a statement that reads rows.
type query struct {
	name    string
	args    []any
	rank    rank
	without string // a planner setting to turn off; optional

	// A statement returns no rows if the session is unsafe, so an empty result needs a second check. With oftenEmpty, that check
	// is part of the same round trip.
	oftenEmpty bool
}

// The planner settings that some queries turn off.
const (
	sorting = "enable_sort" // the planner expects few rows, and would read all of them to sort them

	// Only a plain index scan marks dead entries. A bitmap scan of operations_unsettled would visit every operation that has
	// settled since the last vacuum.
	bitmapScans = "enable_bitmapscan"
)

// list runs a query, and converts each row with scan.
func list[T any](ctx context.Context, s *Store, q query, scan func(c columns) T) ([]T, error) {
	return callAs(ctx, s, q.rank, driver.ErrUnavailable, func(ctx context.Context, on session) (items []T, err error) {
		var steps []step
		if q.without != "" {
			steps = append(steps, step{sql: "SELECT set_config('" + q.without + "', 'off', true)"})
		}
		steps = append(steps, step{sql: s.sql[q.name], args: q.args, row: read(func(c columns) { items = append(items, scan(c)) })})
		checked := false
		if q.oftenEmpty {
			steps = append(steps, step{sql: s.sql["session_holds"], row: read(func(columns) { checked = true })})
		}
		err = on.run(ctx, steps...)
		if err == nil && len(items) == 0 && !checked {
			err = s.fault(ctx, on)
		}
		return items, err
	})
}

// Operations implements driver.Store.
func (s *Store) Operations(ctx context.Context, f driver.Filter) (driver.Page[driver.Operation], error) {
	after, err := driver.ParseCursor(f.Cursor)
	if err != nil {
		return driver.Page[driver.Operation]{}, err
	}
	var statuses []int16 // nil selects all
	for _, status := range f.Statuses {
		statuses = append(statuses, int16(status))
	}
	if f.Statuses != nil && statuses == nil {
		statuses = []int16{}
	}
	q := query{name: "operations", rank: lister, args: []any{
		statuses, f.Kinds, f.Tenants, f.Issuers, f.StalledFor, moment(after.At), [16]byte(after.ID), driver.PageSize(f.Limit) + 1,
	}}
	if rules.SelectsOnlyUnsettled(f) {
		q.name, q.without = "unsettled_operations", bitmapScans
	}
	rows, err := list(ctx, s, q, func(c columns) driver.Operation { return c.operation() })
	return driver.PageOf(rows, f.Limit, func(o driver.Operation) driver.Position {
		return driver.Position{At: o.CreatedAt, ID: o.ID}
	}), err
}

// Grants implements driver.Store.
func (s *Store) Grants(ctx context.Context, f driver.GrantFilter) (driver.Page[driver.Known], error) {
	after, err := driver.ParseCursor(f.Cursor)
	if err != nil {
		return driver.Page[driver.Known]{}, err
	}
	args := []any{f.Kinds, f.Tenants, moment(after.At), [16]byte(after.ID), driver.PageSize(f.Limit) + 1}
	rows, err := list(ctx, s, query{name: "grants", args: args, rank: lister}, func(c columns) driver.Known {
		c.next() // the ID
		return c.known()
	})
	return driver.PageOf(rows, f.Limit, func(k driver.Known) driver.Position {
		return driver.Position{At: k.Grant.IssuedAt, ID: k.Grant.ID}
	}), err
}

// Entries implements driver.Store.
func (s *Store) Entries(ctx context.Context, id driver.OperationID) ([]driver.Entry, error) {
	return list(ctx, s, query{name: "entries", args: []any{[16]byte(id)}}, func(c columns) driver.Entry {
		return driver.Entry{
			Number: int(c.number()), At: c.time(), Type: c.text(), Fence: uint64(c.number()),
			Source: c.text(), Outcome: c.text(), Effect: c.text(), Reason: c.text(),
		}
	})
}
