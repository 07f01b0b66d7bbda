package main

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/server"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
)

type checkCommand struct {
	storeFlags
	output
	PrintConfig bool `help:"Print the effective configuration, without passwords, instead of the report on the store."`
	Ready       bool `help:"Check only whether the running server can accept new operations, for example as a container health check."`
	PrintSchema bool `help:"Print the configuration's JSON Schema for use in an editor, without running any checks."`
}

// Run changes no data, and also reads a store that refuses to open.
func (c *checkCommand) Run(ctx context.Context) error {
	switch {
	case c.PrintSchema:
		return display.Raw(string(config.Schema()))
	case c.Ready && c.Config == "":
		return driver.Errorf(driver.ErrInvalid, "--ready needs --config or PAWL_CONFIG")
	case c.Ready:
		settings, err := c.settings("")
		if err != nil {
			return err
		}
		return server.AskReady(ctx, settings)
	case c.PrintConfig && !c.configured():
		return driver.Errorf(driver.ErrInvalid, "--print-config needs --config or PAWL_CONFIG")
	}
	f, err := c.facts(ctx)
	var unable error // why a store with the right settings admits nothing
	var backlog *access.Backlog
	if err == nil && len(f.Problems) == 0 && !c.PrintConfig {
		unable, err = c.try(ctx, &f.Facts, func(b access.Backlog) { backlog = &b })
	}
	if unable != nil {
		f.Problems = append(f.Problems, unable.Error())
	}
	if err != nil || c.PrintConfig {
		display.Warn(slices.Concat(f.Problems, f.Warnings)...)
	}
	if err != nil {
		return err
	}
	v := map[string]any{
		"guarantee": f.Guarantee, "problems": f.Problems, "warnings": f.Warnings, "settings": f.Settings, "declared": f.Declared,
		"unsettled": f.Unsettled, "waiting": f.Waiting, "stalled": f.Stalled, "oldest": f.Oldest.String(),
	}
	if backlog != nil {
		v["requests"] = map[string]any{
			"waiting":  backlog.Waiting,
			"oldest":   backlog.Oldest.String(),
			"expiring": backlog.Expiring,
			"expired":  backlog.Expired,
		}
		v["undelivered_notices"] = backlog.Undelivered
	}
	if f.Survey != nil {
		v["rules"], v["rules_fingerprint"] = f.Survey.Rules, f.Survey.Fingerprint
	}
	if !c.PrintConfig {
		err = c.print(v, display.Check(f, backlog))
	}
	if err == nil && unable != nil {
		return unable
	}
	if err == nil && len(f.Problems) > 0 {
		return driver.Errorf(driver.ErrMisconfigured, "the store doesn't give its guarantees, or clients can't use the server; change what pawl check marks as a problem")
	}
	return err
}

// facts checks the server with its store, or without a configuration, only the store.
func (c *checkCommand) facts(ctx context.Context) (f server.Report, err error) {
	if !c.configured() {
		store, err := c.address()
		if err != nil {
			return f, err
		}
		f.Facts, err = store.Inspect(ctx)
		return f, err
	}
	settings, err := c.settings("")
	if err != nil {
		return f, err
	}
	if c.PrintConfig {
		if err := display.Raw(settings.String()); err != nil {
			return f, err
		}
	}
	slog.SetDefault(slog.New(slog.DiscardHandler)) // the facts have the same warnings
	return server.Check(ctx, settings)
}

// try opens the store, finds out whether it can admit an operation, and looks at its names and its backlog.
func (c *checkCommand) try(ctx context.Context, f *driver.Facts, counted func(access.Backlog)) (unable, err error) {
	settings, err := c.gateSettings()
	if err != nil {
		return nil, err
	}
	if !settings.StrictNames {
		f.Warnings = append(f.Warnings, `an action can run under "ticket-42 " and again under "ticket-42"; set strict_names: true, PAWL_STRICT_NAMES=true, or Config.StrictNames for all instances`)
	}
	store, err := c.address()
	if err != nil {
		return nil, err
	}
	return store.Open(ctx, func(s driver.Store) error {
		if _, err := access.CanAdmit(ctx, s); err != nil {
			return err
		}
		warnOfRejections(ctx, s, f)
		countNames(ctx, s, f)
		backlog, err := access.CountBacklog(ctx, s, 24*time.Hour)
		if err != nil {
			f.Warnings = append(f.Warnings, "requests and notices can't be counted: "+err.Error())
		} else {
			counted(backlog)
		}
		return access.DescribeRetentions(ctx, s, f)
	}), nil
}

// warnOfRejections adds a warning for each kind whose operations wait for working credentials.
func warnOfRejections(ctx context.Context, s driver.Store, f *driver.Facts) {
	rejections, err := access.FindRejections(ctx, s)
	if err != nil {
		f.Warnings = append(f.Warnings, "the reasons of unsettled operations can't be read: "+err.Error())
	}
	for _, r := range rejections {
		f.Warnings = append(f.Warnings, fmt.Sprintf("the provider's credentials for %q didn't work at the last attempt of "+
			"the operation %s; write a valid secret into its file, which needs no restart", r.Kind, r.Operation))
	}
}

// countNames adds warnings about keys and approvals' IDs that can look like others.
func countNames(ctx context.Context, s driver.Store, f *driver.Facts) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	n, err := access.CountNames(ctx, s)
	if n.Unclean > 0 {
		f.Warnings = append(f.Warnings, fmt.Sprintf("%d of %d keys and approvals' IDs have something invisible at an end, or aren't in Unicode's form NFC; they keep working; repair the program that sends them", n.Unclean, n.All))
	}
	if n.Partial || err != nil {
		f.Settings = append(f.Settings, fmt.Sprintf("only the newest %d keys and approvals' IDs could be read, and %d of them aren't clean", n.All, n.Unclean))
	}
}
