package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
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
	CSV bool `help:"Export all pages as CSV."`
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
	f := admin.LogFilter{Kinds: c.Kind, Tenants: c.Tenant, Cursor: c.Cursor, Since: since, Until: until}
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
