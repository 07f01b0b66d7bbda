package main

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/internal/worker"
)

// taskCommand has the commands for scripts that perform the action themselves.
type taskCommand struct {
	Admit   admitCommand   `cmd:"" help:"Use a grant or key and print the task. Exits with 0 only if you may perform the action now."`
	Recover recoverCommand `cmd:"" help:"Take over one operation whose owner crashed, and print the task."`
	Start   startCommand   `cmd:"" help:"Get a call permit to perform the action now."`
	Report  reportCommand  `cmd:"" help:"Record the action's outcome."`
}

// task is an operation whose action the user of this command performs.
type task struct {
	api.Operation
	Principal         string `json:"principal,omitempty"`
	Tenant            string `json:"tenant,omitempty"`
	IdentityProvider  string `json:"identity_provider,omitempty"`
	Token             string `json:"token,omitempty"` // a secret: who has it owns the operation
	Attempt           int    `json:"attempt,omitempty"`
	MayHaveBeenCalled bool   `json:"may_have_been_called"`       // an earlier attempt can have performed the action
	Overdue           bool   `json:"overdue,omitzero"`           // the time for attempts is over
	FinishWithin      int64  `json:"finish_within_ms,omitempty"` // the action must end by then
}

// taskOf returns a task as the commands print it.
func taskOf(body api.Task) task {
	t := body.Task
	return task{
		Operation: body.Operation, Principal: t.Caller.Principal, Tenant: t.Caller.Tenant, IdentityProvider: t.Caller.IdentityProvider,
		Token: t.Token, Attempt: t.Attempt, MayHaveBeenCalled: t.MayHaveBeenCalled, Overdue: t.Overdue, FinishWithin: t.FinishWithin,
	}
}

// useFlags say what an action runs under, and for whom.
type useFlags struct {
	Grant            string `xor:"use" placeholder:"ID" help:"The grant that authorizes the action, such as ticket-42."`
	Key              string `xor:"use" placeholder:"NAME" help:"An idempotency key that you choose for an action that requires no approval, such as order-17."`
	For              string `placeholder:"PRINCIPAL" help:"The principal that the action runs for. On a store, the grant already specifies it. On a server, the default is the caller that your bearer token identifies."`
	Tenant           string `help:"The principal's tenant."`
	IdentityProvider string `help:"The principal's identity provider."`
	Kind             string `help:"The kind of action, such as db.migrate. A grant already specifies it."`
	Details          string `placeholder:"JSON" help:"The details of the action, as a JSON object. A grant already specifies them."`
}

func (f useFlags) request() (body api.Request, err error) {
	r := pawl.Request{Caller: pawl.Caller{Principal: f.For, Tenant: f.Tenant, IdentityProvider: f.IdentityProvider}}
	switch {
	case f.Grant != "":
		r.Under = pawl.Grant{Tenant: f.Tenant, ID: f.Grant}
	case f.Key != "":
		r.Under = pawl.Key(f.Key)
	default:
		return body, driver.Errorf(driver.ErrInvalid, "name the grant with --grant, or an action that needs no approval with --key")
	}
	switch {
	case f.Key != "":
		r.Intent, err = pawl.NewIntent(f.Kind, []byte(cmp.Or(f.Details, "{}")))
	case f.Kind != "" && f.Details != "":
		r.Intent, err = pawl.NewIntent(f.Kind, []byte(f.Details))
	case f.Kind+f.Details != "":
		err = driver.Errorf(driver.ErrInvalid, "under a grant, leave out both --kind and --details, or name both to compare them with what was approved")
	}
	if err != nil {
		return body, err
	}
	return api.RequestOf(r)
}

// checkTimeout refuses a --timeout that leaves no time for the action.
func checkTimeout(d time.Duration) error {
	if d > 0 {
		return nil
	}
	return driver.Errorf(driver.ErrInvalid, "--timeout is %v; it must be positive, such as 10s", d)
}

type admitCommand struct {
	backendFlags
	useFlags
	Timeout time.Duration `default:"10s" help:"The timeout for the action."`
	NoStart bool          `help:"Don't get a call permit yet. Run pawl task start just before you perform the action."`
}

// Run prints the operation also if it was used before.
func (c *admitCommand) Run(ctx context.Context) error {
	r, err := c.request()
	if err = cmp.Or(err, checkTimeout(c.Timeout)); err != nil {
		return err
	}
	outliveReaders()
	c.timeout = c.Timeout
	return c.open(ctx, func(b backend) error {
		t, err := worker.Admit(ctx, b, r)
		if err != nil {
			return cmp.Or(taskOf(t).print(), ctx.Err(), err)
		}
		owner, work := worker.Owner{Backend: b, Task: t, Repeat: repeatUntil(ctx.Done())}, context.WithoutCancel(ctx)
		if !c.NoStart {
			if err := owner.Permit(work, c.Timeout); err != nil {
				return err
			}
		}
		lost := taskOf(owner.Task).print()
		if lost == nil {
			lost = ctx.Err()
		}
		if lost != nil { // the same command must get the task again
			_, _ = owner.GiveBack(work, "the task couldn't be printed")
		}
		return rules.After("the operation is admitted, and waits for you to repeat this command", lost)
	})
}

// print prints the task for programs, unless it is empty.
func (t task) print() error {
	if t.ID == "" {
		return nil
	}
	return display.JSON(t)
}

// currentTask returns the task that an earlier command printed. It has a secret, so no argument names it: other
// users can read those.
func currentTask() (body api.Task, _ error) {
	var t task
	if json.Unmarshal([]byte(os.Getenv("PAWL_TASK")), &t) != nil || t.Token == "" {
		return body, driver.Errorf(driver.ErrInvalid, `the environment variable PAWL_TASK must have the output of pawl task admit or recover: export PAWL_TASK="$(pawl task admit …)"`)
	}
	body.Operation, body.Task.Token = t.Operation, t.Token
	body.Elapsed = wait.Start().Elapsed
	return body, nil
}

type startCommand struct {
	backendFlags
}

// Help is the part of the help that is too long for one line.
func (c *startCommand) Help() string {
	return `Perform the action only if the exit code is 0. Don't run this command concurrently for the same task.
If the response is lost, the command releases the call permit, unless the task already had one.`
}

// Run prints the task again, with the time that is left.
func (c *startCommand) Run(ctx context.Context) error {
	t, err := currentTask()
	if err != nil {
		return err
	}
	return c.open(ctx, func(b backend) error {
		owner := worker.Owner{Backend: b, Task: t, Repeat: repeatUntil(ctx.Done())}
		if err := owner.Start(context.WithoutCancel(ctx)); err != nil {
			return err
		}
		return rules.After("the permission is recorded", taskOf(owner.Task).print())
	})
}

type reportCommand struct {
	backendFlags
	output
	Outcome    string `arg:"" enum:"succeeded,failed,not_sent,unknown,needs_reconciliation" help:"One of succeeded, failed (the action didn't happen and never will), not_sent (you didn't start it), unknown (pawl task recover returns the task again), or needs_reconciliation (an operator must determine the outcome)."`
	Result     string `xor:"result" help:"The result of a successful action, such as the credit's ID."`
	ResultFile []byte `xor:"result" type:"filecontent" placeholder:"FILE" help:"Read the result from a file, or from standard input if FILE is -."`
	Reason     string `help:"Why the action failed, or why its outcome is unknown."`
}

// Run returns nil if the outcome was recorded, whatever it is.
func (c *reportCommand) Run(ctx context.Context) error {
	t, err := currentTask()
	if err != nil {
		return err
	}
	out, result := api.OutcomeOf(rules.Outcome{Reason: c.Reason}), append([]byte(c.Result), c.ResultFile...)
	if out.Status = c.Outcome; out.Status == api.Succeeded {
		out = api.OutcomeOf(rules.Outcome{Type: rules.OutcomeSucceeded, Result: result})
	} else if len(result) > 0 {
		return driver.Errorf(driver.ErrInvalid, "only a success has a result; use --reason")
	}
	return c.open(ctx, func(b backend) error {
		owner := worker.Owner{Backend: b, Task: t}
		reported, err := owner.Report(ctx, out)
		if err != nil {
			return err
		}
		return c.printFields(reported.Operation)
	})
}

type recoverCommand struct {
	backendFlags
	Kind    string        `required:"" help:"The kind of action that you can perform, such as credit.create."`
	Timeout time.Duration `default:"10s" help:"The timeout for the action. A server uses its configured timeout instead."`
}

// Run takes over one task at a time, because its lease runs from now on.
func (c *recoverCommand) Run(ctx context.Context) error {
	if err := cmp.Or(rules.CheckKind(c.Kind), checkTimeout(c.Timeout)); err != nil {
		return err
	}
	c.timeout = c.Timeout
	return c.open(ctx, func(b backend) error {
		taken, err := b.RecoverTasks(ctx, api.Recovery{Kinds: []string{c.Kind}, Limit: 1, From: api.By(pawl.Caller{Principal: "pawl task recover"})})
		if len(taken) == 0 {
			return cmp.Or(err, driver.Errorf(driver.ErrNotFound, "no operation of the kind %s is stalled now", c.Kind))
		}
		// The task is the caller's, even along with an error.
		return rules.After("the operation "+taken[0].Operation.ID+" is taken over until its lease ends", taskOf(taken[0]).print())
	})
}
