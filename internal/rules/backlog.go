package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
)

// Thresholds for computing the metrics in a driver.Backlog.
const (
	ExpiringWithin   = time.Hour      // a request counts as expiring for at most this long before its deadline
	BacklogScanLimit = 20_000         // number of most recent requests to search for expired ones
	AbandonedAfter   = 24 * time.Hour // a notification that is overdue by this much is assumed to have no sender
)

// ExpiringFrom returns when a pending approval request starts to count as expiring, which is also when its reminder is
// due. That is when a quarter of its lifetime remains, but at most ExpiringWithin before its deadline.
func ExpiringFrom(request *driver.Request) time.Time {
	left := min(request.AnswerBy.Sub(request.AskedAt)/4, ExpiringWithin)
	return request.AnswerBy.Add(-left.Truncate(time.Microsecond))
}

// CloseAfterAdmissions is how many stored grants a SQL store admits before it removes the started requests from its
// index of approved requests. An admission doesn't update its request, so each list would otherwise read them all.
const CloseAfterAdmissions = 64
