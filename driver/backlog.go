package driver

import (
	"context"
	"time"
)

// Backlog counts the requests and notices that people may have missed.
type Backlog struct {
	// Expiring counts the requests at the stage StageWaiting that are in the last quarter of the time from AskedAt to
	// AnswerBy, and at most an hour before AnswerBy.
	Expiring int

	// Expired counts the requests without an operation whose deadline has passed within the period. The deadline is the
	// expiry of the request's grant, or without a grant, AnswerBy. A store may read only the 20,000 newest requests for this.
	Expired int

	// Undelivered counts the notices of operations and requests that have a Problem. It leaves out a notice that has been
	// due for 24 hours, because no sender tries to send such a notice any more.
	Undelivered int
}

// BacklogCounter is a Store that can count its backlog for metrics.
type BacklogCounter interface {
	// CountBacklog returns the present backlog. The period ends now.
	CountBacklog(ctx context.Context, period time.Duration) (Backlog, error)
}
