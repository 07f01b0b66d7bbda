package access

import (
	"context"
	"errors"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file reads the NeedsOperator view, so that a backlog of other operations can't hide an escalation. The view has
// two parts, each newest first: the escalated operations, and then the stalled ones, of which a backlog can have many.

// stalledCursorPrefix marks a cursor that points into the second part.
const stalledCursorPrefix = "stalled "

// cursorIn returns the cursor with which a view continues after a row.
func cursorIn(view string, b driver.Brief) string {
	if view == NeedsOperator && b.Status.Open() {
		return stalledCursorPrefix + b.Cursor()
	}
	return b.Cursor()
}

// scanView is like scanRows, but visits the rows in the order of the query's view.
func (s *Session) scanView(ctx context.Context, q Query, visit func(driver.Brief) bool) (end *driver.Brief, _ error) {
	if q.View != NeedsOperator {
		return s.scanRows(ctx, q, visit)
	}
	var startsAtStalled bool
	q.Cursor, startsAtStalled = strings.CutPrefix(q.Cursor, stalledCursorPrefix)
	if !startsAtStalled {
		wantsMore := true
		end, err := s.scanPart(ctx, q, false, func(b driver.Brief) bool {
			wantsMore = visit(b)
			return wantsMore
		})
		if err != nil || end != nil || !wantsMore {
			return end, err
		}
		q.Cursor = ""
	}
	return s.scanPart(ctx, q, true, visit)
}

// scanPart visits the unsettled operations that are open, or else those that aren't.
func (s *Session) scanPart(
	ctx context.Context, q Query, open bool, visit func(driver.Brief) bool,
) (end *driver.Brief, _ error) {
	end, err := s.scanRows(ctx, q, func(b driver.Brief) bool { return b.Status.Open() != open || visit(b) })
	if err != nil || end == nil {
		return nil, err
	}
	return s.listOlder(ctx, end.Position, open, visit)
}

// listOlder continues a scan that has reached its row limit at from. It reads one page of the stalled operations, or
// else of the escalated ones, which the store selects. Unless that was all, it returns the row at which to continue.
func (s *Session) listOlder(
	ctx context.Context, from driver.Position, stalled bool, visit func(driver.Brief) bool,
) (end *driver.Brief, _ error) {
	limits := s.credential.Limits
	f := driver.Filter{Tenants: limits.Tenants, Kinds: limits.Kinds, Issuers: limits.Issuers, Cursor: from.Cursor()}
	last := driver.Brief{Position: from} // cursorIn needs a status of this part
	if stalled {
		f.StalledFor, last.Status = rules.StalledAfter(s.gates.store.Identity().Timings), driver.Admitted
	} else {
		f.Statuses, last.Status = []driver.Status{driver.NeedsReconciliation, driver.Conflict}, driver.Conflict
	}
	page, err := s.gates.store.Operations(ctx, f)
	if errors.Is(err, driver.ErrInvalid) { // the store has its own format for cursors
		return &last, nil
	}
	if err != nil {
		return nil, err
	}
	for _, op := range page.Items {
		last = op.Brief()
		if !visit(last) {
			return nil, nil
		}
	}
	if page.Next == "" {
		return nil, nil
	}
	return &last, nil
}
