package access

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// WaitOptions specifies how long a long-polling call waits. The zero value doesn't wait.
type WaitOptions struct {
	Limit time.Duration
	Stop  <-chan struct{} // ends the wait early; can be nil
}

// WaitForReview is like Review, but first waits until the request is no longer pending, or the wait ends.
func (s *Session) WaitForReview(
	ctx context.Context, id string, revision int, named *api.Caller, p WaitOptions,
) (approvals.Review, error) {
	read := func(ctx context.Context) (approvals.Review, error) { return s.ReviewRevision(ctx, id, revision, named) }
	return awaitResult(ctx, s, p, read, func(r approvals.Review) (string, driver.Progress, bool) {
		return r.OperationID, driver.Progress{Waiting: true}, r.Status == rules.RequestWaiting
	})
}

// WaitForOperation is like Get, but first waits until the operation has a final outcome, or the wait ends.
func (s *Session) WaitForOperation(
	ctx context.Context, id string, named *api.Caller, p WaitOptions,
) (api.Operation, error) {
	read := func(ctx context.Context) (api.Operation, error) { return s.Get(ctx, id, named) }
	return awaitResult(ctx, s, p, read, func(o api.Operation) (string, driver.Progress, bool) {
		status, _ := rules.ParseStatus(string(o.Status)) // Get returns only valid statuses
		return o.ID, driver.Progress{Status: status}, !status.Settled()
	})
}

// WaitForTasks waits until the caller should call RecoverTasks for these kinds, or the wait ends. It needs the same
// permissions, and writes nothing.
func (s *Session) WaitForTasks(ctx context.Context, kinds []string, p WaitOptions) (api.Readiness, error) {
	if err := s.Require(Execute); err != nil {
		return api.Readiness{}, err
	}
	if err := s.Require(OnBehalf); err != nil { // [S1]
		return api.Readiness{}, err
	}
	if len(kinds) == 0 || len(kinds) > maxAwaitedKinds {
		return api.Readiness{}, errInvalid("set the parameter kind 1 to %d times", maxAwaitedKinds)
	}
	ctx, cancel := context.WithTimeout(ctx, p.Limit)
	defer cancel()
	ready, err := s.gates.tasks.AwaitTasks(ctx, kinds, p.Stop)
	return api.Readiness{Ready: ready}, err
}

const maxAwaitedKinds = 1000

// awaitResult calls read until the result is no longer pending, a read fails, or the wait ends. At the end of the wait,
// it returns the latest result without an error.
//
// state extracts the operation to watch and the progress seen so far. Between reads, awaitResult sleeps on the gate's
// waiter for that operation.
func awaitResult[T any](
	ctx context.Context, s *Session, opts WaitOptions,
	read func(context.Context) (T, error),
	state func(T) (operationID string, seen driver.Progress, pending bool),
) (T, error) {
	waitCtx, cancel := context.WithTimeout(ctx, opts.Limit)
	defer cancel()
	result, err := read(ctx)
	if err != nil {
		return result, err
	}
	operationID, seen, pending := state(result)
	if !pending || waitCtx.Err() != nil {
		return result, nil
	}
	id, err := parseID(operationID)
	if err != nil {
		return result, err
	}
	waiter := s.gates.gate.NewWaiter(id)
	defer waiter.Close()
	waiter.RefreshBefore(opts.Limit)
	for pending && waiter.Sleep(waitCtx, opts.Stop, seen) {
		latest, err := read(waitCtx)
		switch {
		case err != nil && wait.Err(waitCtx) != nil: // the end of the wait interrupted the read
			return result, nil
		case err != nil:
			return latest, err
		}
		result = latest
		_, seen, pending = state(result)
	}
	return result, nil
}
