package main

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/worker"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// If the outcome can't be recorded, the error includes it, and doesn't imply that nothing ran.
func TestRun_ReportsUnrecordedOutcome(t *testing.T) {
	permitted := api.Task{Elapsed: func() time.Duration { return 0 }}
	permitted.Task.CallWithin, permitted.Task.FinishWithin = 1_000, 3_600_000
	x := execution{command: exec.Command("go", "version"), timeout: time.Minute}
	err := x.perform(t.Context(), worker.Owner{Backend: expiredTokenBackend{}, Task: permitted})
	if driver.ClassOf(err) != driver.ErrPending ||
		!strings.Contains(err.Error(), `"succeeded"`) || !strings.Contains(err.Error(), "expired") {
		t.Errorf("got %q, %v", driver.ClassOf(err), err)
	}
}

func TestRun_KeepsItsOutcomeWhileTheServerRestarts(t *testing.T) {
	for outage, wantRecorded := range map[time.Duration]bool{50 * time.Second: true, 2 * time.Minute: false} {
		synctest.Test(t, func(t *testing.T) {
			permitted := api.Task{Elapsed: func() time.Duration { return 0 }}
			permitted.Task.CallWithin, permitted.Task.FinishWithin = 1_000, 3_600_000
			x := execution{command: exec.Command("go", "version"), timeout: time.Minute}
			restarting := restartingBackend{until: time.Now().Add(outage)}
			err := x.perform(t.Context(), worker.Owner{Backend: restarting, Task: permitted})
			if (err == nil) != wantRecorded {
				t.Errorf("an outage of %v ends with %v", outage, err)
			}
		})
	}
}

// restartingBackend is a server whose proxy responds with its own 404 for a while.
type restartingBackend struct {
	backend
	until time.Time
}

func (b restartingBackend) ReportTask(context.Context, string, api.TaskReport) (op api.Operation, _ error) {
	if time.Now().Before(b.until) {
		return op, &driver.Error{Class: driver.ErrMisconfigured, Reason: rules.ReasonNotPawl, Text: "404"}
	}
	op.Status = pawl.StatusSucceeded
	return op, nil
}

// expiredTokenBackend is a server whose bearer token expired.
type expiredTokenBackend struct{ backend }

func (expiredTokenBackend) ReportTask(context.Context, string, api.TaskReport) (api.Operation, error) {
	return api.Operation{}, driver.Errorf(driver.ErrRefused, "the token has expired")
}

func TestRun_OnlyApprovedDetailsGetVariables(t *testing.T) {
	var task taskView
	task.Details = []byte(`{"Version":1,"app":"shop","list":[],"version":2}`)
	inherited := []string{"PAWL_DETAIL_list=x", "pawl_detail_target=x"}
	for ignoresCase, want := range map[bool]string{
		true:  "PAWL_DETAIL_app=shop",
		false: "pawl_detail_target=x PAWL_DETAIL_Version=1 PAWL_DETAIL_app=shop PAWL_DETAIL_version=2",
	} {
		env, omitted := buildEnvironment(inherited, task, ignoresCase)
		env = slices.DeleteFunc(env, func(v string) bool { return !strings.Contains(strings.ToUpper(v), "_DETAIL_") })
		if strings.Join(env, " ") != want || (omitted == 2) != ignoresCase {
			t.Errorf("ignoring case %t: got %q, and %d omitted", ignoresCase, env, omitted)
		}
	}
}

func TestOnlyWindowsPowerShellsUTF16IsDecoded(t *testing.T) {
	const mark, text, lineEnd = "\xff\xfe", "r\x00\xe9\x00", "\r\x00\n\x00"
	for written, want := range map[string]string{
		mark + text + lineEnd:                  "ré",
		mark + text + lineEnd + text + lineEnd: "ré\r\nré",
		mark + lineEnd:                         "",

		mark:                 mark,
		mark + text:          mark + text,
		text + lineEnd:       text + lineEnd,
		mark + "x" + lineEnd: mark + "x" + lineEnd,
	} {
		path := filepath.Join(t.TempDir(), "result")
		must.Succeed(t, os.WriteFile(path, []byte(written), 0o600))
		if got := readResultFile(path, io.ReadAll); string(got) != want {
			t.Errorf("%q is read as %q, want %q", written, got, want)
		}
	}
}
