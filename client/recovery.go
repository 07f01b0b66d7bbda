package client

import (
	"context"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/wait"
)

// The pace of recovery.
const (
	recoverEvery   = 2 * time.Second
	recoverAtOnce  = 16
	longestFailure = time.Minute // between two attempts while the server refuses
)

// Recover makes one recovery pass now: it takes over all stalled operations for which this client has a handler,
// and finishes them. Open does it in the background; this is for tests and for scheduled commands.
func (c *Client) Recover(ctx context.Context) error {
	for len(c.handlers) > 0 {
		tasks, err := c.RecoverTasks(ctx, c.kinds(), recoverAtOnce)
		if driver.ClassOf(err) == driver.ErrRefused {
			err = driver.Errorf(driver.ErrMisconfigured, "the client can't take over stalled operations: %w; set Options.Passive, or use another bearer token", err)
		}
		var pass sync.WaitGroup
		longest := time.Duration(0)
		for _, t := range tasks {
			longest = max(longest, t.FinishWithin)
			pass.Go(func() { c.rescue(context.WithoutCancel(ctx), t, c.handlers[t.Operation.Kind]) })
		}
		_ = core.WaitFor(&pass, longest) // a handler that ignores its context doesn't stop recovery
		if err != nil || len(tasks) < recoverAtOnce {
			return err
		}
	}
	return nil
}

// recovering recovers until the client closes.
func (c *Client) recovering() {
	pause := recoverEvery
	for wait.Sleep(c.open, pause) {
		err := c.Recover(c.open)
		if err == nil || c.open.Err() != nil {
			pause = recoverEvery
			continue
		}
		pause = min(2*pause, longestFailure)
		c.tell(c.open, core.EventTakeover, Task{}, 0, err)
	}
}

// rescue finds out the outcome of an operation that was taken over, or performs it if no call can have left.
func (c *Client) rescue(ctx context.Context, t Task, h core.Handler) {
	c.tell(ctx, core.EventTakeover, t, 0, nil)
	_, _ = c.own(ctx, t, func() {}).Run(ctx, c.action(ctx, t, h)) // its events have the errors
}
