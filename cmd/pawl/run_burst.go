package main

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/remote"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// overloadRetryTime is how long pawl run retries a call to an overloaded store.
const overloadRetryTime = 10 * time.Second

// An overloadRetrier retries the calls that pawl run makes before it owns an operation, if the store is overloaded, as
// SQLite is by a burst of commands. The owner retries the later calls.
type overloadRetrier struct{ backend }

// retryingOverload wraps b in an overloadRetrier, unless it is a server's client, which retries on its own.
func retryingOverload(b backend) backend {
	if _, isServer := b.(*remote.Client); isServer {
		return b
	}
	return overloadRetrier{backend: b}
}

func (o overloadRetrier) Ask(ctx context.Context, body api.Ask) (api.Waiting, error) {
	return retryOverload(ctx, func() (api.Waiting, error) { return o.backend.Ask(ctx, body) })
}

func (o overloadRetrier) Review(ctx context.Context, id string, caller *api.Caller) (approvals.Review, error) {
	return retryOverload(ctx, func() (approvals.Review, error) { return o.backend.Review(ctx, id, caller) })
}

func (o overloadRetrier) Status(ctx context.Context, r api.Request) (api.Operation, error) {
	return retryOverload(ctx, func() (api.Operation, error) { return o.backend.Status(ctx, r) })
}

func (o overloadRetrier) AdmitTask(ctx context.Context, r api.TaskRequest) (api.Task, error) {
	return retryOverload(ctx, func() (api.Task, error) { return o.backend.AdmitTask(ctx, r) })
}

func retryOverload[T any](ctx context.Context, call func() (T, error)) (T, error) {
	backoff := wait.Backoff{First: 100 * time.Millisecond, Longest: time.Second, Jitter: true}
	for waited := wait.Start(); ; {
		result, err := call()
		if driver.ReasonOf(err) != rules.ReasonOverloaded || waited.Elapsed() >= overloadRetryTime ||
			!backoff.Sleep(ctx, nil) {
			return result, err
		}
	}
}
