package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// A failingStore fails its reads with one reason, and its checks with the reasons in a repeating list.
type failingStore struct {
	driver.Store
	findReason   string
	checkReasons []string
	checks       int
}

func (s *failingStore) Find(context.Context, driver.OperationID) (driver.Known, error) {
	return driver.Known{}, &driver.Error{Class: driver.ErrUnavailable, Reason: s.findReason}
}

func (s *failingStore) Check(context.Context) (driver.Facts, error) {
	reason := s.checkReasons[s.checks%len(s.checkReasons)]
	s.checks++
	if reason == "" {
		return driver.Facts{}, nil
	}
	return driver.Facts{}, &driver.Error{Class: driver.ErrUnavailable, Reason: reason}
}

func TestProcessExitsOnlyIfARestartHelps(t *testing.T) {
	const restart, outage = rules.ReasonNeedsRestart, rules.ReasonUnreachable
	for name, c := range map[string]struct {
		store      failingStore
		wantReason string
	}{
		"new pooler": {store: failingStore{findReason: restart, checkReasons: []string{restart}}, wantReason: restart},

		"outage":              {store: failingStore{findReason: outage, checkReasons: []string{outage}}},
		"direct connection":   {store: failingStore{findReason: restart, checkReasons: []string{""}}},
		"alternating address": {store: failingStore{findReason: restart, checkReasons: []string{restart, ""}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			wasStopped := false
			err := UntilRestartNeeded(t.Context(), &c.store, func(ctx context.Context) error {
				wasStopped = !wait.Sleep(ctx, time.Hour)
				return nil
			})
			if driver.ReasonOf(err) != c.wantReason || wasStopped != (err != nil) {
				t.Errorf("%s: got %v, and stopped is %v", name, err, wasStopped)
			}
		})
	}
}
