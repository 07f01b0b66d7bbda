package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
)

// A lockedBackend fails its first calls, each after five seconds.
type lockedBackend struct {
	backend
	reason             string
	failures, attempts int
}

func (b *lockedBackend) attempt() error {
	if b.attempts++; b.attempts > b.failures {
		return nil
	}
	time.Sleep(5 * time.Second)
	return &driver.Error{Class: driver.ErrNotConfirmed, Reason: b.reason}
}

func (b *lockedBackend) AdmitTask(context.Context, api.TaskRequest) (api.Task, error) {
	return api.Task{}, b.attempt()
}

func (b *lockedBackend) Ask(context.Context, api.Ask) (api.Waiting, error) {
	return api.Waiting{}, b.attempt()
}

func (b *lockedBackend) Review(context.Context, string, *api.Caller) (approvals.Review, error) {
	return approvals.Review{}, b.attempt()
}

func (b *lockedBackend) Status(context.Context, api.Request) (api.Operation, error) {
	return api.Operation{}, b.attempt()
}

func TestRunRetriesOnlyAnOverloadedStore(t *testing.T) {
	for name, call := range map[string]func(context.Context, backend) (any, error){
		"AdmitTask": func(ctx context.Context, b backend) (any, error) { return b.AdmitTask(ctx, api.TaskRequest{}) },
		"Ask":       func(ctx context.Context, b backend) (any, error) { return b.Ask(ctx, api.Ask{}) },
		"Review":    func(ctx context.Context, b backend) (any, error) { return b.Review(ctx, "id", nil) },
		"Status":    func(ctx context.Context, b backend) (any, error) { return b.Status(ctx, api.Request{}) },
	} {
		for _, c := range []struct {
			store        lockedBackend
			wantAttempts int
			wantReason   string
		}{
			{store: lockedBackend{reason: "overloaded", failures: 1}, wantAttempts: 2},
			{store: lockedBackend{reason: "overloaded", failures: 9}, wantAttempts: 2, wantReason: "overloaded"},
			{store: lockedBackend{reason: "closed", failures: 1}, wantAttempts: 1, wantReason: "closed"},
		} {
			synctest.Test(t, func(t *testing.T) {
				_, err := call(t.Context(), retryingOverload(&c.store))
				if c.store.attempts != c.wantAttempts || driver.ReasonOf(err) != c.wantReason {
					t.Errorf("%s with %+v: got the reason %q", name, c, driver.ReasonOf(err))
				}
			})
		}
	}
}
