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
	r, err := o.record(ctx, o.withoutPermission(rules.Situation{}, why))
	if err != nil {
		return err
	}
	return whyUncalled(r, why)
}

// whyUncalled returns the error of a call that got no permission. If the task was given back, a repeated request gets it.
func whyUncalled(r Result, why error) error {
	if r.Outcome.Status == api.NotSent && driver.ClassOf(why) == driver.ErrNotOwner {
		return driver.Errorf(driver.ErrUnavailable, "the permission to start came too late; nothing ran; repeat the request in a few seconds")
	}
	return why
}

// mostLate is how many permissions in a row can come too late, before an owner gives up its ownership.
const mostLate = 3

// permit returns nil if a call that can take as long as need may start now [O5]. If the permission is late, or its
// response is lost, permit confirms it while the lease lasts [G1].
func (o *Owner) permit(ctx context.Context, need time.Duration, uncalled bool) error {
	if !uncalled {
		return o.start(ctx, need)
	}
	var why error
	if o.Task.Task.CallWithin > 0 {
		o.Holds = true
	} else {
		why = o.askFirst(ctx)
	}
	for late, lost := 0, 0; ; {
		if why == nil {
			late++
			why = o.check(need)
		} else {
			lost++
		}
		if driver.ClassOf(why) != driver.ErrUnavailable || late == mostLate {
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

// start asks once for a task that a program can have used before. A "not sent" would then take back a permission that was
// used, so start leads to one only if this question itself can have been granted.
func (o *Owner) start(ctx context.Context, need time.Duration) error {
	err := o.ask(ctx, o.Backend.StartTask)
	if err == nil {
		return o.check(need)
	}
	o.Holds = driver.ClassOf(err) == driver.ErrUnavailable && !rules.NothingWritten(err)
	return err
}

// askFirst asks for a confirmation, because a StartTask that arrives late would add a second permission.
func (o *Owner) askFirst(ctx context.Context) error {
	held := o.Holds
	err := o.ask(ctx, o.Backend.ConfirmTask)
	if driver.ClassOf(err) != driver.ErrMisconfigured {
		return err
	}
	o.Holds = held // an older server lacks that call
	return o.ask(ctx, o.Backend.StartTask)
}

// question is StartTask or ConfirmTask of a backend.
type question func(ctx context.Context, id string, s api.TaskStart) (api.Task, error)

// ask asks for permission once. Even a question that never left makes the owner give its task back, so that a repeated
// request needn't wait for the lease's end.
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
