package core

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file finds work for workers: approved actions, and operations that are due for recovery or a lookup.

// RecoverTasks returns up to limit tasks of these kinds for the worker named by. Approved actions that their requesters
// haven't started come first, because their grants expire [G4]. It then takes over operations that are due for
// recovery.
//
// The tasks include no permit. If Operation.Permits is positive, an earlier call may have been sent. RecoverTasks can
// return both tasks and an error.
func (ts *Tasks) RecoverTasks(ctx context.Context, kinds []string, by string, limit int) (tasks []Task, _ error) {
	kinds, err := ts.filterTaskKinds(kinds...)
	if err != nil {
		return nil, err
	}
	allowed := ts.gate.limits.Intersect(rules.Limits{Kinds: kinds})
	limit = driver.PageSize(limit)
	defer func() {
		if len(tasks) == limit {
			ts.gate.waiters.wakeHelper(kinds)
		}
	}()
	tasks, approvedErr := ts.admitApproved(ctx, kinds, limit)
	if len(tasks) == limit {
		return tasks, approvedErr
	}
	ctx, cancel := context.WithTimeout(ctx, ts.gate.writeTimeout())
	defer cancel()
	due := driver.Stalled{
		Kinds: allowed.Kinds, Tenants: allowed.Tenants, Issuers: allowed.Issuers,
		Limit: limit - len(tasks),
	}
	taken, err := ts.gate.takeOverBatch(ctx, due, func(o driver.Operation, now time.Time) (driver.Change, error) {
		if !ts.gate.limits.Allow(o.Caller.Tenant, o.Intent.Kind, o.Use.Issuer) {
			return driver.Change{}, nil
		}
		in := ts.gate.handlerOf(o.Intent.Kind).inputsFor(&o, now)
		return rules.TakeOverOrHold(o, rules.Takeover{Source: by}, in, now), nil
	})
	for _, op := range taken {
		ts.gate.recordTakeover(ctx, op)
		tasks = append(tasks, ts.newTask(op, ts.gate.handlerOf(op.Intent.Kind), false, op.OwnedSince))
	}
	if err != nil {
		return tasks, err
	}
	return tasks, approvedErr
}

// ResumeTask takes over found.Operation, which must not be nil, if it is due for recovery and workers may perform its
// kind. The caller must already have checked that the requester may access the operation.
func (ts *Tasks) ResumeTask(ctx context.Context, found driver.Known) (_ Task, taken bool) {
	op, h := *found.Operation, ts.gate.handlerOf(found.Operation.Intent.Kind)
	_, kindErr := ts.filterTaskKinds(op.Intent.Kind)
	// Usually the operation is still running, so check before locking its row. Only the lock shows a resume.
	if !rules.IsDue(op, found.Now) && !rules.IsHeldByOperator(op) || kindErr != nil {
		return Task{}, false
	}
	op, err := ts.gate.takeOver(ctx, op.ID, h, rules.Takeover{})
	if err != nil {
		return Task{}, false
	}
	ts.gate.recordTakeover(ctx, op)
	return ts.newTask(op, h, false, op.OwnedSince), true
}

// admitApproved creates the operations of up to limit approved actions, and returns them as tasks for a worker. It
// skips actions that are rejected, or that another process has started. It can return both tasks and an error.
func (ts *Tasks) admitApproved(ctx context.Context, kinds []string, limit int) (tasks []Task, _ error) {
	limits := ts.gate.approvedLimits(kinds)
	if limits.AllowsNothing() {
		return nil, nil
	}
	tried := map[driver.OperationID]bool{}
	read := func() ([]approvedAction, error) {
		all, err := ts.gate.readApproved(ctx, limits, ts.gate.headStart())
		return slices.DeleteFunc(all, func(a approvedAction) bool { return tried[a.id] }), err
	}
	for stopwatch := wait.Start(); ; {
		wanted := limit - len(tasks)
		next, err := ts.approved.take(limits, wanted, read)
		for _, a := range next {
			tried[a.id] = true
		}
		admitted, storeFailed := ts.admitAll(ctx, next)
		tasks = append(tasks, admitted...)
		// The leases of the collected tasks are already running, so don't spend long on filling the batch.
		outOfTime := len(tasks) > 0 && stopwatch.Elapsed() > ts.gate.identity.Timings.StoreCallTimeout/10
		if err != nil || storeFailed || len(next) < wanted || len(tasks) == limit || outOfTime {
			return tasks, err
		}
	}
}

// admitAll creates the operations of actions, and returns the new tasks. It inserts concurrently, so that the store can
// batch the commits, and no lease expires while later actions are inserted.
func (ts *Tasks) admitAll(ctx context.Context, actions []approvedAction) (tasks []Task, storeFailed bool) {
	tasks = make([]Task, len(actions))
	errs := make([]error, len(actions))
	var admitting sync.WaitGroup
	for i, a := range actions {
		admitting.Go(func() {
			x := ts.newTaskRequest("")
			x.skipQueue = true
			t, fresh, err := x.handleTaskRequest(ctx, a.request, false) // emits the error as an event
			if fresh {
				tasks[i] = t
			}
			errs[i] = err
		})
	}
	admitting.Wait()
	storeFailed = slices.ContainsFunc(errs, func(err error) bool {
		return rules.IsTemporary(err) || rules.IsSetupError(err)
	})
	return slices.DeleteFunc(tasks, func(t Task) bool { return t.Token == "" }), storeFailed
}

// AwaitTasks blocks until the worker should call RecoverTasks for these kinds, and returns true. It returns false if
// ctx is done, stop is closed, or the gate closes. It writes nothing, so a worker can abandon it at any time.
func (ts *Tasks) AwaitTasks(ctx context.Context, kinds []string, stop <-chan struct{}) (ready bool, _ error) {
	kinds, err := ts.filterTaskKinds(kinds...)
	if err != nil {
		return false, err
	}
	return ts.gate.awaitWork(ctx, kinds, stop), nil
}

// EscalatedTasks returns one page of escalated operations for a worker to look up. It omits the kinds that only the
// server may perform.
func (ts *Tasks) EscalatedTasks(
	ctx context.Context, kinds []string, cursor string,
) (driver.Page[driver.Operation], error) {
	kinds, err := ts.filterTaskKinds(kinds...)
	if err != nil {
		return driver.Page[driver.Operation]{}, err
	}
	return ts.gate.listEscalated(ctx, kinds, cursor)
}
