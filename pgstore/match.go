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
	args := []any{p.Tenants, p.Kinds, p.Details}
	if p.Of == driver.AllRequests {
		if !s.hasRequests() {
			return nil, end, nil
		}
		args[2] = asInRecords(p.Details)
	}
	if p.Of != driver.UnsettledOperations {
		last, err := list(ctx, s, func(c columns) time.Time { return c.time() }, "skip_"+string(p.Of),
			moment(p.Since), moment(p.Before), p.Limit-1)
		if err != nil {
			return nil, end, err
		}
		if end = last[0]; !end.IsZero() {
			p.Since = end
		}
		args = append(args, moment(p.Since), moment(p.Before))
	}
	found, err = list(ctx, s, func(c columns) driver.Match { return c.match() }, "match_"+string(p.Of), args...)
	return found, end, err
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
