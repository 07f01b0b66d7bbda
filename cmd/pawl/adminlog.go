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
)

// acting returns a context that names the actor for the admin log. A container's user often has no name.
func (a actor) acting(ctx context.Context) context.Context {
	return admin.WithActor(ctx, cmp.Or(a.By, username(), fmt.Sprint("uid ", os.Getuid())))
}

type adminLogCommand struct {
	backendFlags
	output
	listFlags
	periodFlags
	actor
	CSV bool `help:"Export all pages as CSV."`
}

// Run prints one page, or all of them as CSV.
func (c *adminLogCommand) Run(ctx context.Context) error {
	since, until, err := c.period()
	if err != nil {
		return err
	}
	if c.CSV && c.JSON {
		return driver.Errorf(driver.ErrInvalid, "use either --csv or --json")
	}
	f := admin.LogFilter{Kinds: c.Kind, Tenants: c.Tenant, Cursor: c.Cursor, Since: since, Until: until}
	return c.open(ctx, func(b backend) error {
		if c.CSV {
			return c.export(ctx, b, api.ExportOfAdminLog(f), func(w io.Writer) (int, error) {
				return api.WriteAdminLogCSV(ctx, w, b.AdminLog, f)
			})
		}
		page, err := b.AdminLog(ctx, f)
		if err != nil {
			return err
		}
		return c.print(page, display.AuditLog(page))
	})
}
