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
func (o *Owner) Permit(ctx context.Context, need time.Duration) error {
	why := o.permit(ctx, need)
	if why == nil {
		return nil
	}
	step := o.withoutPermission(rules.Situation{Called: o.Task.Task.MayHaveBeenCalled}, why)
	if step.Outcome.Type != rules.OutcomeNotSent { // the other program decides what a refusal means
		return why
	}
	if _, err := o.record(ctx, step); err != nil {
		return err
	}
	return why
}

// permit returns nil if a call that can take as long as need may start now [O5].
func (o *Owner) permit(ctx context.Context, need time.Duration) error {
	if o.Task.Task.CallWithin == 0 {
		started, err := o.Backend.StartTask(ctx, o.Task.Operation.ID, api.TaskStart{Token: o.Task.Task.Token})
		if err != nil {
			return err
		}
		o.Task = started
	}
	elapsed := o.Task.Elapsed()
	within := time.Duration(o.Task.Task.CallWithin) * time.Millisecond
	finish := time.Duration(o.Task.Task.FinishWithin) * time.Millisecond
	if elapsed > within {
		return driver.Errorf(driver.ErrUnavailable,
			"permission to start took %v, and it must take at most %v; nothing ran; repeat the request, and if that happens "+
				"often, raise FirstCallWithin on the server", elapsed.Round(time.Millisecond), within)
	}
	if finish < need {
		return driver.Errorf(driver.ErrMisconfigured,
			"the action can take %v, by --timeout or its default, and the server gives the kind %s only %v; nothing ran; "+
				"repeat the command with a shorter --timeout, or raise the kind's call_timeout on the server",
			need, o.Task.Operation.Kind, finish.Truncate(time.Second))
	}
	return nil
}

// withoutPermission is rules.WithoutPermission for a backend's error.
func (o *Owner) withoutPermission(s rules.Situation, why error) rules.Step {
	// An older server names no reason. While the lease lasts, it refuses only a second call.
	if driver.ReasonOf(why) == string(driver.ErrNotOwner) && o.left() > 0 {
		why = &driver.Error{Class: driver.ErrNotOwner, Reason: rules.ReasonNoPromise}
	}
	step := rules.WithoutPermission(s, why)
	if step.Outcome.Type == rules.OutcomeFailed { // the backend has recorded that along with its refusal
		return rules.Step{Move: rules.MoveLeave}
	}
	return step
}
