package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"reflect"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/importer"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/csvexport"
)

// contextWithActor returns a context that carries the user to record in the audit log. It falls back to the numeric
// user ID, because a container's user often has no name.
func (a actorFlags) contextWithActor(ctx context.Context) context.Context {
	return admin.WithActor(ctx, cmp.Or(a.By, username(), fmt.Sprint("uid ", os.Getuid())))
}

type adminLogCommand struct {
	backendFlags
	outputFlags
	listFlags
	periodFlags
	actorFlags
	CSV  bool `help:"Export all pages as CSV."`
	Lost bool `help:"Print the IDs that keep a store stopped after a failover, as a file for pawl import. They are only a minimum; see docs/operating/restore.md."`
}

// Run prints one page of the audit log, or exports all pages as CSV.
func (c *adminLogCommand) Run(ctx context.Context) error {
	since, until, err := c.period()
	if err != nil {
		return err
	}
	if c.CSV && c.JSON {
		return driver.Errorf(driver.ErrInvalid, "use either --csv or --json")
	}
	c.repairsStore = true
	f := admin.LogFilter{Kinds: c.Kind, Tenants: c.Tenant, Cursor: c.Cursor, Since: since, Until: until}
	if c.Lost {
		if c.JSON || !reflect.ValueOf(f).IsZero() {
			return driver.Errorf(driver.ErrInvalid, "--lost prints all IDs as CSV, so it takes no filter or --json")
		}
		return c.printLost(ctx)
	}
	return c.withBackend(ctx, func(b backend) error {
		if c.CSV {
			return c.exportCSV(ctx, b, api.ExportOfAdminLog(f), func(w io.Writer) (api.ExportStats, error) {
				return csvexport.WriteAuditLog(ctx, w, b.AdminLog, f)
			})
		}
		page, err := b.AdminLog(ctx, f)
		if err != nil {
			return err
		}
		return c.print(page, display.AuditLog(page))
	})
}

// printLost prints the saved IDs that no import has listed yet. It needs direct access to the store.
func (c *adminLogCommand) printLost(ctx context.Context) error {
	server, err := c.serverURL()
	if err != nil {
		return err
	}
	if server != "" {
		return driver.Errorf(driver.ErrInvalid,
			"--lost needs direct access to the store; use --config or --store instead of a server")
	}
	return c.withStore(ctx, func(s driver.Store) error {
		count, err := importer.WriteLost(ctx, os.Stdout, s)
		if err != nil {
			return err
		}
		if count == 0 {
			display.Eprintf("pawl: no saved ID awaits an import\n")
			return nil
		}
		display.Warn("these IDs lack the actions of each process that has ended since it ran them, " +
			"so first import the old primary's export, or your providers' records")
		return nil
	})
}
