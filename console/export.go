package console

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
)

// download becomes a file with its first write. Until then, an error can still be a page.
type download struct {
	w     http.ResponseWriter
	name  string
	begun bool
}

func (d *download) Write(b []byte) (int, error) {
	if !d.begun {
		d.begun = true
		d.w.Header().Set("Content-Type", "text/csv; charset=utf-8")
		d.w.Header().Set("Content-Disposition", `attachment; filename="`+d.name+`"`)
	}
	return d.w.Write(b)
}

// sendCSV sends an export. After an error in a later page, it breaks the connection, so that the browser doesn't keep a part
// of the list as the whole.
func (v *visit) sendCSV(e api.Export, write func(io.Writer) (int, error)) error {
	d := &download{w: v.w, name: e.Of + ".csv"}
	err := v.session.Export(v.ctx, e, "console", func() (int, error) { return write(d) })
	if err != nil && d.begun {
		v.note(err)
		panic(http.ErrAbortHandler)
	}
	return err
}

// exportOperations sends all operations that fit the filters, however old.
func exportOperations(v *visit) error {
	q, err := v.query()
	if err != nil {
		return err
	}
	f := admin.Filter{Since: q.Since, Until: q.Until, Statuses: only(q.View), Kinds: only(q.Kind), Tenants: only(q.Tenant)}
	e := api.ExportOfOperations(f)
	e.For = q.Principal
	e.Narrowed = q.Text != ""
	return v.sendCSV(e, func(w io.Writer) (int, error) {
		return api.WriteCSV(v.ctx, w, func(_ context.Context, f admin.Filter) (api.OperationList, error) { return v.exportPage(q, f) }, f)
	})
}

// exportPage lets the store apply the filter if it can, which saves reading each operation again.
func (v *visit) exportPage(q access.Query, f admin.Filter) (api.OperationList, error) {
	if q.Text+q.Principal == "" && !slices.Contains([]string{access.NeedsPerson, access.InProgress, access.Disputed}, q.View) {
		return v.session.Operations(v.ctx, f)
	}
	q.Cursor = f.Cursor
	found, err := v.session.Search(v.ctx, q)
	page := api.OperationList{Next: found.Next}
	for _, row := range found.Rows {
		if h, err := v.session.History(v.ctx, row.ID.String()); err == nil {
			page.Operations = append(page.Operations, h.Operation)
		} else if !errors.Is(err, driver.ErrNotFound) {
			return page, err
		}
	}
	return page, err
}

// exportRequests sends the questions and answers that fit the filters. A search and a tab don't apply to them.
func exportRequests(v *visit) error {
	q, err := v.query()
	if err != nil {
		return err
	}
	f := api.EventFilter{Filter: approvals.Filter{Kinds: only(q.Kind)}, For: q.Principal, Since: q.Since, Until: q.Until}
	return v.sendCSV(api.ExportOfRequests(f, q.Tenant), func(w io.Writer) (int, error) {
		return api.WriteReviewsCSV(w, f, func(f approvals.Filter) (api.ReviewList, error) {
			return v.session.Reviews(v.ctx, f, api.By(pawl.Caller{Tenant: q.Tenant}).Caller)
		})
	})
}

func only(value string) []string {
	if value == "" {
		return nil
	}
	return []string{value}
}
