package sqlitestore

import (
	"math"
	"slices"
	"strings"
)

// This file maintains pawl_operation_index, which finds operations by their action [Q13]. It catches up in time order
// like the index in request_index.go, and so also covers the writes of older versions.
//
// It has only the kinds that require approval, so that other operations pay for no index. When another kind gets a
// rule, the indexing starts over, because that kind's earlier operations can be duplicates too.

// operationBatchSize limits the operations that one transaction indexes, because it blocks admissions.
const operationBatchSize int64 = 1024

// operationIndexProgress is the row of pawl_operation_index_progress.
type operationIndexProgress struct {
	exists       bool // the file has the index's tables
	kinds        []string
	indexedUntil int64 // in microseconds, exclusive
	sweptID      []byte
}

// indexedUntilFor returns the time before which the index has all operations of the kinds.
func (p operationIndexProgress) indexedUntilFor(kinds []string) int64 {
	for _, kind := range kinds {
		if !slices.Contains(p.kinds, kind) {
			return math.MinInt64
		}
	}
	return p.indexedUntil
}

func (t *txn) operationIndexProgress() (p operationIndexProgress, err error) {
	p = operationIndexProgress{indexedUntil: math.MinInt64, sweptID: []byte{}}
	p.exists, err = t.hasTables(t.ctx, operationIndexCapability())
	if err != nil || !p.exists {
		return p, err
	}
	err = t.forEach("find_operation_index_progress", func(r *row) {
		p.kinds = strings.Fields(r.text())
		p.indexedUntil = r.int()
		p.sweptID = r.blob()
	}, t.epoch.Number)
	return p, err
}

// saveOperationIndexProgress also saves the store's time, so no later operation is created before p.indexedUntil.
func (t *txn) saveOperationIndexProgress(p operationIndexProgress) error {
	kinds := strings.Join(p.kinds, "\n")
	_, err := t.write("put_operation_index_progress", t.epoch.Number, kinds, p.indexedUntil, p.sweptID)
	return err
}

// advanceOperationIndex indexes the next batch of operations, and reports whether more remain.
func (t *txn) advanceOperationIndex() (more bool, _ error) {
	p, err := t.operationIndexProgress()
	if err != nil || !p.exists {
		return false, err
	}
	kinds, err := t.guardedKinds()
	if err != nil || len(kinds) == 0 {
		return false, err
	}
	from := p.indexedUntilFor(kinds)
	p.kinds = kinds
	p.indexedUntil = t.now.UnixMicro() // exclusive, because another operation could still get this time
	err = t.forEach("find_operation_batch_end", func(r *row) {
		p.indexedUntil = r.int() + 1
		more = true
	}, from, p.indexedUntil, operationBatchSize)
	if err != nil {
		return false, err
	}
	var rows [][]any
	err = t.forEach("list_operations_to_index", func(r *row) {
		id, tenant, kind, details := r.blob(), r.text(), r.text(), r.text()
		rows = append(rows, []any{id, t.actionHash(tenant, kind, details)})
	}, from, p.indexedUntil, jsonList(kinds))
	if err != nil {
		return false, err
	}
	for _, args := range rows {
		if _, err := t.write("put_operation_index_row", args...); err != nil {
			return false, err
		}
	}
	return more, t.saveOperationIndexProgress(p)
}

func (t *txn) sweepOperationIndex() error {
	p, err := t.operationIndexProgress()
	if err != nil || !p.exists {
		return err
	}
	p.sweptID, err = t.sweep("next_operation_index_ids", "delete_operation_index_row", p.sweptID)
	if err != nil {
		return err
	}
	return t.saveOperationIndexProgress(p)
}

// hasOperationIndexGap reports whether the index lacks an operation that it should cover.
func (t *txn) hasOperationIndexGap() (found bool, _ error) {
	p, err := t.operationIndexProgress()
	if err != nil || !p.exists {
		return false, err
	}
	err = t.forEach("find_operation_index_gap", func(*row) { found = true }, p.indexedUntil, jsonList(p.kinds))
	return found, err
}
