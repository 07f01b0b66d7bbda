package access

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// Patience says how long a call waits. The zero value doesn't wait.
type Patience struct {
	Limit time.Duration
	Stop  <-chan struct{} // ends the wait early; can be nil
}

// WaitForReview is Review, but first waits while the request waits for people.
func (s *Session) WaitForReview(ctx context.Context, id string, named *api.Caller, p Patience) (approvals.Review, error) {
	read := func(ctx context.Context) (approvals.Review, error) { return s.Review(ctx, id, named) }
	return await(ctx, s, p, read, func(r approvals.Review) (string, driver.Progress, bool) {
		return r.OperationID, driver.Progress{Waiting: true}, r.Status == rules.RequestWaiting
	})
}

// WaitForOperation is Get, but first waits until the outcome is known.
func (s *Session) WaitForOperation(ctx context.Context, id string, named *api.Caller, p Patience) (api.Operation, error) {
	read := func(ctx context.Context) (api.Operation, error) { return s.Get(ctx, id, named) }
	return await(ctx, s, p, read, func(o api.Operation) (string, driver.Progress, bool) {
		status, _ := rules.ParseStatus(string(o.Status)) // Get wrote it
		return o.ID, driver.Progress{Status: status}, !status.Settled()
	})
}

// await reads something until it is no longer pending, a read fails, or the wait is over.
func await[T any](
	ctx context.Context, s *Session, p Patience,
	read func(context.Context) (T, error),
	state func(T) (operationID string, seen driver.Progress, pending bool),
) (T, error) {
	waiting, cancel := context.WithTimeout(ctx, p.Limit)
	defer cancel()
	v, err := read(ctx)
	if err != nil {
		return v, err
	}
	operationID, seen, pending := state(v)
	if !pending || waiting.Err() != nil {
		return v, nil
	}
	id, err := parseID(operationID)
	if err != nil {
		return v, err
	}
	waiter := s.gates.gate.NewWaiter(id)
	defer waiter.Close()
	waiter.RefreshBefore(p.Limit)
	for pending && waiter.Sleep(waiting, p.Stop, seen) {
		latest, err := read(waiting)
		switch {
		case err != nil && waiting.Err() != nil: // the end of the wait isn't an outage
			return v, nil
		case err != nil:
			return latest, err
		}
		v = latest
		_, seen, pending = state(v)
	}
	return v, nil
}
