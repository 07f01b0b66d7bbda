package worker

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/timings"
)

// An Admitter is the subset of access.Session that creates tasks: operations that the caller performs itself.
type Admitter interface {
	// AdmitTask consumes a grant or an idempotency key, and creates the task.
	AdmitTask(context.Context, api.TaskRequest) (api.Task, error)
	// ReclaimTask returns the task of an attempt whose response was lost. It never creates one.
	ReclaimTask(context.Context, api.TaskRequest) (api.Task, error)
}

// NewAttempt adds a random attempt ID to r, so that a retry returns the same task instead of being rejected as a
// duplicate. Stop retrying once it has returned a task. If start is true, the task includes a call permit.
func NewAttempt(r api.Request, start bool) api.TaskRequest {
	return api.TaskRequest{Request: r, Start: &start, Attempt: rand.Text()}
}

// reclaimTimeout limits how long Admit polls for a task after a lost response, so that a script doesn't hang behind a
// proxy whose server is down. Giving up is safe: the task has no call permit, so the action is only delayed until the
// lease expires.
const reclaimTimeout = 30 * time.Second

// Admit creates a task without a call permit. If the response is lost, it blocks for up to reclaimTimeout to recover
// the task. If an earlier request may have performed the action, it returns only the operation, with ErrRefused.
func Admit(ctx context.Context, admitter Admitter, r api.Request) (api.Task, error) {
	attempt := NewAttempt(r, false)
	task, err := admitter.AdmitTask(ctx, attempt)
	if !rules.MayHaveWritten(err) {
		return task, err
	}
	reclaimCtx, cancel := context.WithTimeout(ctx, reclaimTimeout)
	defer cancel()
	return Reclaim(reclaimCtx, admitter, attempt, err)
}

// Reclaim polls for the task of an attempt that failed with admitErr, but may have committed anyway [G3]. It gives up
// and returns admitErr when ctx ends, when the backend rejects the query, or when the task is still missing after the
// attempt can no longer arrive.
func Reclaim(ctx context.Context, admitter Admitter, attempt api.TaskRequest, admitErr error) (api.Task, error) {
	maxArrivalDelay := timings.Timings{}.Filled().ExecutionLease
	backoff, sinceStart := wait.Backoff{First: 50 * time.Millisecond, Longest: time.Second}, wait.Start()
	for {
		tooLateToArrive := sinceStart.Elapsed() > maxArrivalDelay
		task, err := admitter.ReclaimTask(ctx, attempt)
		if task.Operation.ID != "" {
			return task, err
		}
		mayAppear := driver.ClassOf(err) == driver.ErrNotFound || !rules.IsVerdict(err)
		retry := rules.IsTemporary(err) || mayAppear && !tooLateToArrive
		if !retry || !backoff.Sleep(ctx, nil) {
			return api.Task{}, admitErr
		}
	}
}
