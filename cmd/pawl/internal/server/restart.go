package server

import (
	"context"
	"log/slog"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

const (
	restartCheckInterval = 2 * time.Second
	restartCheckTimeout  = 5 * time.Second

	// An address that alternates between a pooler and the database soon yields a direct connection again, which then
	// lasts. Exiting after a single failure could restart such a process in a loop.
	failuresBeforeRestart = 2
)

// UntilRestartNeeded calls serve, and cancels its context if only a restart can make the store usable again. Once serve
// has returned, it then returns the store's error, so that the process exits and its supervisor restarts it.
func UntilRestartNeeded(ctx context.Context, s driver.Store, serve func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	cause := make(chan error, 1)
	go func() {
		cause <- awaitRestartNeeded(ctx, s)
		stop()
	}()
	err := serve(ctx)
	stop()
	if restartErr := <-cause; restartErr != nil {
		return restartErr
	}
	return err
}

// awaitRestartNeeded returns the store's error, or nil once ctx is done.
func awaitRestartNeeded(ctx context.Context, s driver.Store) error {
	for failures := 0; wait.Sleep(ctx, restartCheckInterval); {
		err := checkRestartNeeded(ctx, s)
		if err == nil {
			failures = 0
			continue
		}
		failures++
		if failures == failuresBeforeRestart {
			slog.ErrorContext(ctx, "pawl: exiting, because only a restart can make the store usable", "error", err)
			return err
		}
	}
	return nil
}

// checkRestartNeeded returns the error of the readiness check if its reason is that the store needs a restart.
func checkRestartNeeded(ctx context.Context, s driver.Store) error {
	ctx, cancel := context.WithTimeout(ctx, restartCheckTimeout)
	defer cancel()
	// A read fails in the same way, and spares a healthy store another test write.
	if _, err := s.Find(ctx, driver.OperationID{}); driver.ReasonOf(err) != rules.ReasonNeedsRestart {
		return nil
	}
	if _, err := access.Probe(ctx, s); driver.ReasonOf(err) == rules.ReasonNeedsRestart {
		return err
	}
	return nil
}
