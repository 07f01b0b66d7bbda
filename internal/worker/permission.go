package worker

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// Permit gets permission for a call that another program makes now, and that can take as long as need. After an error,
// there must be no call. A permission that can't be used is given back, so that the same request gets the task again.
//
// uncalled says that no program can have made a call with this task. Only then can a permission be confirmed.
func (o *Owner) Permit(ctx context.Context, need time.Duration, uncalled bool) error {
	why := o.permit(ctx, need, uncalled)
	if why == nil {
		return nil
	}
	step := o.withoutPermission(rules.Situation{}, why)
	if _, err := o.record(ctx, step); err != nil {
		return err
	}
	return why
}

// mostLate is how many permissions in a row can come too late, before an owner gives up its ownership.
const mostLate = 3

// permit returns nil if a call that can take as long as need may start now [O5]. If the permission is late, or its
// response is lost, permit confirms it while the lease lasts [G1].
func (o *Owner) permit(ctx context.Context, need time.Duration, uncalled bool) (why error) {
	switch {
	case o.Task.Task.CallWithin > 0:
		o.Holds = true
	case o.Holds:
		why = o.ask(ctx, o.Backend.ConfirmTask)
		if driver.ClassOf(why) == driver.ErrMisconfigured { // an older server, which returns no task for a repeated request
			why = o.ask(ctx, o.Backend.StartTask)
		}
	default:
		why = o.ask(ctx, o.Backend.StartTask)
	}
	for late, lost := 0, 0; ; {
		if why == nil {
			late++
			why = o.check(need)
		} else {
			lost++
		}
		if driver.ClassOf(why) != driver.ErrUnavailable || !uncalled || late == mostLate {
			return why
		}
		if lost > 1 && (o.left() <= 0 || o.Repeat == nil || !o.Repeat(api.Outcome{}, why)) {
			return why
		}
		err := o.ask(ctx, o.Backend.ConfirmTask)
		if driver.ClassOf(err) == driver.ErrMisconfigured { // an older server
			return why
		}
		why = err
	}
}

// question is StartTask or ConfirmTask of a backend.
type question func(ctx context.Context, id string, s api.TaskStart) (api.Task, error)

// ask asks for permission once.
func (o *Owner) ask(ctx context.Context, q question) error {
	permitted, err := q(ctx, o.Task.Operation.ID, api.TaskStart{Token: o.Task.Task.Token})
	o.Holds = o.Holds || rules.MayHavePermitted(err)
	if err == nil {
		o.Task = permitted
	}
	return err
}

// check returns nil if the task's permission can be used now, for a call that can take as long as need.
func (o *Owner) check(need time.Duration) error {
	within := time.Duration(o.Task.Task.CallWithin) * time.Millisecond
	finish := time.Duration(o.Task.Task.FinishWithin) * time.Millisecond
	if finish < need {
		return driver.Errorf(driver.ErrMisconfigured,
			"the action can take %v, by --timeout or its default, and the server gives the kind %s only %v; nothing ran; "+
				"repeat the command with a shorter --timeout, or raise the kind's call_timeout on the server",
			need, o.Task.Operation.Kind, finish.Truncate(time.Second))
	}
	// The backend leaves room for its own timeout of the kind, and this call can be longer. The lease's margin covers a second.
	within = min(within, max(finish-need, time.Second))
	if elapsed := o.Task.Elapsed(); elapsed > within {
		return driver.Errorf(driver.ErrUnavailable,
			"permission to start took %v, and it must take at most %v; nothing ran; repeat the request, and if that happens "+
				"often, raise CallWithin or FirstCallWithin of the store's timings", elapsed.Round(time.Millisecond), within)
	}
	return nil
}

// withoutPermission is rules.WithoutPermission for a backend's error.
func (o *Owner) withoutPermission(s rules.Situation, why error) rules.Step {
	// An older server names no reason. While the lease lasts, it refuses only a second call.
	if driver.ReasonOf(why) == string(driver.ErrNotOwner) && o.left() > 0 {
		why = &driver.Error{Class: driver.ErrNotOwner, Reason: rules.ReasonNoPromise}
	}
	s.Holds = o.Holds
	step := rules.WithoutPermission(s, why)
	if step.Outcome.Type == rules.OutcomeFailed && !o.Holds { // the backend has recorded that along with its refusal
		return rules.Step{Move: rules.MoveLeave}
	}
	if step.Move == rules.MoveReport && driver.ClassOf(why) == driver.ErrMisconfigured {
		step.Outcome.Reason = "the permission couldn't be used: " + why.Error()
	}
	return step
}
