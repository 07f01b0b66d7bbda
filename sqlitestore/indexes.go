package sqlitestore

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit/namedsql"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file schedules the work on the two tables that serve as indexes; see request_index.go and operation_index.go.

const (
	// writesPerIndexBatch is about how many requests are written between two updates of the indexes. A search scans
	// the rows since the last update.
	writesPerIndexBatch = 16

	// batchesPerLogLine makes a long indexing run report its progress about once a second.
	batchesPerLogLine = 16
)

// advanceIndexes indexes the next batch of requests and of operations, and reports whether more remain.
func (t *txn) advanceIndexes() (more bool, _ error) {
	moreRequests, err := t.advanceRequestIndex()
	if err != nil {
		return false, err
	}
	moreOperations, err := t.advanceOperationIndex()
	return moreRequests || moreOperations, err
}

// maybeAdvanceIndexes advances the indexes after some writes, chosen by the request's ID. That keeps scans short even
// if no instance runs the purge.
func (t *txn) maybeAdvanceIndexes(written driver.OperationID) error {
	if written[0]%writesPerIndexBatch != 0 {
		return nil
	}
	_, err := t.advanceIndexes()
	return err
}

// sweep checks the batch of an index's IDs that follows cursor, and deletes those that an older version has purged or
// erased. It takes the names of two statements, and returns the next cursor.
func (t *txn) sweep(listIDs, deleteID namedsql.Name, cursor []byte) ([]byte, error) {
	var gone [][]byte
	var read int64
	err := t.forEach(listIDs, func(r *row) {
		read++
		cursor = r.blob()
		if r.int() == 0 {
			gone = append(gone, cursor)
		}
	}, cursor, indexBatchSize)
	if err != nil {
		return nil, err
	}
	for _, id := range gone {
		if _, err := t.write(deleteID, id); err != nil {
			return nil, err
		}
	}
	if read < indexBatchSize { // start over
		return []byte{}, nil
	}
	return cursor, nil
}

// removeFromIndexes deletes an ID from the indexes that the file has.
func (t *txn) removeFromIndexes(id driver.OperationID) error {
	for statement, index := range map[namedsql.Name]capability{
		"delete_index_rows":          requestIndexCapability(),
		"delete_operation_index_row": operationIndexCapability(),
	} {
		exists, err := t.hasTables(t.ctx, index)
		if err != nil {
			return err
		}
		if !exists {
			continue
		}
		if _, err := t.write(statement, id[:]); err != nil {
			return err
		}
	}
	return nil
}

// updateIndexes indexes all remaining rows, and then sweeps one batch. It sleeps between transactions, so that other
// processes can take the write lock.
func (s *Store) updateIndexes(ctx context.Context) error {
	for batches := 1; ; batches++ {
		more, err := write(ctx, s, driver.ErrUnavailable, (*txn).advanceIndexes)
		if err != nil {
			return err
		}
		if !more {
			break
		}
		if s.writer.hooks.migrating && batches%batchesPerLogLine == 0 {
			if err := s.logIndexProgress(ctx); err != nil {
				return err
			}
		}
		wait.Sleep(ctx, purgeDelay) // if ctx ends, the next write fails
	}
	return s.run(ctx, driver.ErrUnavailable, func(t *txn) error {
		if err := t.sweepRequestIndex(); err != nil {
			return err
		}
		return t.sweepOperationIndex()
	})
}

func (s *Store) logIndexProgress(ctx context.Context) error {
	return s.read(ctx, func(t *txn) error {
		requests, err := t.requestIndexProgress()
		if err != nil {
			return err
		}
		operations, err := t.operationIndexProgress()
		if err != nil {
			return err
		}
		format := func(at int64) string { return time.UnixMicro(max(at, 0)).UTC().Format(time.RFC3339) }
		s.writer.log.InfoContext(ctx, "still indexing, oldest rows first; instances can keep running",
			"requests_until", format(requests.indexedUntil), "operations_until", format(operations.indexedUntil))
		return nil
	})
}

// rebuildIndexes is updateIndexes for a migration. It starts over if an index lacks a row that it should cover, for
// example after an import with SQL.
func (s *Store) rebuildIndexes(ctx context.Context) error {
	var hasRequests, lacksRequest, lacksOperation bool
	err := s.read(ctx, func(t *txn) (err error) {
		hasRequests = t.hasRequests()
		lacksRequest, err = t.hasRequestIndexGap()
		if err != nil {
			return err
		}
		lacksOperation, err = t.hasOperationIndexGap()
		return err
	})
	if err != nil || !hasRequests {
		return err
	}
	if lacksRequest || lacksOperation {
		err := s.run(ctx, driver.ErrUnavailable, func(t *txn) error {
			if err := t.saveRequestIndexProgress(noProgress()); err != nil {
				return err
			}
			return t.saveOperationIndexProgress(operationIndexProgress{sweptID: []byte{}}) // covers no kind
		})
		if err != nil {
			return err
		}
	}
	return s.updateIndexes(ctx)
}
