package sqlitestore

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit/namedsql"
)

var _ driver.Matcher = (*Store)(nil)

// Match implements [driver.Matcher]. It finds approval requests or operations by their intent, for duplicate
// warnings. If the search stopped at p.Limit rows, end is the time of the last row that it read.
func (s *Store) Match(ctx context.Context, p driver.Pattern) (found []driver.Match, end time.Time, err error) {
	if err := p.Validate(); err != nil {
		return nil, end, err
	}
	err = s.readList(ctx, func(t *txn) (err error) {
		found, end, err = t.match(p)
		return err
	})
	return found, end, err
}

func (t *txn) match(p driver.Pattern) (found []driver.Match, end time.Time, err error) {
	positions := make(map[string]int, len(p.Details))
	for i, details := range slices.Backward(p.Details) {
		positions[details] = i
	}
	lists := []any{jsonList(p.Tenants), jsonList(p.Kinds), jsonList(p.Details)}
	match := func(name namedsql.Name, more ...any) error {
		return t.forEach(name, func(r *row) { found = append(found, r.match(positions)) }, append(lists, more...)...)
	}
	switch {
	case p.Of == driver.AllRequests && !t.hasRequests():
		return nil, end, nil
	case p.Of == driver.UnsettledOperations:
		err = match("match_unsettled")
		return found, end, err
	}
	since, before := p.Since.UnixMicro(), int64(math.MaxInt64)
	if !p.Before.IsZero() {
		before = p.Before.UnixMicro()
	}
	indexedUntil, err := t.indexedUntil(p)
	if err != nil {
		return nil, end, err
	}
	scanFrom := max(since, indexedUntil) // rows from this time on are scanned; earlier ones are looked up in an index
	if err := t.forEach("find_scan_cutoff_"+namedsql.Name(p.Of), func(r *row) {
		end = r.time()
	}, scanFrom, before, int64(p.Limit-1)); err != nil {
		return nil, end, err
	}
	if err := match("match_"+namedsql.Name(p.Of), max(scanFrom, end.UnixMicro()), before); err != nil {
		return nil, end, err
	}
	if !end.IsZero() || scanFrom == since { // a scan that hit its limit covers nothing before end
		return found, end, nil
	}
	hashes := jsonList(t.actionHashes(p.Tenants, p.Kinds, p.Details))
	if err := match("match_indexed_"+namedsql.Name(p.Of), since, min(scanFrom, before), hashes,
		int64(p.Limit)); err != nil {
		return nil, end, err
	}
	if len(found) >= p.Limit { // too many for one call, and only a scan finds the newest ones
		p.UseIndex = false
		return t.match(p)
	}
	return found, end, nil
}

// maxProbedRows limits the unindexed rows that rulesOutDuplicates reads, because a full search would read them again.
const maxProbedRows int64 = 500

// rulesOutDuplicates reports whether it is certain that no other request or operation has req's action [Q13].
func (t *txn) rulesOutDuplicates(req *driver.Request) (certain bool, _ error) {
	requests, err := t.requestIndexProgress()
	if err != nil || !requests.exists {
		return false, err
	}
	operations, err := t.operationIndexProgress()
	if err != nil || !operations.exists {
		return false, err
	}
	tenant, kind, details := req.For.Tenant, req.Intent.Kind, req.Intent.Details
	err = t.forEach("rule_out_duplicates", func(r *row) { certain = r.int() == 1 },
		req.ID[:], tenant, kind, details, t.actionHash(tenant, kind, details),
		requests.indexedUntil, operations.indexedUntilFor([]string{kind}), maxProbedRows)
	return certain, err
}

// indexedUntil returns the time before which an index has all rows that can match p.
func (t *txn) indexedUntil(p driver.Pattern) (int64, error) {
	if !p.UseIndex {
		return math.MinInt64, nil
	}
	if p.Of == driver.AllRequests {
		progress, err := t.requestIndexProgress()
		return progress.indexedUntil, err
	}
	progress, err := t.operationIndexProgress()
	return progress.indexedUntilFor(p.Kinds), err
}

// match reads a search's row. positions has the first index of each of the pattern's details.
func (r *row) match(positions map[string]int) driver.Match {
	return driver.Match{
		Position:  driver.Position{At: r.time(), ID: driver.OperationID(r.blob())},
		Issuer:    r.text(),
		Tenant:    r.text(),
		Kind:      r.text(),
		Details:   positions[r.text()],
		Status:    driver.Status(r.int()),
		SettledAt: r.time(),
		SettledBy: r.text(),
	}
}
