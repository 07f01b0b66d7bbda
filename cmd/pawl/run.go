package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/program"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/worker"
)

type runCommand struct {
	backendFlags
	useFlags
	askFlags
	Timeout time.Duration `default:"10m" help:"How long the command may run before it gets SIGTERM. SIGKILL follows five seconds later."`
	Command []string      `arg:"" passthrough:"partial" help:"The command and its arguments."`
}

// Help is the part of the help that is too long for one line.
func (c *runCommand) Help() string {
	return `The command runs only if no earlier run with the same grant or idempotency key could have started it. Pawl records the outcome based on the command's exit status:

  0      The action succeeded.
  119    The action didn't happen and never will. The grant stays used.
  other  The outcome is unknown, as it is after a signal. An operator must
         determine the outcome and record it with pawl resolve.

Pawl passes the approved action in environment variables: PAWL_OPERATION (the operation ID, to use as an idempotency key), PAWL_KIND, PAWL_DETAILS (JSON), and one variable for each scalar field of the details, such as PAWL_DETAIL_version. The command can write its result or failure reason to the file $PAWL_RESULT.`
}

const (
	// nothingHappened is the exit status of a command that did nothing. No common program ends with it, and so no
	// tool that stops a script does so by accident.
	nothingHappened = 119
	// killAfter is how long a command has between SIGTERM and SIGKILL.
	killAfter = 5 * time.Second
)

// Run returns nil only if the action happened, now or in an earlier run.
func (c *runCommand) Run(ctx context.Context) error {
	if c.Command[0] == "--" {
		c.Command = c.Command[1:]
	}
	err := c.describe()
	r, wrong := c.request()
	if err = cmp.Or(err, wrong, checkTimeout(c.Timeout)); err != nil {
		return err
	}
	if len(c.Command) == 0 {
		return driver.Errorf(driver.ErrInvalid, "name the command, such as: pawl run --grant ticket-42 -- ./migrate.sh")
	}
	command := exec.Command(c.Command[0], c.Command[1:]...)
	if command.Err != nil {
		return cantRun(command.Err)
	}
	c.timeout = c.Timeout + killAfter
	return c.open(ctx, func(b backend) error {
		if command.Err = program.Check(command.Path); command.Err != nil {
			switch _, err := b.Status(ctx, r); { // if an earlier run started the command, its outcome is the answer
			case errors.Is(err, driver.ErrNotFound):
				return cantRun(command.Err)
			case err != nil:
				return err
			}
		}
		if err := c.approved(ctx, b, r); err != nil {
			return err
		}
		t, err := worker.Admit(ctx, b, r)
		if t.Operation.ID != "" && t.Task.Token == "" {
			if c.Ask && t.Operation.Status == pawl.StatusSucceeded {
				defer display.Errorf("pawl: to run it as another action, give that a new ID with --grant\n")
			}
			return before(taskOf(t))
		}
		if c.Ask {
			err = rules.KeepUncertain(err) // [C2] the request is approved, and can still run
		}
		if rules.IsTemporary(err) {
			return fmt.Errorf("this run didn't start the command: %w", err)
		}
		if err != nil {
			return err
		}
		if err := c.checkTask(ctx, b, t, r.Caller); err != nil {
			return err
		}
		// From now on, the command decides what a signal means. Otherwise, the second one would end this process.
		signal.Reset(os.Interrupt, syscall.SIGTERM)
		signals := make(chan os.Signal, 8)
		signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGQUIT)
		outliveReaders()
		if !signal.Ignored(syscall.SIGHUP) { // as under nohup
			signal.Notify(signals, syscall.SIGHUP)
		}
		x := execution{task: taskOf(t), command: command, signals: signals, timeout: c.Timeout}
		return x.perform(ctx, worker.Owner{Backend: b, Task: t})
	})
}

func cantRun(why error) error {
	return driver.Errorf(driver.ErrInvalid, "the command can't be run: %w; nothing ran, and the grant or key can still be used", why)
}

// outliveReaders keeps this process alive when its output has no reader any more. Otherwise, the next line would end it, and
// what only this process knows would be lost.
func outliveReaders() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// before answers a run whose operation an earlier one started.
func before(t task) error {
	switch t.Status {
	case pawl.StatusSucceeded:
		display.Errorf("pawl: an earlier run succeeded (operation %s), so the command didn't run again\n", t.ID)
	case pawl.StatusAdmitted:
		if t.Reason != "" {
			return driver.Errorf(driver.ErrPending, "an earlier run of operation %s couldn't start its command; repeat the same command in a few seconds", t.ID)
		}
		return driver.Errorf(driver.ErrPending, "an earlier run may have started the command, and hasn't reported its end; if it still runs, wait with: pawl status %s --wait 10m; if it died, repeat this command after its --timeout, which is safe; if the command still doesn't run then, find out what happened, and record it with pawl resolve", t.ID)
	case pawl.StatusUnknown, pawl.StatusNeedsReconciliation:
		return unknown(t.ID, "an earlier run ended, and")
	}
	return api.StatusError(t.Operation.Operation)
}
