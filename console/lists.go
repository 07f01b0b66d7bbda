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

const longestSearch = 255 // bytes, as a name

type tab struct{ View, Name string }

func tabs() []tab {
	return []tab{
		{"", "All"},
		{access.NeedsPerson, "Needs a person"},
		{access.InProgress, "In progress"},
		{"succeeded", "Succeeded"},
		{"failed", "Failed"},
		{"revoked", "Revoked"},
		{access.Disputed, "Reports disagree"},
	}
}

type listPage struct {
	access.Found
	Page      string
	Tabs      []tab
	Unsettled access.Unsettled
	Kinds     []string // to suggest
	Filtered  bool
	Requests  []review // with the ID that the person searches for, and without an operation
}

// query reads the filters of a list. Days are those of the reader's zone.
func (v *visit) query() (q access.Query, err error) {
	if err := v.rejectRepeatedFilters(); err != nil {
		return q, err
	}
	day := func(name string, add int) time.Time {
		if v.Value(name) == "" {
			return time.Time{}
		}
		t, wrong := time.ParseInLocation(time.DateOnly, v.Value(name), v.Zone)
		if wrong != nil || t.Year() < 1970 {
			err = invalid("a day must be like 2026-03-31, from 1970 on")
		}
		return t.AddDate(0, 0, add)
	}
	q = access.Query{
		View: v.Value("view"), Text: v.Value("q"), Kind: v.Value("kind"), Tenant: v.Value("tenant"), Principal: v.Value("for"),
		Since: day("from", 0), Until: day("to", 1), Further: v.Value("further") != "",
	}
	switch {
	case !slices.ContainsFunc(tabs(), func(t tab) bool { return t.View == q.View }):
		err = driver.ErrNotFound
	case max(len(q.Text), len(q.Kind), len(q.Tenant), len(q.Principal)) > longestSearch:
		err = invalid("a search or a filter can have at most %d bytes", longestSearch)
	case v.Value("after") != "" && !v.c.sealer.open("cursor", v.Value("after"), &q.Cursor):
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

// sealCursor hides a cursor, because it can name a row that the person may not see.
func (v *visit) sealCursor(cursor string) string {
	if cursor == "" {
		return ""
	}
	return v.c.sealer.seal("cursor", cursor, v.c.options.Lifetime)
}

// Link returns the address of a list with the present filters. changes are pairs of a name and a value.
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
	return (&url.URL{Path: v.c.prefix + page, RawQuery: values.Encode()}).String()
}

// redirectWithFilters is redirect to a Link.
func (v *visit) redirectWithFilters(page string, changes ...string) error {
	return v.redirect(strings.TrimPrefix(v.Link(page, changes...), v.c.prefix))
}

func (v *visit) list(page, view string) (p listPage, err error) {
	q, err := v.query()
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
	v.Now, v.Section, v.Live = p.Now, page, q == access.Query{} || q == access.Query{View: access.NeedsPerson} || q == access.Query{View: access.InProgress}
	return p, err
}

func operations(v *visit) error {
	p, err := v.list("operations", "")
	if err != nil {
		return err
	}
	p.Tabs = tabs()
	if name := v.Value("q"); name != "" {
		r, err := v.session.Review(v.ctx, name, &api.Caller{Tenant: cmp.Or(v.Value("tenant"), v.who.Caller.Tenant)})
		if errors.Is(err, driver.ErrUnavailable) {
			return err
		}
		if r.Status == rules.RequestWaiting || r.Status == rules.RequestExpired {
			p.Requests = []review{{r}}
		}
	}
	if p.Unsettled, err = v.session.Unsettled(v.ctx); err != nil {
		return err
	}
	return v.show("operations", "Operations", p)
}

func unusedGrants(v *visit) error {
	p, err := v.list("grants", access.Unused)
	if err != nil {
		return err
	}
	return v.show("grants", "Unused grants", p)
}
