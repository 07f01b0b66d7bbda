package service

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
)

func resolve(x exchange, body api.Resolution) error {
	return x.answer(x.session.Resolve(x.Context(), x.PathValue("id"), body))
}

// largestPage is how many bytes of details and results end a page early, because a slow client keeps its memory.
const largestPage = 512 << 10

func list(x exchange) error {
	query, err := x.query("status", "kind", "stalled", "cursor", "limit", "grant", "tenant", "since", "until")
	if err != nil {
		return err
	}
	if query.Has("grant") {
		return underGrant(x, query)
	}
	f, err := filterOf(query)
	if err != nil {
		return err
	}
	if f.Limit, err = limitOf(query); err != nil {
		return err
	}
	page, err := x.session.Operations(x.Context(), f)
	size := 0
	for i, op := range page.Operations {
		if size += len(op.Details) + len(op.Result) + len(op.ResultBase64); size > largestPage && i < len(page.Operations)-1 {
			page.Operations, page.Next = page.Operations[:i+1], driver.Position{At: op.CreatedAt, ID: uuid.MustParse(op.ID)}.Cursor()
			break
		}
	}
	return x.answer(page, err)
}

// limitOf returns the size of a page, or 0 for the default.
func limitOf(query url.Values) (int, error) {
	limit, err := strconv.Atoi(query.Get("limit"))
	if query.Get("limit") != "" && (err != nil || limit < 1 || limit > 100) {
		return 0, invalid("the limit is %q; it must be 1 to 100", query.Get("limit"))
	}
	return limit, nil
}

func filterOf(query url.Values) (admin.Filter, error) {
	stalled, err := api.ParseDuration("stalled", query.Get("stalled"))
	since, until, wrong := api.ParsePeriod(query.Get("since"), query.Get("until"))
	return admin.Filter{
		Statuses: query["status"], Kinds: query["kind"], Tenants: query["tenant"], Cursor: query.Get("cursor"),
		StalledFor: stalled, Since: since, Until: until,
	}, cmp.Or(err, wrong)
}

func (a *API) export(x exchange) error {
	query, err := x.query("status", "kind", "tenant", "since", "until")
	f, wrong := filterOf(query)
	if err = cmp.Or(err, wrong); err != nil {
		return err
	}
	return a.sendCSV(x, api.ExportOfOperations(f), func(w io.Writer) (int, error) {
		return api.WriteCSV(x.Context(), w, x.session.Operations, f)
	})
}

func reportExport(x exchange, body api.Export) error {
	return x.answer(struct{}{}, x.session.ReportExport(x.Context(), body))
}

// download notes whether a part of a response was written.
type download struct {
	io.Writer
	begun bool
}

func (d *download) Write(b []byte) (int, error) {
	d.begun = true
	return d.Writer.Write(b)
}

// sendCSV sends all pages of a list. After an error in a later page, it breaks the connection, so that no client takes a part of the
// list for all of it.
func (a *API) sendCSV(x exchange, e api.Export, write func(io.Writer) (int, error)) error {
	setType(x.w, "text/csv; charset=utf-8")
	d := &download{Writer: x.w}
	err := x.session.Export(x.Context(), e, "http", func() (int, error) { return write(d) })
	if err != nil && d.begun {
		a.note(x.Context(), x.Pattern, err, causes(err)...)
		panic(http.ErrAbortHandler)
	}
	return err
}

func unusedGrants(x exchange) error {
	query, err := x.query("grant", "status", "kind", "tenant", "cursor")
	if err != nil {
		return err
	}
	return x.answer(x.session.UnusedGrants(x.Context(), api.GrantFilter{
		ID: query.Get("grant"), Statuses: query["status"], Kinds: query["kind"], Tenants: query["tenant"], Cursor: query.Get("cursor"),
	}))
}

// underGrant lists the one operation under a grant of this store, so that operators can find it by the grant's ID.
func underGrant(x exchange, query url.Values) error {
	if len(query) > 2 || len(query) == 2 && !query.Has("tenant") {
		return invalid("with grant, the only other parameter is tenant")
	}
	op, err := x.session.Find(x.Context(), query.Get("tenant"), query.Get("grant"))
	if errors.Is(err, driver.ErrNotFound) {
		return x.answer(api.OperationList{Operations: []api.OperatorOperation{}}, nil)
	}
	return x.answer(api.OperationList{Operations: []api.OperatorOperation{op}}, err)
}

func history(x exchange) error {
	if _, err := x.query(); err != nil {
		return err
	}
	return x.answer(x.session.History(x.Context(), x.PathValue("id")))
}

// logFilterOf reads the query of the admin log, which can also have the parameters in more.
func logFilterOf(x exchange, more ...string) (f admin.LogFilter, err error) {
	query, err := x.query(append(more, "kind", "tenant", "since", "until")...)
	if err != nil {
		return f, err
	}
	f = admin.LogFilter{Kinds: query["kind"], Tenants: query["tenant"], Cursor: query.Get("cursor")}
	if f.Limit, err = limitOf(query); err != nil {
		return f, err
	}
	f.Since, f.Until, err = api.ParsePeriod(query.Get("since"), query.Get("until"))
	return f, err
}

func adminLog(x exchange) error {
	f, err := logFilterOf(x, "cursor", "limit")
	if err != nil {
		return err
	}
	return x.answer(x.session.AdminLog(x.Context(), f))
}

func (a *API) exportAdminLog(x exchange) error {
	f, err := logFilterOf(x)
	if err != nil {
		return err
	}
	return a.sendCSV(x, api.ExportOfAdminLog(f), func(w io.Writer) (int, error) {
		return api.WriteAdminLogCSV(x.Context(), w, x.session.AdminLog, f)
	})
}
