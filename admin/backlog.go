package admin

import (
	"context"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// The index of unsettled operations isn't in the order of a list, so a store can sort all of them for each page. That
// would make the export of a backlog quadratic. Another index would slow down every action.

const (
	maxBacklogScan = 10_000 // if so many rows don't fill a page, the matches are rare, and their index is cheaper
	minBacklogStep = 100    // rows per query
)

// selectsOpen reports whether f selects open operations by their status, and no settled ones.
func selectsOpen(f driver.Filter) bool {
	return f.StalledFor <= 0 && rules.SelectsOnlyUnsettled(f) && slices.ContainsFunc(f.Statuses, driver.Status.Open)
}

// A backlogStore first looks for a page of open operations among the rows that follow the cursor.
type backlogStore struct{ driver.Store }

func (s backlogStore) Operations(ctx context.Context, f driver.Filter) (driver.Page[driver.Operation], error) {
	var found []driver.Operation
	wanted := driver.PageSize(f.Limit) + 1 // one more shows whether there is a next page
	for read, cursor := 0, f.Cursor; read < maxBacklogScan; {
		page, err := s.Store.Operations(ctx,
			driver.Filter{Cursor: cursor, Limit: max(wanted-len(found), minBacklogStep)})
		if err != nil {
			return page, err
		}
		for _, o := range page.Items {
			if matches(f, o.Brief()) {
				found = append(found, o)
			}
		}
		if len(found) >= wanted || page.Next == "" {
			return driver.PageOf(found, f.Limit, func(o driver.Operation) driver.Position {
				return o.Brief().Position
			}), nil
		}
		read, cursor = read+len(page.Items), page.Next
	}
	return s.Store.Operations(ctx, f)
}
