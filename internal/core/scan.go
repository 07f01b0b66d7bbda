package core

import (
	"cmp"
	"context"
	"sync"

	"github.com/pawl-go/pawl/driver"
)

// This file reads lists whose filter has no index. If the store applied such a filter, one statement could read the whole
// history. So the rows are read in steps of a fixed size, and filtered here.

// The sizes of a scan's steps. The first one is small, because it often fills the page.
const (
	firstScanStep = 100
	scanStep      = 2000
)

// Scan calls visit for the rows of a scan, the newest first, until visit returns false or no rows remain. scan.Limit is the size of
// the first step, and can be zero.
func Scan(ctx context.Context, store driver.Scanner, scan driver.Scan, visit func(driver.Brief) bool) error {
	scan.Limit = cmp.Or(scan.Limit, firstScanStep)
	read := 0
	for {
		rows, err := store.Scan(ctx, scan)
		if err != nil {
			return err
		}
		for _, row := range rows {
			if !visit(row) {
				return nil
			}
		}
		if len(rows) < scan.Limit {
			return nil
		}
		scan.Cursor = rows[len(rows)-1].Cursor()
		read += len(rows)
		if scan.Limit < scanStep { // a caller that stops at a multiple of scanStep then reads no extra rows
			scan.Limit = scanStep - read%scanStep
		}
	}
}

// findsAtOnce is how many reads FindAll has in flight. Stores batch concurrent reads, and an action's read can share that batch.
const findsAtOnce = 16

// FindAll returns what the store knows under each ID, in the same order.
func FindAll(ctx context.Context, store driver.Store, ids []driver.OperationID) ([]driver.Known, error) {
	found := make([]driver.Known, len(ids))
	errs := make([]error, findsAtOnce)
	var readers sync.WaitGroup
	for reader := range min(findsAtOnce, len(ids)) {
		readers.Go(func() {
			for i := reader; i < len(ids) && errs[reader] == nil; i += findsAtOnce {
				found[i], errs[reader] = store.Find(ctx, ids[i])
			}
		})
	}
	readers.Wait()
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	return found, nil
}
