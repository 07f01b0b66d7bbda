package access

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file reads the OpenDisputes view, so that closed disputes can't hide an open one.

const (
	// A mark is never cleared, so a dispute stays open only for this long after its last report.
	disputePeriod = 7 * 24 * time.Hour

	maxDisputeReads = 500 // only an operation's log shows whether its dispute is open, so each costs a read
)

// scanOpenDisputes visits the settled operations whose reports disagree, unless their last log entry is old, or is an
// operator's resolution. An unsettled one is in another view.
func (s *Session) scanOpenDisputes(
	ctx context.Context, q Query, now time.Time, visit func(driver.Brief) bool,
) (truncated truncation, _ error) {
	var last driver.Position
	var readErr error
	reads := 0
	end, err := s.scanRows(ctx, q, func(b driver.Brief) bool {
		if !b.Status.Settled() {
			return true
		}
		if reads == maxDisputeReads {
			truncated = truncationAt(last)
			return false
		}
		reads++
		last = b.Position
		var log []driver.Entry
		if log, readErr = s.gates.store.Entries(ctx, b.ID); readErr != nil {
			return false
		}
		return !isOpenDispute(log, now) || visit(b)
	})
	if readErr != nil {
		return truncation{}, readErr
	}
	if end != nil {
		truncated = truncationAt(end.Position)
	}
	return truncated, err
}

func isOpenDispute(log []driver.Entry, now time.Time) bool {
	if len(log) == 0 {
		return false
	}
	last := log[len(log)-1]
	return last.Type != rules.EntryResolution && now.Sub(last.At) < disputePeriod
}
