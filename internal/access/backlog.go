package access

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// Backlog counts the requests and notices of all tenants that need attention.
type Backlog struct {
	Waiting int           // requests that wait for an answer
	Oldest  time.Duration // how long the oldest of these has waited

	driver.Backlog // zero if the store can't count it
}

// CountBacklog returns a store's backlog, with the expiries of a period that ends now. Like Check, it needs no credential.
func CountBacklog(ctx context.Context, s driver.Store, period time.Duration) (b Backlog, err error) {
	if approver, ok := s.(driver.Approver); ok {
		b.Waiting, b.Oldest, err = approver.CountWaiting(ctx)
		if err != nil {
			return b, err
		}
	}
	if counter, ok := s.(driver.BacklogCounter); ok {
		b.Backlog, err = counter.CountBacklog(ctx, period)
	}
	return b, err
}
