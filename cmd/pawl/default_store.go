package main

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/desktop"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/server"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/toolcall"
)

// This file lets one person use pawl mcp without a configuration.

// unnamed reports whether no flag and no variable names a store or a server.
func (f backendFlags) unnamed() bool {
	return !f.Dev && f.Store+f.Config+f.Server+os.Getenv("PAWL_STORE")+os.Getenv("PAWL_SERVER") == ""
}

// agentsStore returns the file that pawl mcp uses by default.
func agentsStore() (string, error) {
	folder, err := dataFolder()
	return filepath.Join(folder, "agents.db"), err
}

// orAgents is for the commands that people need for tool calls. They know the built-in rule, and use the default store of pawl mcp
// if it exists. A command that starts an action must do neither: in another store, the action could run a second time.
func (f backendFlags) orAgents() backendFlags {
	if f.agents = true; !f.unnamed() {
		return f
	}
	if path, err := agentsStore(); err == nil {
		if _, err := os.Stat(path); err == nil {
			f.Store = "sqlite:" + path
		}
	}
	return f
}

// sayNextStep says how to go on with the oldest tool call that needs an answer, and with the page's oldest one that an
// unknown outcome blocks.
func (c *approvalsCommand) sayNextStep(ctx context.Context, b backend, page []approvals.Review) {
	local := toolcall.LocalRule().Kind
	page = slices.DeleteFunc(slices.Clone(page), func(r approvals.Review) bool { return r.Kind != local })
	if c.JSON || len(page) == 0 {
		return
	}
	slices.SortFunc(page, byAsking)
	var unresolved, pending string
	for _, r := range page {
		if r.Status == string(pawl.StatusNeedsReconciliation) && !rules.IsToolAnswer(r.Reason) && display.IsSafeToPaste(r.ID) {
			unresolved = r.ID
			break
		}
	}
	waiting, _ := c.waiting(ctx, b, approvals.Filter{Kinds: []string{local}}) // after an error, no advice is better than the wrong order
	for _, r := range waiting {
		if r.Seen != "" && display.IsSafeToPaste(r.ID) {
			pending = r.ID
			break
		}
	}
	display.NextSteps(unresolved, pending)
}

// notifyDesktop tells the person at this computer about each call that begins to wait, until stop.
func notifyDesktop(o *toolcall.Options) (stop func()) {
	notifier := desktop.Start(slog.Default())
	o.OnWaiting = func(r approvals.Review) {
		notifier.Waiting(toolcall.Read[string](toolcall.Members([]byte(r.Details))["tool"]))
	}
	return notifier.Close
}

// browse serves the console of a store to its user, until a signal.
func (c *approvalsCommand) browse(ctx context.Context) error {
	f := c.orAgents()
	if server, err := f.server(); server != "" || err != nil || c.JSON || c.CSV || c.ID != "" {
		return cmp.Or(err, driver.Errorf(driver.ErrInvalid, "use --open on a store, and without --json, --csv, or an ID; a server has its own console"))
	}
	policy, err := f.policy()
	if err != nil {
		return err
	}
	return f.with(ctx, func(s driver.Store) error {
		gate, desk, err := policy.Open(ctx, s, pawl.Config{Passive: true})
		if err != nil {
			return err
		}
		defer gate.Close()
		stop, err := server.Browse(ctx, gate, desk, pawl.Caller{Principal: cmp.Or(c.By, username()), Tenant: c.Tenant, Scopes: c.Role})
		if err != nil {
			return err
		}
		defer stop()
		display.Printf("Press Ctrl-C to stop.\n")
		<-ctx.Done()
		return nil
	})
}
