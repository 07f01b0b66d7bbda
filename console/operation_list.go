package console

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

const maxSearchBytes = 255 // the same as the limit on names

// A tab is a status filter above a list. View is its value in the query string, and Name is its label.
type tab struct{ View, Name string }

func operationTabs() []tab {
	return []tab{
		{"", "All"},
		{access.NeedsPerson, "Needs an operator"},
		{access.InProgress, "In progress"},
		{"succeeded", "Succeeded"},
		{"failed", "Failed"},
		{"revoked", "Never started"},
		{access.Disputed, "Reports disagree"},
	}
}

// A listPage is the data for one page of operations or unused grants.
type listPage struct {
	access.Found
	Page      string // path of the list, relative to the console
	Tabs      []tab
	Unsettled access.Unsettled
	Kinds     []string // suggestions for the kind filter
	Filtered  bool
	Requests  []requestView // the approval request whose ID was searched for, if it has no operation
}

// parseQuery reads a list's filters from the URL. It interprets dates in the user's time zone.
func (v *visit) parseQuery() (q access.Query, err error) {
	if err := v.rejectRepeatedFilters(); err != nil {
		return q, err
	}
	day := func(name string, add int) time.Time {
		if v.Value(name) == "" {
			return time.Time{}
		}
		t, parseErr := time.ParseInLocation(time.DateOnly, v.Value(name), v.Zone)
		if parseErr != nil || t.Year() < 1970 {
			err = invalid("a date must have the form 2026-03-31, and can't be before 1970")
		}
		return t.AddDate(0, 0, add)
	}
	q = access.Query{
		View: v.Value("view"), Text: v.Value("q"),
		Kind: v.Value("kind"), Tenant: v.Value("tenant"), Principal: v.Value("for"),
		Since: day("from", 0), Until: day("to", 1), Further: v.Value("further") != "",
	}
	switch {
	case !slices.ContainsFunc(operationTabs(), func(t tab) bool { return t.View == q.View }):
		err = driver.ErrNotFound
	case max(len(q.Text), len(q.Kind), len(q.Tenant), len(q.Principal)) > maxSearchBytes:
		err = invalid("a search or a filter can have at most %d bytes", maxSearchBytes)
	case v.Value("after") != "" && !v.console.sealer.open("cursor", v.Value("after"), &q.Cursor):
		err = invalid("this link to a later page has expired; start at the first page")
	}
	return q, err
}

// rejectRepeatedFilters returns an error if a query parameter has several values, because the list would ignore all but
// the first.
func (v *visit) rejectRepeatedFilters() error {
	values := v.r.URL.Query()
	for name := range values {
		if api.CheckSingleValue(values, name) != nil {
			return invalid("each filter can have only one value")
		}
	}
	return nil
}

// sealCursor encrypts a pagination cursor, which can identify a row that the user isn't allowed to see.
func (v *visit) sealCursor(cursor string) string {
	if cursor == "" {
		return ""
	}
	return v.console.sealer.seal("cursor", cursor, v.console.options.Lifetime)
}

// Link returns the URL of page with the current filters. The changes are name-value pairs that override query
// parameters. An empty value removes the parameter.
func (v *visit) Link(page string, changes ...string) string {
	values := url.Values{}
	for _, name := range []string{"view", "q", "kind", "tenant", "for", "from", "to"} {
		changes = append([]string{name, v.Value(name)}, changes...)
	}
	for pair := range slices.Chunk(changes, 2) {
		if values.Set(pair[0], pair[1]); pair[1] == "" {
			values.Del(pair[0])
		}
	}
	return (&url.URL{Path: v.console.prefix + page, RawQuery: values.Encode()}).String()
}

// redirectWithFilters redirects to the URL that Link returns.
func (v *visit) redirectWithFilters(page string, changes ...string) error {
	return v.redirect(strings.TrimPrefix(v.Link(page, changes...), v.console.prefix))
}

// readList runs the search in the URL. A nonempty view overrides the selected tab.
func (v *visit) readList(page, view string) (p listPage, err error) {
	q, err := v.parseQuery()
	if err != nil {
		return p, err
	}
	q.View = cmp.Or(view, q.View)
	p = listPage{Page: page, Filtered: q.Kind+q.Tenant+q.Principal+v.Value("from")+v.Value("to") != ""}
	p.Found, err = v.session.Search(v.ctx, q)
	p.Next, p.Rows = v.sealCursor(p.Next), append(p.Exact, p.Rows...)
	for _, row := range p.Rows {
		p.Kinds = append(p.Kinds, row.Intent.Kind)
	}
	slices.Sort(p.Kinds)
	p.Kinds = slices.Compact(p.Kinds)
	v.Now, v.Section, v.Live = p.Now, page,
		q == access.Query{} || q == access.Query{View: access.NeedsPerson} || q == access.Query{View: access.InProgress}
	return p, err
}

func serveOperations(v *visit) error {
	p, err := v.readList("operations", "")
	if err != nil {
		return err
	}
	p.Tabs = operationTabs()
	if name := v.Value("q"); name != "" {
		r, err := v.session.Review(v.ctx, name,
			&api.Caller{Tenant: cmp.Or(v.Value("tenant"), v.credential.Caller.Tenant)})
		if errors.Is(err, driver.ErrUnavailable) {
			return err
		}
		if r.Status == rules.RequestWaiting || r.Status == rules.RequestExpired {
			p.Requests = []requestView{{r}}
		}
	}
	if p.Unsettled, err = v.session.Unsettled(v.ctx); err != nil {
		return err
	}
	return v.render("operations", "Operations", p)
}

func serveUnusedGrants(v *visit) error {
	p, err := v.readList("grants", access.Unused)
	if err != nil {
		return err
	}
	return v.render("grants", "Unused grants", p)
}
