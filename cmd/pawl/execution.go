package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
	"github.com/pawl-go/pawl/internal/worker"
)

// execution is one run of a command that this process owns.
type execution struct {
	task    task
	command *exec.Cmd
	signals <-chan os.Signal // sent to this process
	timeout time.Duration
	broken  bool // the command didn't start, and would not start in another run
}

// run runs the command, and returns what its exit status means.
func (x *execution) run() rules.Outcome {
	notSent := func(err error) rules.Outcome {
		return rules.Outcome{Type: rules.OutcomeNotSent, Reason: "the command couldn't be started: " + err.Error()}
	}
	file, err := os.CreateTemp("", "pawl-result-")
	if err != nil {
		return notSent(err)
	}
	defer os.Remove(file.Name())
	_ = file.Close()
	c := x.command
	// The command gets no pipe: if this process is killed, its next line of output would kill it too.
	c.Stdin, c.Stdout, c.Stderr = os.Stdin, os.Stdout, os.Stderr
	c.Env = append(environment(x.task), "PAWL_RESULT="+file.Name())
	send := signalsTo(c)
	if err := c.Start(); err != nil {
		errno, _ := errors.AsType[syscall.Errno](err)
		x.broken = !errno.Temporary() && errno != syscall.ENOMEM && errno != syscall.ETXTBSY
		return notSent(err)
	}
	err = x.wait(send)
	said, _ := os.ReadFile(file.Name()) // a command that deletes the file has no result
	said = []byte(strings.TrimSuffix(string(said), "\n"))
	var exit *exec.ExitError
	switch {
	case err == nil:
		return rules.Outcome{Type: rules.OutcomeSucceeded, Result: said}.Bounded()
	case errors.As(err, &exit) && exit.ExitCode() == nothingHappened:
		return rules.Outcome{Type: rules.OutcomeFailed, Reason: string(said)}.Bounded()
	}
	return rules.Outcome{Reason: strings.TrimSuffix(fmt.Sprintf("the command ended with %v: %s", err, said), ": ")}.Bounded()
}

// wait waits for the command's end. It passes on signals, and stops a command that takes too long.
func (x *execution) wait(send func(os.Signal)) error {
	ended := make(chan error, 1)
	go func() { ended <- x.command.Wait() }()
	timer := time.NewTimer(x.timeout)
	defer timer.Stop()
	stop := os.Signal(syscall.SIGTERM)
	for {
		select {
		case err := <-ended:
			return err
		case s := <-x.signals:
			send(s)
		case <-timer.C:
			display.Errorf("pawl: the command took longer than --timeout %v, and gets the signal %v\n", x.timeout, stop)
			send(stop)
			stop = os.Kill
			timer.Reset(killAfter)
		}
	}
}

// environment returns this process's environment, and the approved action.
func environment(t task) []string {
	const detail = "PAWL_DETAIL_"
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, detail) })
	env = append(env, "PAWL_OPERATION="+t.ID, "PAWL_KIND="+t.Kind, "PAWL_DETAILS="+string(t.Details))
	var details map[string]json.RawMessage
	_ = json.Unmarshal(t.Details, &details) // they are an object
	name := regexp.MustCompile(`^\w+$`)
	for _, member := range slices.Sorted(maps.Keys(details)) {
		value := details[member]
		var text string
		if json.Unmarshal(value, &text) != nil {
			text = string(value)
		}
		if name.MatchString(member) && value[0] != '{' && value[0] != '[' && string(value) != "null" {
			env = append(env, detail+member+"="+text)
		}
	}
	return env
}

// perform runs the command if the backend permits it, and reports the outcome. It returns nil only if the action happened.
func (x *execution) perform(ctx context.Context, owner worker.Owner) error {
	owner.Repeat = repeatUntil(x.signals)
	var out rules.Outcome
	ended, err := owner.Run(context.WithoutCancel(ctx), worker.Action{
		Timeout: x.timeout + killAfter,
		Whole:   true,
		Call: func(context.Context, time.Duration) api.Outcome {
			out = rules.Outcome{Type: rules.OutcomeNotSent, Reason: "interrupted before the command started"}
			if ctx.Err() == nil && len(x.signals) == 0 {
				out = x.run()
			}
			report := api.OutcomeOf(out)
			if out.Type == rules.OutcomeUnknown { // no program can find out what a command did
				report.Status = api.NeedsReconciliation
			}
			return report
		},
	})
	switch {
	case ended.Uncalled != nil && err != nil:
		return err
	case ended.Uncalled != nil:
		return ended.Uncalled
	case out.Type == rules.OutcomeUnknown && (err == nil || driver.ClassOf(err) == driver.ErrNotOwner):
		return unknown(x.task.ID, fmt.Sprintf("the command ended with %v, and", x.command.ProcessState))
	case err != nil:
		return x.unrecorded(out, err)
	case x.broken:
		return driver.Errorf(driver.ErrInvalid, "%s; nothing ran; repair the command, and run it under the same grant or key", out.Reason)
	case out.Type == rules.OutcomeNotSent:
		return driver.Errorf(driver.ErrUnavailable, "%s; nothing ran; repeat the same command in a few seconds", out.Reason)
	}
	return api.StatusError(ended.Operation.Operation)
}

// maxSetupRetries limits the retries after an error about the server's URL or the token. A proxy can return such an error
// briefly, but if it lasts, only the user can correct it.
const maxSetupRetries = 2

// repeatUntil returns the commands' retry policy for reports and permits. It retries until a signal arrives, because only
// this process knows what it did, or that it did nothing [G3].
func repeatUntil[T any](signals <-chan T) func(api.Outcome, error) bool {
	pauses := wait.Backoff{First: time.Second, Longest: 5 * time.Second}
	stopped := false
	setupErrors := 0
	return func(out api.Outcome, err error) bool {
		if rules.IsSetupError(err) {
			setupErrors++
		}
		if stopped || setupErrors > maxSetupRetries {
			return false
		}
		what := fmt.Sprintf("the command's outcome is %q, and isn't recorded yet", out.Status)
		if out.Status == "" || out.Status == api.NotSent {
			what = "nothing has run"
		}
		pause := pauses.Next()
		display.Errorf("pawl: %v; %s; trying again in %v\n", err, what, pause)
		select {
		case <-time.After(pause):
		case <-signals:
			stopped = true
		}
		return !stopped
	}
}

// unrecorded is the error if an outcome can't be recorded, for example because the bearer token expired during the run. The
// class of err would say that nothing ran.
func (x *execution) unrecorded(out rules.Outcome, err error) error {
	return driver.Errorf(driver.ErrPending, "the command's outcome is %q, and isn't recorded: %w; don't approve the action again, and record the outcome with: pawl resolve %s", out.Type, err, x.task.ID)
}

// unknown is the error if a command was started, and the action can have happened.
func unknown(id, why string) error {
	return driver.Errorf(driver.ErrPending, "%s may have performed the action, or a part of it; find out, and record it with: pawl resolve %s succeeded --reason … (or failed)", why, id)
}
