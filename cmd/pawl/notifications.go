package main

import (
	"context"
	"fmt"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/storekit"
)

type noticesCommand struct {
	storeFlags
	outputFlags
	Retry bool `help:"Resend all undelivered notifications now, for example after you fix the receiver."`
	Limit int  `default:"100" help:"The maximum number of notifications to list."`
}

type noticeView struct {
	Event     string    `json:"event"`
	Operation string    `json:"operation"`
	Kind      string    `json:"kind"`
	Attempts  int       `json:"attempts"`
	Problem   string    `json:"problem"`
	DueAt     time.Time `json:"due_at"`
}

// Run lists undelivered notifications. With --retry, it marks them all as due now instead, for a sender to deliver.
func (c *noticesCommand) Run(ctx context.Context) error {
	if c.Limit < 1 {
		return driver.Errorf(driver.ErrInvalid, "--limit is %d; it must be at least 1", c.Limit)
	}
	return c.withStore(ctx, func(s driver.Store) error {
		if c.Retry {
			n, err := access.RetryNotices(ctx, s)
			if err != nil {
				return storekit.WrapPartial(fmt.Sprintf("%d notifications are due now", n), err)
			}
			return c.print(map[string]any{"due": n}, display.Table{{"due now", n}})
		}
		notices, err := access.Notices(ctx, s, c.Limit)
		if err != nil {
			return err
		}
		views := []noticeView{}
		for _, n := range notices {
			views = append(views, noticeView{
				Event:     n.Event,
				Operation: n.Operation.ID.String(),
				Kind:      n.Operation.Intent.Kind,
				Attempts:  n.Attempts,
				Problem:   n.Problem,
				DueAt:     n.DueAt,
			})
		}
		return c.print(map[string]any{"notices": views}, display.Notifications(notices))
	})
}
