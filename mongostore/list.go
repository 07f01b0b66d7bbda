package mongostore

import (
	"context"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// The fields by which lists are sorted.
const (
	createdAt = "operation.createdat"
	issuedAt  = "grant.issuedat"
	askedAt   = "request.askedat"
)

// listing is one page of rows, in the order of driver.Position.
type listing struct {
	by, cursor string
	limit      int
	filter     func(view) bson.D
	urgent     bool // an action waits for the rows
}

// list reads a listing, and converts each row with item.
func list[T any](ctx context.Context, s *Store, l listing, item func(*row, view) T) ([]T, error) {
	by, cursor := l.by, l.cursor
	after, err := driver.ParseCursor(cursor)
	if err != nil {
		return nil, err
	}
	place := doc(by, doc("$gt", 0)) // as in the partial index
	if cursor != "" {
		place = doc(by, doc("$gt", 0, "$lte", after.At), "$nor", bson.A{doc(by, after.At, "_id", doc("$gte", after.ID))})
	}
	read := viewedList[[]T]
	if l.urgent {
		read = viewed
	}
	return read(ctx, s, func(ctx context.Context, v view) (items []T, _ error) {
		rows, err := s.search(ctx, append(place, l.filter(v)...), doc(by, -1, "_id", -1), l.limit)
		for _, r := range rows {
			items = append(items, item(r, v))
		}
		return items, err
	})
}

func operationsOf(kinds, tenants, issuers []string) bson.D {
	return slices.Concat(among("operation.intent.kind", kinds), among("operation.caller.tenant", tenants), among("operation.use.issuer", issuers))
}

func grantsOf(kinds, tenants []string) bson.D {
	return append(among("grant.intent.kind", kinds), among("grant.for.tenant", tenants)...)
}

// Operations implements driver.Store.
func (s *Store) Operations(ctx context.Context, f driver.Filter) (driver.Page[driver.Operation], error) {
	l := listing{by: createdAt, cursor: f.Cursor, limit: driver.PageSize(f.Limit) + 1}
	l.filter = func(v view) bson.D {
		filter := append(operationsOf(f.Kinds, f.Tenants, f.Issuers), among("status", f.Statuses)...)
		switch {
		case f.StalledFor != 0:
			return append(filter, doc("phase", phaseOpen, "since", doc("$lte", v.now.Add(-f.StalledFor)))...)
		case rules.SelectsOnlyUnsettled(f):
			return append(filter, unsettled()...) // for the index
		}
		return filter
	}
	found, err := list(ctx, s, l, func(r *row, _ view) driver.Operation { return *r.Operation })
	return driver.PageOf(found, f.Limit, func(o driver.Operation) driver.Position { return driver.Position{At: o.CreatedAt, ID: o.ID} }), err
}

// Grants implements driver.Store.
func (s *Store) Grants(ctx context.Context, f driver.GrantFilter) (driver.Page[driver.Known], error) {
	l := listing{by: issuedAt, cursor: f.Cursor, limit: driver.PageSize(f.Limit) + 1}
	l.filter = func(view) bson.D { return grantsOf(f.Kinds, f.Tenants) }
	found, err := list(ctx, s, l, func(r *row, v view) driver.Known {
		r.Request = nil
		return r.known(v)
	})
	return driver.PageOf(found, f.Limit, func(k driver.Known) driver.Position { return driver.Position{At: k.Grant.IssuedAt, ID: k.Grant.ID} }), err
}

// Requests implements driver.Approver.
func (s *Store) Requests(ctx context.Context, f driver.RequestFilter) (driver.Page[driver.Known], error) {
	l := listing{by: askedAt, cursor: f.Cursor, limit: driver.PageSize(f.Limit) + 1, urgent: f.Stage == driver.StageApproved} // [Q9]
	l.filter = func(v view) bson.D {
		return slices.Concat(v.atStage(f.Stage),
			among("request.intent.kind", f.Kinds), among("request.for.tenant", f.Tenants), among("request.for.principal", f.Principals))
	}
	found, err := list(ctx, s, l, (*row).known)
	return driver.PageOf(found, f.Limit, func(k driver.Known) driver.Position { return driver.Position{At: k.Request.AskedAt, ID: k.Request.ID} }), err
}

// atStage selects the requests at a stage. Zero selects all.
func (v view) atStage(stage driver.Stage) bson.D {
	if stage == 0 {
		return nil
	}
	return doc("stage", stage, "stageuntil", doc("$gt", v.now), "request.epoch", v.Epoch.Number) // [Q8]
}

// Scan implements driver.Scanner.
func (s *Store) Scan(ctx context.Context, q driver.Scan) ([]driver.Brief, error) {
	if _, err := q.Start(); err != nil {
		return nil, err
	}
	by, filter := createdAt, operationsOf(q.Kinds, q.Tenants, q.Issuers)
	switch q.Of {
	case driver.UnsettledOperations:
		filter = append(filter, unsettled()...)
	case driver.MarkedOperations:
		filter = append(filter, marked()...)
	case driver.AllGrants:
		by, filter = issuedAt, append(grantsOf(q.Kinds, q.Tenants), among("grant.use.issuer", q.Issuers)...)
	}
	l := listing{by: by, cursor: q.Cursor, limit: q.Limit, filter: func(view) bson.D { return filter }}
	return list(ctx, s, l, func(r *row, _ view) driver.Brief {
		if q.Of != driver.AllGrants {
			return r.Operation.Brief()
		}
		b := r.Grant.Brief()
		b.Used = r.Operation != nil
		return b
	})
}
