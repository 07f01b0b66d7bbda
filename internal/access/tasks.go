package access

import (
	"cmp"
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// AdmitTask starts an operation that the caller performs. If an earlier request started it, even one of the same client, its call
// can be on the way. Then the error is ErrRefused, and the task has only the operation.
func (s *Session) AdmitTask(ctx context.Context, body api.TaskRequest) (v api.Task, err error) {
	if s.direct {
		body.Caller, err = s.directCaller(ctx, body.Request)
	}
	r, wrong := s.request(body.Request)
	if err = cmp.Or(err, wrong); err == nil {
		err = s.guard(ctx)
	}
	if err != nil {
		return v, err
	}
	watch := wait.Start()
	task, fresh, err := s.gates.tasks.AdmitTask(ctx, r, body.Start == nil || *body.Start)
	switch {
	case err != nil:
	case fresh:
		v = viewTask(task, watch)
	default:
		const used = "an earlier request started this operation; don't call the provider"
		v.Operation, err = view(task.Operation, &driver.Error{Class: driver.ErrRefused, Reason: rules.ReasonUsed, Text: used})
	}
	return v, err
}

// StartTask gives permission for one call to the provider.
func (s *Session) StartTask(ctx context.Context, operationID string, body api.TaskStart) (api.Task, error) {
	token := rules.Token(body.Token)
	if err := cmp.Or(s.Need(Execute), s.checkOwner(operationID, token)); err != nil {
		return api.Task{}, err
	}
	watch := wait.Start()
	task, err := s.gates.tasks.StartTask(ctx, token)
	if err != nil || task.FinishWithin >= time.Millisecond {
		return viewTask(task, watch), err
	}
	// Take the permission back, as a gate does when it is too late for a call.
	const late = "too little of the lease was left for a call"
	_, err = s.gates.tasks.ReportTask(ctx, token, rules.Outcome{Type: rules.OutcomeNotSent, Reason: late})
	return api.Task{}, cmp.Or(err, driver.Errorf(driver.ErrNotOwner, "%s; don't call the provider, and get the task again from /v1/tasks/recover or pawl task recover", late))
}

// ReportTask records the outcome of a task. The error is nil for a failure too, because it was recorded.
func (s *Session) ReportTask(ctx context.Context, operationID string, body api.TaskReport) (api.Operation, error) {
	token := rules.Token(body.Token)
	out, err := body.Outcome.Read(api.Succeeded, api.Failed, api.NotSent, api.Unknown, api.NeedsReconciliation)
	if err = cmp.Or(s.Need(Execute), err, s.checkOwner(operationID, token)); err != nil {
		return api.Operation{}, err
	}
	if body.Outcome.Status == api.NeedsReconciliation {
		return view(s.gates.tasks.HandOverTask(ctx, token, out.Reason))
	}
	return view(s.gates.tasks.ReportTask(ctx, token, out))
}

// checkOwner returns an error unless the token belongs to the operation. The store decides whether its owner is the present one.
func (s *Session) checkOwner(operationID string, token rules.Token) error {
	owner, err := rules.ParseToken(s.gates.store.Identity().TokenKey, token)
	if err != nil || owner.ID.String() != operationID {
		return rules.NotFound()
	}
	return nil
}

// RecoverTasks takes over stalled operations of all callers, so it needs the right to act for others. The tasks that it returns
// are the caller's, also along with an error.
func (s *Session) RecoverTasks(ctx context.Context, body api.Recovery) ([]api.Task, error) {
	worker := *s
	worker.credential.Caller.Principal = cmp.Or(s.credential.Caller.Principal, s.credential.Name) // recovery is for no user
	by, err := worker.caller(Execute, body.Caller)
	switch err = cmp.Or(err, s.Need(OnBehalf)); { // [S1]
	case err != nil:
		return nil, err
	case len(body.Kinds) == 0: // all kinds would include those that the client can't perform
		return nil, invalid("name the kinds that you perform in kinds")
	case body.Limit < 1 || body.Limit > 100:
		return nil, invalid("the limit is %d; it must be 1 to 100", body.Limit)
	}
	watch := wait.Start()
	taken, err := s.gates.tasks.RecoverTasks(ctx, body.Kinds, by.Principal, body.Limit)
	tasks := []api.Task{}
	for _, t := range taken {
		tasks = append(tasks, viewTask(t, watch))
	}
	return tasks, err
}

// viewTask returns the body of a task. The stopwatch was started before the store was asked.
func viewTask(t core.Task, watch wait.Stopwatch) (v api.Task) {
	o := t.Operation
	v.Elapsed = watch.Elapsed
	v.Operation, _ = view(o, nil)
	v.Task.Token, v.Task.Attempt, v.Task.MayHaveBeenCalled = string(t.Token), o.Takeovers+1, t.MayHaveBeenCalled
	v.Task.Intent = api.Intent{Kind: o.Intent.Kind, Details: []byte(o.Intent.Details)}
	v.Task.Caller = api.Caller(o.Caller)
	v.Task.CallWithin, v.Task.FinishWithin = t.CallWithin.Milliseconds(), t.FinishWithin.Milliseconds()
	return v
}
