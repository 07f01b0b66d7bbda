package desk

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// This file finds the rows that have the same action as a request [Q13]. A store that has an index of intents reads only those.
// Any other store reads the rows of a period, and returns those that fit.

const (
	requestsAtOnce = 20_000 // so that no call to the store takes long
	operationsRead = 10_000 // the newest, of all tenants, if the store has no index for them

	// lately is how long a settled operation without a request still counts.
	lately = 24 * time.Hour
)

// action is what two requests must share to be the same action. The asker is no part of it.
type action struct {
	tenant string
	intent driver.Intent
}

func actionOf(q *driver.Request) action { return action{tenant: q.For.Tenant, intent: q.Intent} }

// matches are the rows that a search found, for each action by ID.
type matches struct {
	rows  map[action]map[driver.OperationID]driver.Match
	since time.Time // unless it is zero, earlier settled operations weren't read
}

// search finds each request and each unsettled operation of some actions, and the settled operations among the newest.
// now is the store's time before the call.
func (d *Desk) search(ctx context.Context, actions []action, now time.Time) (matches, error) {
	found := matches{rows: map[action]map[driver.OperationID]driver.Match{}}
	p := driver.Pattern{UseIndex: true}
	for _, a := range actions {
		found.rows[a] = map[driver.OperationID]driver.Match{}
		p.Tenants = with(p.Tenants, a.tenant)
		p.Kinds = with(p.Kinds, a.intent.Kind)
		p.Details = with(p.Details, a.intent.Details)
	}
	requests, err := d.matchRequests(ctx, p, actions, now)
	if err != nil {
		return found, err
	}
	operations, end, err := d.matchOperations(ctx, p)
	if err != nil {
		return found, err
	}
	found.since = searchedSince(end)
	operations = slices.DeleteFunc(operations, func(m driver.Match) bool {
		return m.Status == driver.Revoked || m.Status.Settled() && now.Sub(m.SettledAt) > lately
	})
	limits := d.gate.Limits()
	for _, m := range append(requests, operations...) {
		rows := found.rows[actionIn(p, m)] // nil for the details of one action in the tenant of another
		if _, known := rows[m.ID]; rows != nil && !known && limits.Allow(m.Tenant, m.Kind, m.Issuer) {
			rows[m.ID] = m
		}
	}
	return found, nil
}

// searchedSince rounds the time of the last operation that was read, because it can be another tenant's [S1].
func searchedSince(end time.Time) time.Time {
	if !end.IsZero() {
		end = end.Truncate(time.Second).Add(time.Second)
	}
	return end
}

// matchOperations finds all unsettled operations, and the settled ones that were created at end or later.
func (d *Desk) matchOperations(ctx context.Context, p driver.Pattern) (found []driver.Match, end time.Time, _ error) {
	p.Of = driver.AllOperations
	p.Limit = operationsRead
	found, end, err := d.match(ctx, p)
	if err != nil || end.IsZero() { // without an end, the store has searched all operations
		return found, end, err
	}
	p.Of = driver.UnsettledOperations
	unsettled, _, err := d.match(ctx, p)
	return append(unsettled, found...), end, err
}

func with(set []string, s string) []string {
	if slices.Contains(set, s) {
		return set
	}
	return append(set, s)
}

func actionIn(p driver.Pattern, m driver.Match) action {
	return action{tenant: m.Tenant, intent: driver.Intent{Kind: m.Kind, Details: p.Details[m.Details]}}
}

// matchRequests reads all requests, except those that an earlier search has ruled out.
func (d *Desk) matchRequests(ctx context.Context, p driver.Pattern, actions []action, now time.Time) ([]driver.Match, error) {
	p.Of = driver.AllRequests
	p.Limit = requestsAtOnce
	p.Since = d.searches.since(actions)
	var all []driver.Match
	for {
		found, end, err := d.match(ctx, p)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
		if end.IsZero() {
			break
		}
		p.Before = end
	}
	first := map[action]time.Time{}
	for _, a := range actions {
		first[a] = now.Add(-lateWrites)
	}
	for _, m := range all {
		if a := actionIn(p, m); m.At.Before(first[a]) {
			first[a] = m.At
		}
	}
	d.searches.remember(first)
	return all, nil
}

// match is driver.Matcher.Match for each store.
func (d *Desk) match(ctx context.Context, p driver.Pattern) ([]driver.Match, time.Time, error) {
	matcher, ok := d.store.(driver.Matcher)
	if !ok {
		return d.matchInLists(ctx, p)
	}
	ctx, cancel := context.WithTimeout(ctx, d.identity.Timings.StoreCallTimeout)
	defer cancel()
	return matcher.Match(ctx, p)
}

// matchInLists is match for a store that can't compare intents. It reads all of a period's requests at once.
func (d *Desk) matchInLists(ctx context.Context, p driver.Pattern) (found []driver.Match, end time.Time, _ error) {
	cursor, read := "", 0
	for {
		page, err := d.pageOf(ctx, p, cursor)
		if err != nil {
			return nil, end, err
		}
		for _, k := range page.Items {
			m, fits := p.Match(k)
			if m.At.Before(p.Since) || m.At.Before(end) {
				return found, end, nil
			}
			if fits {
				found = append(found, m)
			}
			if read++; read == p.Limit && p.Of == driver.AllOperations {
				end = m.At
			}
		}
		if page.Next == "" {
			return found, end, nil
		}
		cursor = page.Next
	}
}

func (d *Desk) pageOf(ctx context.Context, p driver.Pattern, cursor string) (page driver.Page[driver.Known], _ error) {
	ctx, cancel := context.WithTimeout(ctx, d.identity.Timings.StoreCallTimeout)
	defer cancel()
	f := driver.Filter{Cursor: cursor, Limit: storePage}
	switch p.Of {
	case driver.AllRequests:
		return d.store.Requests(ctx, driver.RequestFilter{Kinds: p.Kinds, Tenants: p.Tenants, Cursor: cursor, Limit: storePage})
	case driver.UnsettledOperations:
		f.Statuses = []driver.Status{driver.Admitted, driver.Unknown, driver.NeedsReconciliation, driver.Conflict}
	}
	operations, err := d.gate.Store().Operations(ctx, f)
	for _, o := range operations.Items {
		page.Items = append(page.Items, driver.Known{Operation: &o})
	}
	page.Next = operations.Next
	return page, err
}

const (
	// lateWrites is far longer than a write can take to become visible, and than the store's clock can step back.
	lateWrites = time.Hour

	mostSearches = 20_000 // about 2 MB
)

// searches remembers for each action a time before which no request has it. That stays true, because a request's intent
// never changes, and each version of Pawl gives it the store's present time. It changes no result, and saves work
// on a store without an index.
type searches struct {
	mu    sync.Mutex
	first map[[sha256.Size]byte]time.Time
}

func (a action) key() [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%s", a.tenant, a.intent.Kind, a.intent.Details))
}

// since returns a time before which no request has one of the actions. It is zero if one of them is new.
func (s *searches) since(actions []action) time.Time {
	var times []time.Time
	for _, a := range actions {
		key := a.key()
		s.mu.Lock()
		times = append(times, s.first[key])
		s.mu.Unlock()
	}
	return slices.MinFunc(times, time.Time.Compare)
}

func (s *searches) remember(first map[action]time.Time) {
	for a, at := range first {
		key := a.key()
		s.mu.Lock()
		if s.first == nil || len(s.first) >= mostSearches {
			s.first = map[[sha256.Size]byte]time.Time{}
		}
		s.first[key] = at
		s.mu.Unlock()
	}
}
