package core

import (
	"context"
	"encoding/binary"
	"math/rand/v2"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file creates the operation of a task, or gives its worker the existing one.

// AdmitTask creates an operation that the caller performs itself. If start is true, it also requests the first call
// permit. If fresh is false, an earlier request created the operation, or it is held. The caller must not perform it.
//
// As with ExecuteFunc, the caller takes over an existing operation if no call was sent and its lease has expired.
//
// attempt is an optional random ID that the caller reuses when it retries after a lost response. If a request with the
// same ID created the operation, the caller gets that task, and must call ConfirmTask for the permit [G3].
// The ID alone isn't enough: the request must also have the same caller, and the same grant or key.
func (ts *Tasks) AdmitTask(ctx context.Context, r Request, start bool, attempt string) (t Task, fresh bool, err error) {
	t, fresh, err = ts.newTaskRequest(attempt).handleTaskRequest(ctx, r, start)
	if fresh && t.Operation.Takeovers == 0 {
		ts.gate.breakerOf(t.Operation.Intent.Kind).recordAdmission(t.Operation.ID)
	}
	return t, fresh, err
}

// ReclaimTask is like AdmitTask, for an attempt whose response was lost. It creates no operation, and returns
// ErrNotFound if none exists yet. The attempt may hold a permit, so it has priority over new work, and then costs only
// one read [G2, G3].
func (ts *Tasks) ReclaimTask(ctx context.Context, r Request, attempt string) (t Task, fresh bool, err error) {
	op, now, err := ts.gate.readOperation(wait.WithPriority(ctx), r, ts.gate.writeTimeout())
	if err != nil {
		return Task{}, false, err
	}
	x := ts.newTaskRequest(attempt)
	x.lastRead.Store(&driver.Known{Now: now}) // foundStalled needs only the time
	if !rules.NeverCalled(op) {
		return x.replayTask(op, nil)
	}
	x.skipQueue = true
	ts.gate.recent.add(op.ID)                 // makes prepareAdmission read the row, which avoids an insert
	return x.handleTaskRequest(ctx, r, false) // takes the operation over if its lease has expired
}

// A taskRequest is an admission whose action a worker performs. It runs on the caller's goroutine.
type taskRequest struct {
	admission
	tasks        *Tasks
	hasAttemptID bool // whether the caller can retry with the same fencing token
}

// newTaskRequest derives the fencing token from attemptID, unless that is empty, so that any instance can recognize the
// row that this attempt inserted.
func (ts *Tasks) newTaskRequest(attemptID string) *taskRequest {
	random := rand.Uint64()
	if attemptID != "" {
		hash := rules.KeyedHash(ts.gate.identity.TokenKey, "attempt", attemptID)
		random = binary.BigEndian.Uint64(hash[:])
	}
	return &taskRequest{
		admission:    admission{gate: ts.gate, retryUnsent: true, fence: rules.RandomFence(random)},
		tasks:        ts,
		hasAttemptID: attemptID != "",
	}
}

// handleTaskRequest implements AdmitTask, and emits the request's event.
func (x *taskRequest) handleTaskRequest(ctx context.Context, r Request, start bool) (t Task, fresh bool, err error) {
	stopwatch := wait.Start()
	t, fresh, err = x.admitTask(ctx, r, start)
	err = x.recordResult(ctx, stopwatch, &t.Operation, err)
	return t, fresh, err
}

func (x *taskRequest) admitTask(ctx context.Context, r Request, start bool) (t Task, fresh bool, err error) {
	g := x.gate
	op, err := x.prepareAdmission(ctx, r, func(t rules.Target) (*handler, error) {
		if _, err := x.tasks.filterTaskKinds(t.Intent.Kind); err != nil {
			return nil, err
		}
		return g.handlerOf(t.Intent.Kind), g.checkKind(t.Intent.Kind)
	})
	if x.handler == nil { // the request was rejected, or is a retry
		return x.replayTask(op, err)
	}
	g.countUnreported(ctx, x.handler.Kind)
	if read := x.lastRead.Load(); read != nil && read.Operation != nil {
		// Skip the insert: on a slow store, the worker would time out during two writes.
		return x.takeOverTask(ctx, start)
	}
	ticket, err := x.acquireTicket(ctx)
	if err != nil {
		return Task{}, false, err
	}
	admitCtx, cancel := context.WithTimeout(ctx, g.writeTimeout())
	defer cancel()
	breakerIsOpen := x.handler.breaker.isOpen()
	op, fresh, err = x.insertOperation(admitCtx, g.store, start && !breakerIsOpen)
	g.limiter.release(ticket)
	if err == nil && ctx.Err() != nil { // the caller has disconnected, and would never receive the token
		err = notConfirmed(ctx.Err())
	}
	switch {
	case err != nil:
		x.releaseUndeliveredTask(ctx, err)
		return Task{}, false, err
	case !fresh:
		return x.takeOverTask(ctx, start)
	case breakerIsOpen || op.Paused:
		o := g.newOwner(op, x.handler)
		if o.holdAtAdmission(ctx) {
			return Task{Operation: o.op}, false, nil
		}
		return x.deliverTask(ctx, op, start)
	}
	x.tasks.cache.add(op) // lets ReportTask save a success without reading the row
	return x.tasks.newTask(op, x.handler, start, op.OwnedSince), true, nil
}

// releaseUndeliveredTask handles an insert that may have committed although no caller received the task. In the
// background, it looks for the row and reports "not sent", which releases the permit and the lease.
//
// It does nothing if the caller has an attempt ID, because a retry could be using the permit while this process
// releases it.
func (x *taskRequest) releaseUndeliveredTask(ctx context.Context, admitErr error) {
	if x.hasAttemptID || !rules.MayHaveWritten(admitErr) {
		return
	}
	ctx = context.WithoutCancel(ctx)
	x.gate.startWork(func() {
		if o := x.reclaimAdmission(admitErr); o != nil {
			o.saveOutcomeWithRetry(ctx, rules.Outcome{
				Type:   rules.OutcomeNotSent,
				Reason: "the store didn't confirm the admission in time",
			})
		}
	})
}

// takeOverTask responds to a request that inserted no row. It takes over the existing operation if no call was sent and
// the operation is due for recovery. Otherwise, it returns that operation or a rejection.
func (x *taskRequest) takeOverTask(ctx context.Context, start bool) (t Task, fresh bool, err error) {
	g := x.gate
	op, err := x.explainNotAdmitted(ctx)
	if err != nil {
		return Task{}, false, err
	}
	first, isOurs := rules.FirstOwner(op, x.fence)
	reported := isOurs && first.Owns(op) && !first.OwesReport(op) // then only a new attempt gets the task [C3]
	if !rules.NeverCalled(op) || reported {
		return x.replayTask(op, nil)
	}
	taken, err := g.takeOver(ctx, op.ID, x.handler, rules.Takeover{OnlyIfUnsent: true})
	if err != nil {
		return x.replayTask(latestIfUnsent(op, taken, err), nil)
	}
	return x.deliverTask(ctx, taken, start)
}

// deliverTask returns the task of an operation that this request owns without a permit.
func (x *taskRequest) deliverTask(ctx context.Context, taken driver.Operation, start bool) (t Task, _ bool, err error) {
	g := x.gate
	t = x.tasks.newTask(taken, x.handler, false, taken.OwnedSince)
	if !start || x.hasAttemptID {
		// An attempt ID identifies only the first owner. If this response were lost, a retry couldn't reclaim a permit,
		// so the worker must request it separately.
		return t, true, nil
	}
	o := g.newOwner(taken, x.handler)
	t, err = x.tasks.StartTask(ctx, t.Token)
	if err != nil && !rules.IsVerdict(err) { // not a definite rejection
		// The permit may have been written, but no caller will receive this token, so release the permit.
		detachedCtx := context.WithoutCancel(ctx)
		g.startWork(func() {
			o.applyStep(detachedCtx, rules.StepWithoutPermit(rules.Situation{MayHoldPermit: true}, err))
		})
	}
	return t, err == nil, err
}

// replayTask returns an existing operation, whatever its status, or err if op is zero.
//
// If the same attempt created op, the caller also gets the first owner's token, unless that owner has already reported.
// A report proves that the owner received the task and may have called the provider, so a second copy would wrongly
// claim that no call was made [C3].
func (x *taskRequest) replayTask(op driver.Operation, err error) (_ Task, fresh bool, _ error) {
	if op.ID == (driver.OperationID{}) {
		return Task{}, false, err
	}
	ownership, isOurs := rules.FirstOwner(op, x.fence)
	if !isOurs || !ownership.OwesReport(op) {
		return Task{Operation: op, Stalled: x.foundStalled(&op)}, false, nil
	}
	t := x.tasks.newTask(op, x.gate.handlerOf(op.Intent.Kind), false, op.OwnedSince)
	t.Token, t.MayHaveBeenCalled = NewToken(x.gate.identity.TokenKey, ownership), false
	return t, true, nil
}
