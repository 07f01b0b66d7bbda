package mongostore

import (
	"context"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
)

var _ driver.Matcher = (*Store)(nil)

// Match implements driver.Matcher.
func (s *Store) Match(ctx context.Context, p driver.Pattern) ([]driver.Match, time.Time, error) {
	if err := p.Validate(); err != nil {
		return nil, time.Time{}, err
	}
	type result struct {
		found []driver.Match
		end   time.Time
	}
	r, err := viewedList(ctx, s, func(ctx context.Context, _ view) (r result, err error) {
		rows := unsettled()
		switch {
		case p.UseIndex && p.Of == driver.AllRequests && s.examined.Load().indexes[actionIndex]:
			rows = period(askedAt, p.Since, p.Before)
		case p.Of != driver.UnsettledOperations:
			if rows, r.end, err = s.newest(ctx, p); err != nil {
				return r, err
			}
		}
		r.found, err = s.matches(ctx, p, rows)
		return r, err
	})
	return r.found, r.end, err
}

// period selects the rows whose field has a time from since until before before. A zero time is no bound.
func period(field string, since, before time.Time) bson.D {
	bounds := doc("$gt", 0) // as in the partial indexes
	if !since.IsZero() {
		bounds = append(bounds, doc("$gte", since)...)
	}
	if !before.IsZero() {
		bounds = append(bounds, doc("$lt", before)...)
	}
	return doc(field, bounds)
}

// newest selects the rows of a period that a pattern's limit allows. end is the time of the last one, if there can be more.
func (s *Store) newest(ctx context.Context, p driver.Pattern) (_ bson.D, end time.Time, _ error) {
	by := createdAt
	if p.Of == driver.AllRequests {
		by = askedAt
	}
	last, err := aggregate[struct{ At time.Time }](ctx, s, local,
		doc("$match", period(by, p.Since, p.Before)),
		doc("$sort", doc(by, -1)),
		doc("$skip", p.Limit-1),
		doc("$limit", 1),
		doc("$project", doc("_id", 0, "at", "$"+by)))
	if len(last) == 0 {
		return period(by, p.Since, p.Before), end, err
	}
	return period(by, last[0].At, p.Before), last[0].At, err
}

// matches returns those of some rows that fit a pattern.
func (s *Store) matches(ctx context.Context, p driver.Pattern, rows bson.D) (found []driver.Match, _ error) {
	if len(p.Tenants) == 0 || len(p.Kinds) == 0 || len(p.Details) == 0 {
		return nil, nil
	}
	intent, tenant := "operation.intent", "operation.caller.tenant"
	if p.Of == driver.AllRequests {
		intent, tenant = "request.intent", "request.for.tenant"
	}
	filter := slices.Concat(rows, among(tenant, p.Tenants), among(intent+".kind", p.Kinds), among(intent+".details", p.Details))
	index := doc("$indexOfArray", bson.A{doc("$literal", p.Details), "$" + intent + ".details"})
	large := bson.A{
		"row.operation.intent.details", "row.operation.result", "row.entries", "row.grant",
		"row.request.intent.details", "row.request.ordered", "row.request.log",
	}
	list, err := aggregate[struct {
		Row     row
		Details int
	}](ctx, s, local, doc("$match", filter), doc("$project", doc("row", "$$ROOT", "details", index)), doc("$unset", large))
	for _, item := range list {
		m, _ := p.Match(driver.Known{Operation: item.Row.Operation, Request: item.Row.Request})
		m.Details = item.Details
		found = append(found, m)
	}
	return found, err
}
