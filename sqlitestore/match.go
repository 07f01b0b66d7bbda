package sqlitestore

import (
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
)

// Match implements [driver.Matcher]. It finds approval requests or operations by their intent, for duplicate warnings.
func (s *Store) Match(ctx context.Context, p driver.Pattern) (found []driver.Match, end time.Time, err error) {
	if err := p.Validate(); err != nil {
		return nil, end, err
	}
	err = s.readList(ctx, func(t *txn) error {
		positions := make(map[string]int, len(p.Details))
		for i, details := range slices.Backward(p.Details) {
			positions[details] = i
		}
		collect := func(r *row) { found = append(found, r.match(positions)) }
		of := storekit.StatementName(p.Of)
		args := []any{jsonList(p.Tenants), jsonList(p.Kinds), jsonList(p.Details), jsonList(t.actionHashes(p))}
		if !p.Newest {
			return t.forEach("match_"+of, collect, append(args, int64(p.Limit))...)
		}
		if err := t.forEach("find_scan_cutoff_"+of, func(r *row) { end = r.time() }, int64(p.Limit-1)); err != nil {
			return err
		}
		return t.forEach("match_newest_"+of, collect, append(args, end.UnixMicro())...)
	})
	return found, end, err
}

// rulesOutDuplicates reports whether it is certain that no other request or operation has req's action [Q13].
func (t *txn) rulesOutDuplicates(req *driver.Request) (certain bool, err error) {
	err = t.forEach("rule_out_duplicates", func(r *row) { certain = r.int() == 1 },
		req.ID[:], t.actionHash(req.For.Tenant, req.Intent.Kind, req.Intent.Details))
	return certain, err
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
