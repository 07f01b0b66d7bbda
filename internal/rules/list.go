package rules

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// SelectsOnlyUnsettled reports whether a filter can't select a settled operation. Every store has an index of the unsettled ones.
func SelectsOnlyUnsettled(f driver.Filter) bool {
	return f.StalledFor > 0 || f.Statuses != nil && !slices.ContainsFunc(f.Statuses, driver.Status.Settled)
}

// Includes reports whether a filter's list selects a value. A nil list selects all values, and an empty one selects none.
func Includes[T comparable](list []T, value T) bool {
	return list == nil || slices.Contains(list, value)
}

// NewestFirst compares two rows in the order of all lists.
func NewestFirst(a, b driver.Position) int {
	return cmp.Or(b.At.Compare(a.At), bytes.Compare(b.ID[:], a.ID[:]))
}

// IDsOf returns the ID of each position.
func IDsOf(positions []driver.Position) []driver.OperationID {
	ids := make([]driver.OperationID, len(positions))
	for i, p := range positions {
		ids[i] = p.ID
	}
	return ids
}

// ScanBudget ends a page of a list after a number of rows were read, whether or not they were returned.
//
// The page's cursor must not reveal a row that the reader can't see [S1]. After such a row, the scan therefore finishes the
// current second, and the cursor names only that second.
type ScanBudget struct {
	Rows int // how many more rows can be read; must start above zero

	last        driver.Position
	lastVisible bool
}

// Spend counts the next row of a scan. If the page must end before that row, Spend returns the next page's cursor instead.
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
