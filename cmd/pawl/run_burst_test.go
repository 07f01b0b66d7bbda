package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/worker"
)

// A lockedAdmitter fails its first admissions, each after five seconds.
type lockedAdmitter struct {
	worker.Admitter
	reason             string
	failures, attempts int
}

func (a *lockedAdmitter) AdmitTask(context.Context, api.TaskRequest) (api.Task, error) {
	if a.attempts++; a.attempts > a.failures {
		return api.Task{}, nil
	}
	time.Sleep(5 * time.Second)
	return api.Task{}, &driver.Error{Class: driver.ErrNotConfirmed, Reason: a.reason}
}

func TestRunRetriesOnlyAnOverloadedStore(t *testing.T) {
	for _, c := range []struct {
		admitter     lockedAdmitter
		wantAttempts int
		wantReason   string
	}{
		{admitter: lockedAdmitter{reason: "overloaded", failures: 1}, wantAttempts: 2},
		{admitter: lockedAdmitter{reason: "overloaded", failures: 9}, wantAttempts: 2, wantReason: "overloaded"},
		{admitter: lockedAdmitter{reason: "closed", failures: 1}, wantAttempts: 1, wantReason: "closed"},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, err := admitDespiteBurst(t.Context(), &c.admitter, api.Request{})
			if c.admitter.attempts != c.wantAttempts || driver.ReasonOf(err) != c.wantReason {
				t.Errorf("%+v: got the reason %q", c, driver.ReasonOf(err))
			}
		})
	}
}
