package main

import (
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/worker"
)

// permitting is a backend that answers a request for permission, and keeps the reports.
type permitting struct {
	backend
	started  api.Task
	err      error
	reported []string
}

func (p *permitting) StartTask(context.Context, string, api.TaskStart) (api.Task, error) {
	return p.started, p.err
}

func (p *permitting) ReportTask(_ context.Context, _ string, r api.TaskReport) (api.Operation, error) {
	p.reported = append(p.reported, r.Outcome.Status)
	return api.Operation{}, nil
}

// TestPermit: a permission that can't be used is given back, so that no later run takes it for a call [O5].
func TestPermit(t *testing.T) {
	var usable api.Task
	usable.Elapsed = func() time.Duration { return time.Millisecond }
	usable.Task.FinishWithin, usable.Task.CallWithin = 10_000, 60_000
	late, short := usable, usable
	late.Task.CallWithin, short.Task.FinishWithin = 0, 9_999
	for _, c := range []struct {
		name    string
		backend permitting
		want    error
		back    bool
	}{
		{"usable", permitting{started: usable}, nil, false},
		{"too late", permitting{started: late}, driver.ErrUnavailable, true},
		{"too short", permitting{started: short}, driver.ErrMisconfigured, true},
		{"not confirmed", permitting{err: driver.ErrUnavailable}, driver.ErrUnavailable, true},
		{"refused", permitting{err: driver.ErrNotOwner}, driver.ErrNotOwner, false},
	} {
		owner := worker.Owner{Backend: &c.backend, Task: api.Task{Elapsed: usable.Elapsed}}
		err := owner.Permit(t.Context(), 10*time.Second)
		if driver.ClassOf(err) != driver.ClassOf(c.want) {
			t.Errorf("%s: the error is %v, want %v", c.name, err, c.want)
		}
		if back := len(c.backend.reported) == 1 && c.backend.reported[0] == api.NotSent; back != c.back {
			t.Errorf("%s: reported %v", c.name, c.backend.reported)
		}
	}
}

// TestRecord_Refused: if the outcome can't be recorded, the error names it, and not as something that never ran.
func TestRecord_Refused(t *testing.T) {
	permitted := api.Task{Elapsed: func() time.Duration { return 0 }}
	permitted.Task.CallWithin, permitted.Task.FinishWithin = 1_000, 3_600_000
	x := execution{command: exec.Command("go", "version"), timeout: time.Minute}
	err := x.perform(t.Context(), worker.Owner{Backend: refusing{}, Task: permitted})
	if driver.ClassOf(err) != driver.ErrPending || !strings.Contains(err.Error(), `"succeeded"`) || !strings.Contains(err.Error(), "expired") {
		t.Errorf("got %q, %v", driver.ClassOf(err), err)
	}
}

// refusing is a server whose bearer token expired.
type refusing struct{ backend }

func (refusing) ReportTask(context.Context, string, api.TaskReport) (api.Operation, error) {
	return api.Operation{}, driver.Errorf(driver.ErrRefused, "the token has expired")
}
