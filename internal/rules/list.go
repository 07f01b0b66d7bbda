package rules

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// SelectsOnlyUnsettled reports whether f matches only operations without a final outcome. Every store has an index of
// those, so such a filter needs no full scan.
func SelectsOnlyUnsettled(f driver.Filter) bool {
	return f.StalledFor > 0 || f.Statuses != nil && !slices.ContainsFunc(f.Statuses, driver.Status.Settled)
}

// Includes reports whether a filter's list matches value. A nil list matches everything, and an empty list nothing.
func Includes[T comparable](list []T, value T) bool {
	return list == nil || slices.Contains(list, value)
}

// NewestFirst is the sort order of all lists: by time and then by ID, both descending.
func NewestFirst(a, b driver.Position) int {
	return cmp.Or(b.At.Compare(a.At), bytes.Compare(b.ID[:], a.ID[:]))
}

// PositionOf returns the position of known's request, or of its operation if it has no request.
func PositionOf(known driver.Known) driver.Position {
	if known.Request == nil {
		return driver.Position{At: known.Operation.CreatedAt, ID: known.Operation.ID}
	}
	return driver.Position{At: known.Request.AskedAt, ID: known.Request.ID}
}

// IDsOf returns the ID of each position.
func IDsOf(positions []driver.Position) []driver.OperationID {
	ids := make([]driver.OperationID, len(positions))
	for i, p := range positions {
		ids[i] = p.ID
	}
	return ids
}

// A ScanBudget limits the rows that are read for one page of a list, including the rows that are filtered out.
//
// A cursor normally contains the last row's ID and timestamp, but it must not reveal a row that is hidden from the
// reader [S1]. If the budget runs out on a hidden row, the scan therefore continues until it has read a visible row or
// all rows of the same second. In the latter case, the cursor contains only that second.
type ScanBudget struct {
	Rows int // how many more rows can be read; must start above zero

	last        driver.Position
	lastVisible bool
}

// Spend charges the next row to the budget and returns "". If the page must end before that row, it returns the next
// page's cursor instead.
func (b *ScanBudget) Spend(row driver.Position, visible bool) (cursor string) {
	if b.Rows <= 0 {
		if b.lastVisible {
			return b.last.Cursor()
		}
		if second := b.last.At.Truncate(time.Second); row.At.Before(second) {
			return driver.Position{At: second}.Cursor()
		}
	}
	b.Rows--
	b.last, b.lastVisible = row, visible
	return ""
}
