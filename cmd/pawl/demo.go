package main

import (
	"context"

	"github.com/pawl-go/pawl/cmd/pawl/internal/demo"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/creditdemo"
)

type demoCommand struct {
	Story string `arg:"" optional:"" enum:"credit,approvals" default:"credit" help:"The demo to run: credit, or approvals for an AI agent whose tool calls require approval."`
	Open  bool   `help:"In the approvals demo, review the agent's requests yourself in a browser."`
}

func (c *demoCommand) Run(ctx context.Context) error {
	switch {
	case c.Story == "approvals":
		return demo.PlayApprovals(ctx, c.Open)
	case c.Open:
		return driver.Errorf(driver.ErrInvalid, "--open is for pawl demo approvals")
	}
	return creditdemo.Play(ctx)
}

// demoToolsCommand is the hidden command that the approvals demo starts as its MCP server.
type demoToolsCommand struct {
	Ledger string `arg:""`
}

func (c *demoToolsCommand) Run() error { return demo.ServeTools(c.Ledger) }

// demoServerCommand is the hidden command that the credit demo starts for each of its application servers.
type demoServerCommand struct {
	Store, Billing string `arg:""`
}

func (c *demoServerCommand) Run(ctx context.Context) error {
	return creditdemo.Serve(ctx, c.Store, c.Billing)
}
