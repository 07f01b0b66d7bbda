package core

import (
	"cmp"
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/timings"
)

// Task is an operation whose provider call is made by another program, over the network. Who has its token
// is the owner.
type Task struct {
	Operation         driver.Operation
	Token             rules.Token
	MayHaveBeenCalled bool // an earlier call can have reached the provider

	// These count from before the request was sent.
	CallWithin   time.Duration // only with a permission: the call must start by then
	FinishWithin time.Duration // the call must end by then
}

// AdmitTask admits an operation for a caller that performs it itself. If fresh is false, an earlier request
// started the operation, and the caller must perform nothing. start asks for the first permission too.
//
// If no call can have left under an earlier request and its lease ended, the caller gets the operation, as with
// ExecuteFunc.
func (g *Gate) AdmitTask(ctx context.Context, r Request, start bool) (t Task, fresh bool, err error) {
	x := &execution{g: g, again: true}
	_, err = x.tell(ctx, func() (driver.Operation, error) {
		t, fresh, err = x.admitTask(ctx, r, start)
		return t.Operation, err
	})
	return t, fresh, err
}

func (x *execution) admitTask(ctx context.Context, r Request, start bool) (t Task, fresh bool, err error) {
	g := x.g
	op, err := x.prepare(ctx, r, func(t rules.Target) (*handler, error) {
		_, err := g.forTasks(t.Intent.Kind)
		return g.taskHandler(t.Intent.Kind), err
	})
	if x.handler == nil {
		return existing(op, err)
	}
	admitting, cancel := context.WithTimeout(ctx, g.identity.Timings.StoreCallTimeout)
	defer cancel()
	op, fresh, err = x.insert(admitting, g.store, start)
	if err == nil && !fresh {
		return g.takeOverTask(ctx, x, start)
	}
	if err != nil {
		return Task{}, false, err
	}
	return g.task(op, x.handler, start, op.OwnedSince), true, nil
}

// takeOverTask answers a repeated request.
func (g *Gate) takeOverTask(ctx context.Context, x *execution, start bool) (t Task, fresh bool, err error) {
	op, err := g.refusal(ctx, x.target)
	if err != nil || !rules.NeverCalled(op) {
		return existing(op, err)
	}
	taken, ok := g.takeOver(ctx, op.ID, x.handler)
	if !ok {
		return existing(op, nil)
	}
	t = g.task(taken, x.handler, false, taken.OwnedSince)
	if start {
		t, err = g.StartTask(ctx, t.Token)
	}
	return t, err == nil, err
}

// existing returns the operation of an earlier request, whatever its status, or the reason why there is none.
func existing(op driver.Operation, err error) (Task, bool, error) {
	if op.ID != (driver.OperationID{}) {
		err = nil
	}
	return Task{Operation: op}, false, err
}

// RegisterTasks sets the timings of kinds that other programs perform. Call it on a passive gate, before any other method.
func (g *Gate) RegisterTasks(kinds map[string]timings.Kind) (err error) {
	for kind, t := range kinds {
		err = cmp.Or(err, g.register(Handler{Kind: kind, Timings: t}))
	}
	return err
}

// taskHandler returns the timings of a kind, whether or not this gate performs it.
func (g *Gate) taskHandler(kind string) *handler {
	if h := g.handlers[kind]; h != nil {
		return h
	}
	return &handler{Handler{Kind: kind}, g.identity.Timings}
}

// task returns the task of an operation as it was at the store's time now.
func (g *Gate) task(op driver.Operation, h *handler, permitted bool, now time.Time) Task {
	timings := g.identity.Timings
	t := Task{
		Operation: op, Token: rules.NewToken(g.identity.TokenKey, rules.OwnerOf(op)), MayHaveBeenCalled: op.Standing > 0,
		FinishWithin: op.LeaseUntil.Sub(now) - timings.LeaseMargin - timings.ClockStepBound,
	}
	if permitted {
		t.MayHaveBeenCalled, t.CallWithin = op.Standing > 1, g.callWithin(h)
	}
	return t
}

// StartTask gives the owner permission for one provider call.
func (g *Gate) StartTask(ctx context.Context, token rules.Token) (Task, error) {
	by, err := rules.ParseToken(g.identity.TokenKey, token)
	if err != nil {
		return Task{}, err
	}
	op, now, err := g.changeVisible(ctx, by.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
		c, err := rules.Permit(o, by, g.taskHandler(o.Intent.Kind).Timings.Provider, now)
		if driver.ReasonOf(err) == rules.ReasonCallWindow && o.Standing == 0 { // [E5] no call can have left
			c, _ = rules.Report(o, by, rules.Outcome{Type: rules.OutcomeFailed, Reason: rules.NeverStarted}, 0, now)
		}
		return c, err
	})
	if err != nil {
		return Task{}, err
	}
	return g.task(op, g.taskHandler(op.Intent.Kind), true, now), nil
}

// ReportTask writes the outcome of a task. It is also accepted from an owner that lost the operation, if it
// is a success or a failure.
func (g *Gate) ReportTask(ctx context.Context, token rules.Token, out rules.Outcome) (driver.Operation, error) {
	by, err := rules.ParseToken(g.identity.TokenKey, token)
	if err != nil {
		return driver.Operation{}, err
	}
	if out.Type > rules.OutcomeNotSent {
		return driver.Operation{}, driver.Errorf(driver.ErrInvalid, "the outcome must be succeeded, failed, unknown, or not sent")
	}
	out = out.Bounded()
	begun := wait.Start()
	op, _, err := g.changeVisible(ctx, by.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
		return rules.Report(o, by, out, pauseAfter(o, out), now)
	})
	g.event(ctx, Event{Type: EventReport, Operation: by.ID, Kind: op.Intent.Kind, Status: op.Status, Elapsed: begun.Elapsed(), Err: err})
	return op, err
}

// HandOverTask records that no program can find out the outcome of a task, so that a person decides. Repeating it
// changes nothing.
func (g *Gate) HandOverTask(ctx context.Context, token rules.Token, reason string) (driver.Operation, error) {
	by, err := rules.ParseToken(g.identity.TokenKey, token)
	if err != nil {
		return driver.Operation{}, err
	}
	reason = rules.Outcome{Reason: reason}.Bounded().Reason
	op, _, err := g.changeVisible(ctx, by.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
		if by.Owns(o) && o.Status == driver.NeedsReconciliation {
			return driver.Change{}, nil
		}
		return rules.HandOver(o, by, reason, now)
	})
	if err == nil {
		g.tellWaiting(ctx, op)
	}
	return op, err
}

// changeVisible is change, but for an operation outside the gate's limits the error is ErrNotFound.
func (g *Gate) changeVisible(ctx context.Context, id driver.OperationID, decide driver.Decision) (driver.Operation, time.Time, error) {
	return g.apply(ctx, id, func(o driver.Operation, now time.Time) (driver.Change, error) {
		if !g.limits.Allow(o.Caller.Tenant, o.Intent.Kind, o.Use.Issuer) {
			return driver.Change{}, rules.NotFound()
		}
		return decide(o, now)
	})
}

// RecoverTasks takes over stalled operations of these kinds. Operation.Standing says whether a call may have
// left. It also admits approved actions that their askers haven't started.
func (g *Gate) RecoverTasks(ctx context.Context, kinds []string, by string, limit int) ([]Task, error) {
	for _, k := range kinds {
		if err := rules.CheckKind(k); err != nil {
			return nil, err
		}
	}
	kinds, err := g.forTasks(kinds...)
	if err != nil {
		return nil, err
	}
	allowed := g.limits.Within(rules.Limits{Kinds: kinds})
	ctx, cancel := context.WithTimeout(ctx, g.identity.Timings.StoreCallTimeout)
	defer cancel()
	taken, err := g.store.TakeOver(ctx, driver.Stalled{Kinds: allowed.Kinds, Tenants: allowed.Tenants, Issuers: allowed.Issuers, Limit: driver.PageSize(limit)}, func(o driver.Operation, now time.Time) (driver.Change, error) {
		if !g.limits.Allow(o.Caller.Tenant, o.Intent.Kind, o.Use.Issuer) {
			return driver.Change{}, nil
		}
		return rules.TakeOver(o, g.taskHandler(o.Intent.Kind).timings.RecoveryLease, by, now)
	})
	tasks := make([]Task, 0, len(taken))
	for _, op := range taken {
		g.event(ctx, Event{Type: EventTakeover, Operation: op.ID, Kind: op.Intent.Kind, Status: op.Status})
		tasks = append(tasks, g.task(op, g.taskHandler(op.Intent.Kind), false, op.OwnedSince))
	}
	if err != nil || len(tasks) == driver.PageSize(limit) {
		return tasks, err
	}
	return g.admitApproved(ctx, kinds, tasks, driver.PageSize(limit))
}

// ResumeTask takes over k's operation if it has stalled, unless only the server may perform its kind.
func (g *Gate) ResumeTask(ctx context.Context, k driver.Known) (_ Task, taken bool) {
	op, h := *k.Operation, g.taskHandler(k.Operation.Intent.Kind)
	_, reserved := g.forTasks(op.Intent.Kind)
	if due, _ := rules.TakeOver(op, 0, "", k.Now); due.Write && reserved == nil { // most calls find that it still runs, and need no lock
		op, taken = g.takeOver(ctx, op.ID, h)
	}
	if !taken {
		return Task{}, false
	}
	g.event(ctx, Event{Type: EventTakeover, Operation: op.ID, Kind: op.Intent.Kind, Status: op.Status})
	return g.task(op, h, false, op.OwnedSince), true
}
