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
