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

// A download is a writer that sets the CSV attachment headers on its first write. Until then, the handler can still
// respond with an error page.
type download struct {
	w        http.ResponseWriter
	name     string
	coverage api.Coverage
	started  bool
}

func (d *download) Write(b []byte) (int, error) {
	if !d.started {
		d.started = true
		d.w.Header().Set("Content-Type", "text/csv; charset=utf-8")
		d.w.Header().Set("Content-Disposition", `attachment; filename="`+d.name+`"`)
		d.coverage.SetHeader(d.w.Header())
	}
	return d.w.Write(b)
}

// sendCSV streams the export that e describes. If an error occurs after the response has started, sendCSV aborts the
// connection, so that the browser doesn't save a truncated file as if it were complete.
func (v *visit) sendCSV(e api.Export, write func(io.Writer) (int, error)) error {
	d := &download{w: v.w, name: e.Of + ".csv", coverage: v.session.Coverage(v.ctx, e)}
	err := v.session.Export(v.ctx, e, "console", func() (int, error) { return write(d) })
	if err != nil && d.started {
		v.logFailure(err)
		panic(http.ErrAbortHandler)
	}
	return err
}

// Coverage returns how far back an export of the page's list is complete. of is a value of api.Export.Of.
func (v *visit) Coverage(of string) api.Coverage {
	return v.session.Coverage(v.ctx, api.Export{Of: of, Kinds: listOfNonEmpty(v.Value("kind"))})
}

// exportOperations sends all operations that match the filters, regardless of age.
func exportOperations(v *visit) error {
	q, err := v.parseQuery()
	if err != nil {
		return err
	}
	f := admin.Filter{
		Since: q.Since, Until: q.Until,
		Statuses: listOfNonEmpty(q.View), Kinds: listOfNonEmpty(q.Kind), Tenants: listOfNonEmpty(q.Tenant),
	}
	e := api.ExportOfOperations(f)
	e.For = q.Principal
	e.Narrowed = q.Text != ""
	return v.sendCSV(e, func(w io.Writer) (int, error) {
		return api.WriteCSV(v.ctx, w, func(_ context.Context, f admin.Filter) (api.OperationList, error) {
			return v.readExportPage(q, f)
		}, f)
	})
}

// readExportPage returns the operations at f.Cursor. If f expresses the whole query, the store filters them directly.
// Otherwise, it takes a search and one more read per matching operation.
func (v *visit) readExportPage(q access.Query, f admin.Filter) (api.OperationList, error) {
	if q.Text+q.Principal == "" &&
		!slices.Contains([]string{access.NeedsPerson, access.InProgress, access.Disputed}, q.View) {
		return v.session.Operations(v.ctx, f)
	}
	q.Cursor = f.Cursor
	found, err := v.session.Search(v.ctx, q)
	page := api.OperationList{Next: found.Next}
	for _, row := range found.Rows {
		if h, err := v.session.History(v.ctx, row.ID.String()); err == nil {
			page.Operations = append(page.Operations, v.session.WithAmount(h.Operation))
		} else if !errors.Is(err, driver.ErrNotFound) {
			return page, err
		}
	}
	return page, err
}

// exportRequests sends the approval requests and decisions that match the filters. It ignores the search text and the
// selected tab.
func exportRequests(v *visit) error {
	q, err := v.parseQuery()
	if err != nil {
		return err
	}
	f := api.EventFilter{
		Filter: approvals.Filter{Kinds: listOfNonEmpty(q.Kind)},
		For:    q.Principal,
		Since:  q.Since,
		Until:  q.Until,
	}
	return v.sendCSV(api.ExportOfRequests(f, q.Tenant), func(w io.Writer) (int, error) {
		return api.WriteReviewsCSV(w, f, func(f approvals.Filter) (api.ReviewList, error) {
			return v.session.Reviews(v.ctx, f, api.By(pawl.Caller{Tenant: q.Tenant}).Caller)
		})
	})
}

func listOfNonEmpty(value string) []string {
	if value == "" {
		return nil
	}
	return []string{value}
}
