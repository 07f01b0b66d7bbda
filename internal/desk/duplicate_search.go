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

// This file finds duplicates: requests and operations that have the same action as a request, under another ID [Q13].
// A store with an index on intents reads only the matching rows. Other stores scan a time range.

const (
	// maxRequestsPerMatch limits the requests that one store call scans, so that each call is short.
	maxRequestsPerMatch = 20_000

	// maxScannedOperations is how many of the newest operations, across all tenants, a store without an index scans.
	maxScannedOperations = 10_000

	// settledWindow is how long after it settles an operation without a request counts as a duplicate.
	settledWindow = 24 * time.Hour
)

// An action holds the fields that duplicates have in common. The requester is deliberately not one of them.
type action struct {
	tenant string
	intent driver.Intent
}

func actionOf(req *driver.Request) action { return action{tenant: req.For.Tenant, intent: req.Intent} }

// matches is the result of a duplicate search.
type matches struct {
	rows  map[action]map[driver.OperationID]driver.Match
	since time.Time // if not zero, older settled operations weren't searched
}

// findDuplicates returns the requests, unsettled operations, and recently settled operations that have one of the
// actions and are within the gate's limits. now must be a store time from before the call.
func (d *Desk) findDuplicates(ctx context.Context, actions []action, now time.Time) (matches, error) {
	found := matches{rows: map[action]map[driver.OperationID]driver.Match{}}
	pattern := driver.Pattern{UseIndex: true}
	for _, a := range actions {
		found.rows[a] = map[driver.OperationID]driver.Match{}
		pattern.Tenants = appendUnique(pattern.Tenants, a.tenant)
		pattern.Kinds = appendUnique(pattern.Kinds, a.intent.Kind)
		pattern.Details = appendUnique(pattern.Details, a.intent.Details)
	}
	requests, err := d.matchRequests(ctx, pattern, actions, now)
	if err != nil {
		return found, err
	}
	operations, end, err := d.matchOperations(ctx, pattern)
	if err != nil {
		return found, err
	}
	found.since = searchedSince(end)
	operations = slices.DeleteFunc(operations, func(m driver.Match) bool {
		return m.Status == driver.Revoked || m.Status.Settled() && now.Sub(m.SettledAt) > settledWindow
	})
	limits := d.gate.Limits()
	for _, m := range append(requests, operations...) {
		// The pattern matches any combination of its tenants, kinds, and details. rows is nil for a combination that
		// isn't one of the actions.
		rows := found.rows[actionOfMatch(pattern, m)]
		if _, known := rows[m.ID]; rows != nil && !known && limits.Allow(m.Tenant, m.Kind, m.Issuer) {
			rows[m.ID] = m
		}
	}
	return found, nil
}

// searchedSince rounds the time of the last scanned operation up to a second. That operation can belong to another
// tenant, so its exact time must not be revealed [S1].
func searchedSince(end time.Time) time.Time {
	if !end.IsZero() {
		end = end.Truncate(time.Second).Add(time.Second)
	}
	return end
}

// matchOperations returns all matching unsettled operations, and the settled ones that were created at end or later.
func (d *Desk) matchOperations(ctx context.Context, p driver.Pattern) (found []driver.Match, end time.Time, _ error) {
	p.Of = driver.AllOperations
	p.Limit = maxScannedOperations
	found, end, err := d.matchPattern(ctx, p)
	if err != nil || end.IsZero() { // a zero end means that the store searched all operations
		return found, end, err
	}
	p.Of = driver.UnsettledOperations
	unsettled, _, err := d.matchPattern(ctx, p)
	return append(unsettled, found...), end, err
}

func appendUnique(set []string, s string) []string {
	if slices.Contains(set, s) {
		return set
	}
	return append(set, s)
}

func actionOfMatch(p driver.Pattern, m driver.Match) action {
	return action{tenant: m.Tenant, intent: driver.Intent{Kind: m.Kind, Details: p.Details[m.Details]}}
}

// matchRequests returns all matching requests. It skips the time range that earlier searches found to have none, and
// updates that cache.
func (d *Desk) matchRequests(
	ctx context.Context, pattern driver.Pattern, actions []action, now time.Time,
) ([]driver.Match, error) {
	all, err := d.matchAllRequests(ctx, pattern, d.searchCache.lowerBound(actions))
	if err != nil {
		return nil, err
	}
	earliest := map[action]time.Time{}
	for _, a := range actions {
		earliest[a] = now.Add(-lateWriteMargin)
	}
	for _, m := range all {
		if a := actionOfMatch(pattern, m); m.At.Before(earliest[a]) {
			earliest[a] = m.At
		}
	}
	d.searchCache.saveBounds(earliest)
	return all, nil
}

// matchAllRequests returns the matching requests that were submitted at or after since.
func (d *Desk) matchAllRequests(ctx context.Context, pattern driver.Pattern, since time.Time) ([]driver.Match, error) {
	pattern.Of = driver.AllRequests
	pattern.Limit = maxRequestsPerMatch
	pattern.Since = since
	var all []driver.Match
	for {
		found, end, err := d.matchPattern(ctx, pattern)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
		if end.IsZero() {
			return all, nil
		}
		pattern.Before = end
	}
}

// matchPattern calls the store's Match, or emulates it if the store isn't a driver.Matcher.
func (d *Desk) matchPattern(ctx context.Context, p driver.Pattern) ([]driver.Match, time.Time, error) {
	matcher, ok := d.store.(driver.Matcher)
	if !ok {
		return d.matchByListing(ctx, p)
	}
	ctx, cancel := context.WithTimeout(ctx, d.identity.Timings.StoreCallTimeout)
	defer cancel()
	return matcher.Match(ctx, p)
}

// matchByListing emulates driver.Matcher by paging through the store's lists. It applies pattern.Limit only to
// AllOperations, so one call covers all requests in the time range.
func (d *Desk) matchByListing(
	ctx context.Context, pattern driver.Pattern,
) (found []driver.Match, end time.Time, _ error) {
	cursor, read := "", 0
	for {
		page, err := d.listPage(ctx, pattern, cursor)
		if err != nil {
			return nil, end, err
		}
		for _, known := range page.Items {
			m, fits := pattern.Match(known)
			if m.At.Before(pattern.Since) || m.At.Before(end) {
				return found, end, nil
			}
			if fits {
				found = append(found, m)
			}
			if read++; read == pattern.Limit && pattern.Of == driver.AllOperations {
				end = m.At
			}
		}
		if page.Next == "" {
			return found, end, nil
		}
		cursor = page.Next
	}
}

func (d *Desk) listPage(
	ctx context.Context, p driver.Pattern, cursor string,
) (page driver.Page[driver.Known], _ error) {
	ctx, cancel := context.WithTimeout(ctx, d.identity.Timings.StoreCallTimeout)
	defer cancel()
	f := driver.Filter{Cursor: cursor, Limit: storePageSize}
	switch p.Of {
	case driver.AllRequests:
		return d.store.Requests(ctx, driver.RequestFilter{
			Kinds: p.Kinds, Tenants: p.Tenants, Cursor: cursor, Limit: storePageSize,
		})
	case driver.UnsettledOperations:
		f.Statuses = []driver.Status{driver.Admitted, driver.Unknown, driver.NeedsReconciliation, driver.Conflict}
	}
	operations, err := d.gate.Store().Operations(ctx, f)
	for _, op := range operations.Items {
		page.Items = append(page.Items, driver.Known{Operation: &op})
	}
	page.Next = operations.Next
	return page, err
}

const (
	// lateWriteMargin is the period before a search that the next search scans again. It is far longer than a write can
	// take to become visible, and than the store's clock can step back.
	lateWriteMargin = time.Hour

	maxCachedSearches = 20_000 // about 2 MB; a full cache is cleared
)

// A searchCache holds, for each action, a time before which no request has that action. It shortens scans on stores
// without an index, and never changes a result.
//
// Entries can't become stale, because a request's intent never changes, and every version of Pawl stamps a submission
// with the store's current time.
type searchCache struct {
	mu       sync.Mutex
	earliest map[[sha256.Size]byte]time.Time
}

func (a action) key() [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%s", a.tenant, a.intent.Kind, a.intent.Details))
}

// lowerBound returns a time before which no request has any of the actions. It is zero if an action isn't cached.
func (s *searchCache) lowerBound(actions []action) time.Time {
	var times []time.Time
	for _, a := range actions {
		key := a.key()
		s.mu.Lock()
		times = append(times, s.earliest[key])
		s.mu.Unlock()
	}
	return slices.MinFunc(times, time.Time.Compare)
}

func (s *searchCache) saveBounds(earliest map[action]time.Time) {
	for a, at := range earliest {
		key := a.key()
		s.mu.Lock()
		if s.earliest == nil || len(s.earliest) >= maxCachedSearches {
			s.earliest = map[[sha256.Size]byte]time.Time{}
		}
		s.earliest[key] = at
		s.mu.Unlock()
	}
}
