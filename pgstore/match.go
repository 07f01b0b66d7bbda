package pgstore

import (
	"context"
	"encoding/json"
	"time"

	"github.com/pawl-go/pawl/driver"
)

var _ driver.Matcher = (*Store)(nil)

// Match implements driver.Matcher.
func (s *Store) Match(ctx context.Context, p driver.Pattern) (found []driver.Match, end time.Time, err error) {
	if err := p.Validate(); err != nil {
		return nil, end, err
	}
	details, index := p.Details, operationsByAction
	if p.Of == driver.AllRequests {
		if !s.hasRequests() {
			return nil, end, nil
		}
		details, index = asInRecords(p.Details), requestsByAction
	}
	match := func(name string, as rank, more ...any) ([]driver.Match, error) {
		args := append([]any{p.Tenants, p.Kinds, details}, more...)
		q := query{name: name + string(p.Of), args: args, rank: as, without: bitmapScans, oftenEmpty: true}
		return list(ctx, s, q, func(c columns) driver.Match { return c.match() })
	}
	if p.Of == driver.UnsettledOperations {
		found, err = match("match_", ordinary)
		return found, end, err
	}
	if p.UseIndex && s.hasIndex(index) {
		found, err = match("match_indexed_", ordinary, moment(p.Since), moment(p.Before), p.Limit)
		if err != nil || len(found) < p.Limit {
			return found, end, err
		}
		// The action has too many duplicates for one call, and the index doesn't order them by time.
	}
	skip := query{name: "skip_" + string(p.Of), args: []any{moment(p.Since), moment(p.Before), p.Limit - 1}, rank: lister}
	last, err := list(ctx, s, skip, func(c columns) time.Time { return c.time() })
	if err != nil {
		return nil, end, err
	}
	if end = last[0]; !end.IsZero() {
		p.Since = end
	}
	found, err = match("match_", lister, moment(p.Since), moment(p.Before))
	return found, end, err
}

// Screen implements driver.Screener, and rules out nothing.
//
// Deprecated: Use [Store.Match], which has an index.
func (s *Store) Screen(_ context.Context, requests []*driver.Request, _ int) (unique []bool, end time.Time, _ error) {
	return make([]bool, len(requests)), end, nil
}

// asInRecords returns details as the JSON of a request has them, so that the server needn't parse each record.
func asInRecords(details []string) (quoted []string) {
	for _, d := range details {
		text, _ := json.Marshal(d) // a string can't fail
		quoted = append(quoted, string(text))
	}
	return quoted
}

func (c *columns) match() driver.Match {
	return driver.Match{
		Position:  driver.Position{At: c.time(), ID: c.id()},
		Issuer:    c.text(),
		Tenant:    c.text(),
		Kind:      c.text(),
		Details:   int(c.number()),
		Status:    driver.Status(c.number()),
		SettledAt: c.time(),
		SettledBy: c.text(),
	}
}
