package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/text/timetext"
)

type pauseCommand struct {
	storeFlags
	actorFlags
	Kind   string `arg:"" help:"The kind of action, such as refund.create. By default, tool calls have mcp.call. The Idempotency-Key middleware uses http.request."`
	Reason string `required:"" help:"Why you pause the kind, for the audit log."`
}

// Help returns the long description that kong adds to --help.
func (c *pauseCommand) Help() string {
	return `Pawl holds the kind's new and unsent actions, for all tenants, until you run pawl resume. To cancel one, run: pawl resolve ID failed --reason TEXT

Calls in progress, lookups, webhooks, and approvals continue. Versions of Pawl before 1.9 stop for every kind until the last resume.`
}

// Run pauses a kind. An unfamiliar kind gets only a warning, because a rare kind must be stopped too.
func (c *pauseCommand) Run(ctx context.Context) error {
	return c.withStore(ctx, func(s driver.Store) error {
		if err := admin.Pause(c.contextWithActor(ctx), s, c.Kind, c.Reason); err != nil {
			return err
		}
		display.Printf("The kind %s is paused. A call that was already permitted can start for up to %v.\n"+
			"Versions of Pawl before 1.9 stop for every kind until you resume. "+
			"They can't resume, so keep this program if you roll back.\n",
			c.Kind, timetext.DurationText(access.CallWithin(s)))
		recent, err := access.RecentKinds(ctx, s)
		switch {
		case err != nil:
			display.Warn("check the kind's spelling, because the recent kinds can't be read: " + err.Error())
		case len(recent) == 0:
			display.Warn("this store has no actions; check that it is the one that your application uses")
		case !slices.Contains(recent, c.Kind):
			display.Warn(fmt.Sprintf("no recent action has the kind %s; if that is a typo, resume it; "+
				"the recent kinds are: %s", c.Kind, strings.Join(recent, ", ")))
		}
		return nil
	})
}

type resumeCommand struct {
	storeFlags
	actorFlags
	Kind string `arg:"" help:"The paused kind, such as refund.create."`
}

// Run resumes a kind. It returns ErrNotFound if the kind isn't paused.
func (c *resumeCommand) Run(ctx context.Context) error {
	return c.withStore(ctx, func(s driver.Store) error {
		if err := admin.Resume(c.contextWithActor(ctx), s, c.Kind); err != nil {
			return err
		}
		display.Printf("The kind %s is resumed. Each held action is due within five minutes. "+
			"A command or an HTTP request runs when its caller retries.\n", c.Kind)
		others, err := access.PausedKinds(ctx, s)
		switch {
		case err != nil:
			display.Warn("other kinds may still be paused, which pawl check shows: " + err.Error())
		case len(others) > 0:
			display.Warn("versions before 1.9 stay stopped, because these kinds are still paused: " +
				strings.Join(others, ", "))
		}
		return nil
	})
}
