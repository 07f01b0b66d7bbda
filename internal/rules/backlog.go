package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
)

// The limits of a driver.Backlog.
const (
	ExpiringWithin = time.Hour      // no request is expiring earlier than this before its AnswerBy
	BacklogReads   = 20_000         // so many of the newest requests are searched for expiries
	AbandonedAfter = 24 * time.Hour // a notice that has been due for so long has no sender
)

// ExpiringFrom returns from when a waiting request counts as expiring. Its reminder is due then.
func ExpiringFrom(q *driver.Request) time.Time {
	left := min(q.AnswerBy.Sub(q.AskedAt)/4, ExpiringWithin)
	return q.AnswerBy.Add(-left.Truncate(time.Microsecond))
}
