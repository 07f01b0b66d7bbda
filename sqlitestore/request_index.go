package sqlitestore

import (
	"context"
	"encoding/binary"
	"math"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file maintains pawl_request_index. Older versions write requests without updating it, so no write of a request can be relied
// on to do so. Instead, the index catches up in the order of asked_at, and records how far it has got. A query uses the index up to
// that point, and scans the requests after it. This misses nothing, because a request always gets the store's present time, which
// never goes back within an epoch [Q13].

// indexChunk is how many requests one transaction indexes or checks, while admissions wait for it.
const indexChunk int64 = 256

// indexProgress is the row of pawl_request_index_progress. Its times are in microseconds.
type indexProgress struct {
	exists       bool // the file has the tables
	indexedUntil int64
	indexedID    []byte
	failedFrom   int64
	sweptID      []byte
}

func noProgress() indexProgress {
	return indexProgress{indexedUntil: math.MinInt64, indexedID: []byte{}, failedFrom: math.MinInt64, sweptID: []byte{}}
}

func (p indexProgress) started() bool { return p.indexedUntil != math.MinInt64 }

// indexProgress returns how far the index has caught up. Without its tables, or in a new epoch, it covers nothing.
func (t *txn) indexProgress() (p indexProgress, err error) {
	p = noProgress()
	if !t.hasRequests() {
		return p, nil
	}
	p.exists, err = t.has(t.ctx, requestIndex())
	if err != nil || !p.exists {
		return p, err
	}
	err = t.each("find_index_progress", func(r *row) {
		p.indexedUntil = r.int()
		p.indexedID = r.blob()
		p.failedFrom = r.int()
		p.sweptID = r.blob()
	}, t.epoch.Number)
	return p, err
}

func (t *txn) saveProgress(p indexProgress) error {
	_, err := t.write("put_index_progress", t.epoch.Number, p.indexedUntil, p.indexedID, p.failedFrom, p.sweptID)
	return err
}

// The fields of a request that the index has. The hashes in existing files depend on these strings.
const (
	byPrincipal = "principal"
	byTenant    = "tenant"
	byKind      = "kind"
	byDetails   = "details"
)

// indexHash returns the hash of a field's value. It is keyed, so that nobody can choose values that collide.
func (t *txn) indexHash(field, value string) int64 {
	sum := rules.KeyedHash(t.identity.Secret, "request index "+field, value)
	return int64(binary.BigEndian.Uint64(sum[:]))
}

// actionHashes returns the hash of each combination of a tenant, a kind, and details.
func (t *txn) actionHashes(tenants, kinds, details []string) []int64 {
	hashes := []int64{}
	for _, d := range details {
		ofDetails := t.indexHash(byDetails, d)
		for _, tenant := range tenants {
			for _, kind := range kinds {
				hashes = append(hashes, ofDetails^t.indexHash(byTenant, tenant)^t.indexHash(byKind, kind))
			}
		}
	}
	return hashes
}

// catchUp indexes the next requests, and reports whether more remain.
func (t *txn) catchUp() (more bool, _ error) {
	p, err := t.indexProgress()
	if err != nil || !p.exists {
		return false, err
	}
	moreRequests, err := t.indexRequests(&p)
	if err != nil {
		return false, err
	}
	moreNotices, err := t.skipUnfailedNotices(&p)
	if err != nil {
		return false, err
	}
	return moreRequests || moreNotices, t.saveProgress(p)
}

func (t *txn) indexRequests(p *indexProgress) (more bool, _ error) {
	var rows [][]any
	err := t.each("find_unindexed", func(r *row) {
		p.indexedUntil, p.indexedID = r.int(), r.blob()
		principal, tenant, kind, details := r.text(), r.text(), r.text(), r.text()
		rows = append(rows, []any{
			p.indexedUntil, p.indexedID,
			t.indexHash(byPrincipal, principal), t.indexHash(byTenant, tenant), t.indexHash(byKind, kind),
			t.actionHashes([]string{tenant}, []string{kind}, []string{details})[0],
		})
	}, p.indexedUntil, p.indexedID, micros(t.now), indexChunk)
	if err != nil {
		return false, err
	}
	for _, args := range rows {
		if _, err := t.write("insert_index_rows", args...); err != nil {
			return false, err
		}
	}
	return int64(len(rows)) == indexChunk, nil
}

// skipUnfailedNotices advances failedFrom up to the first failed notice. Without a sender, every request keeps its notice, and a
// list of the failed ones would read them all. A notice that fails later is due again after the present time.
func (t *txn) skipUnfailedNotices(p *indexProgress) (more bool, _ error) {
	before, read, failed := p.failedFrom, int64(0), false
	err := t.each("next_request_notices", func(r *row) {
		if !failed {
			read++
			p.failedFrom, failed = r.int(), r.int() != 0
		}
	}, before, micros(t.now), indexChunk)
	return read == indexChunk && p.failedFrom > before, err
}

// catchUpSometimes indexes the newest requests after about one in 64 writes, so that the scans stay short even if no gate purges.
func (t *txn) catchUpSometimes(written driver.OperationID) error {
	if written[0]%64 != 0 {
		return nil
	}
	_, err := t.catchUp()
	return err
}

// sweepIndex checks the next IDs in the index, and deletes the rows of requests that an older version has purged or erased.
func (t *txn) sweepIndex() error {
	p, err := t.indexProgress()
	if err != nil || !p.exists {
		return err
	}
	var gone [][]byte
	var read int64
	err = t.each("next_index_ids", func(r *row) {
		read++
		p.sweptID = r.blob()
		if r.int() == 0 {
			gone = append(gone, p.sweptID)
		}
	}, p.sweptID, indexChunk)
	if err != nil {
		return err
	}
	for _, id := range gone {
		if _, err := t.write("delete_index_rows", id); err != nil {
			return err
		}
	}
	if read < indexChunk { // start over
		p.sweptID = []byte{}
	}
	return t.saveProgress(p)
}

// removeFromIndex deletes the rows of a request, if the file has the index.
func (t *txn) removeFromIndex(id driver.OperationID) error {
	if has, err := t.has(t.ctx, requestIndex()); err != nil || !has {
		return err
	}
	_, err := t.write("delete_index_rows", id[:])
	return err
}

// updateIndex lets the index catch up completely. It pauses between its transactions, so that other processes get the write lock.
func (s *Store) updateIndex(ctx context.Context) error {
	for {
		more, err := write(ctx, s, driver.ErrUnavailable, (*txn).catchUp)
		if err != nil {
			return err
		}
		if !more {
			return s.run(ctx, driver.ErrUnavailable, (*txn).sweepIndex)
		}
		wait.Sleep(ctx, purgeRest) // if ctx ends, the next write fails
	}
}

// rebuildIndex is updateIndex for a migration. It starts over if an earlier request is missing, as after an import with SQL.
func (s *Store) rebuildIndex(ctx context.Context) error {
	hasRequests, incomplete := false, false
	err := s.read(ctx, func(t *txn) error {
		hasRequests = t.hasRequests()
		p, err := t.indexProgress()
		if err != nil || !p.started() {
			return err
		}
		return t.each("find_index_gap", func(*row) { incomplete = true }, p.indexedUntil)
	})
	if err != nil || !hasRequests {
		return err
	}
	if incomplete {
		if err := s.run(ctx, driver.ErrUnavailable, func(t *txn) error { return t.saveProgress(noProgress()) }); err != nil {
			return err
		}
	}
	return s.updateIndex(ctx)
}
