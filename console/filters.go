package console

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/text/timetext"
)

// This file reads and writes the query parameters that all lists and their exports share.

const maxFilterBytes = 255 // the same as the limit on names

// apiSpellings maps the console's parameters to their names in the HTTP API, which the console accepts too.
func apiSpellings() map[string]string {
	return map[string]string{"from": "since", "to": "until", "view": "status", "q": "search"}
}

// parseFilters reads a list's filters from the URL. Afterward, Value returns them under the console's names.
func (v *pageContext) parseFilters() (q access.Query, err error) {
	values := v.r.URL.Query()
	for name, alias := range apiSpellings() {
		if values.Has(alias) {
			values[name] = append(values[name], values[alias]...)
			v.r.Form[name] = values[name]
		}
	}
	for name := range values {
		if api.CheckSingleValue(values, name) != nil { // the list would ignore all but the first
			return q, errInvalid("each filter can have only one value")
		}
	}
	q = access.Query{
		View: v.Value("view"), Text: v.Value("q"), Display: v.searchDisplay(),
		Kind: v.Value("kind"), Tenant: v.Value("tenant"), Principal: v.Value("for"),
		ExtendScan: v.Value("further") != "",
	}
	switch {
	case max(len(q.Kind), len(q.Tenant), len(q.Principal), len(v.Value("by"))) > maxFilterBytes:
		return q, errInvalid("a filter can have at most %d bytes", maxFilterBytes)
	case v.Value("after") != "" && !v.console.sealer.open("cursor", v.Value("after"), &q.Cursor):
		return q, errInvalid("this link to a later page has expired; start at the first page")
	}
	q.Since, err = v.parseTime("from", 0)
	if err != nil {
		return q, err
	}
	q.Until, err = v.parseTime("to", 1)
	if err == nil && !q.Until.IsZero() && !q.Since.Before(q.Until) {
		err = errInvalid("the period must start before it ends; check its first and last day")
	}
	return q, err
}

// keepingForm wraps the handler of a list. If that rejects the search or a filter, the response has the list's form
// with what the user typed. page is the list's path.
func keepingForm(page, title string, handle pageHandler) pageHandler {
	return func(v *pageContext) error {
		rejection := handle(v)
		if driver.ClassOf(rejection) != driver.ErrInvalid || v.r.URL.RawQuery == "" {
			return rejection
		}
		now, err := v.session.Now(v.ctx)
		if err != nil {
			return rejection
		}
		v.Now, v.Section, v.Live = now, cmp.Or(page, "inbox"), false
		return v.redisplayForm(func(v *pageContext) error {
			return v.render("rejected-search", title, requestList{Page: page, Filtered: true})
		}, rejection)
	}
}

// parseTime reads a timestamp, or a date in the user's time zone, to which it adds days.
func (v *pageContext) parseTime(name string, days int) (time.Time, error) {
	if v.Value(name) == "" {
		return time.Time{}, nil
	}
	t, ok := timetext.ParseTime(v.Value(name), v.Zone, days)
	if !ok {
		return t, errInvalid("a date must have the form 2026-03-31, and can't be before 1970")
	}
	return t, nil
}

// checkTab returns an error unless the URL selects one of tabs.
func (v *pageContext) checkTab(tabs []tab) error {
	switch {
	case slices.ContainsFunc(tabs, func(t tab) bool { return t.View == v.Value("view") }):
		return nil
	case v.Value("status") != "":
		return errInvalid("this list has no such status; use a status of the HTTP API, such as succeeded")
	}
	return driver.ErrNotFound
}

// allowOnly returns an error if the URL has any other parameter. An export that ignored it would have too many rows.
func (v *pageContext) allowOnly(names ...string) error {
	for _, name := range names {
		names = append(names, listOfNonEmpty(apiSpellings()[name])...)
	}
	_, err := api.ParseQuery(v.r.URL.RawQuery, names...)
	return err
}

// A period is a link that sets both dates of a list.
type period struct{ Name, From, To string }

// Periods returns the shortcuts of the filter bar. A week starts on Monday.
func (v *pageContext) Periods() []period {
	now := v.Now.In(v.Zone)
	day := func(offset int) string {
		return time.Date(now.Year(), now.Month(), now.Day()+offset, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
	}
	monday := -(int(now.Weekday()) + 6) % 7
	return []period{
		{Name: "Any time"},
		{Name: "Today", From: day(0), To: day(0)},
		{Name: "This week", From: day(monday), To: day(0)},
		{Name: "Last week", From: day(monday - 7), To: day(monday - 1)},
		{Name: "Last month", From: day(-now.Day())[:len("2006-01-")] + "01", To: day(-now.Day())},
	}
}

// sealCursor encrypts a pagination cursor, which can identify a row that the user isn't allowed to see.
func (v *pageContext) sealCursor(cursor string) string {
	if cursor == "" {
		return ""
	}
	return v.console.sealer.seal("cursor", cursor, v.console.options.Lifetime)
}

// Link returns the URL of page with the current filters. The changes are name-value pairs that override query
// parameters. An empty value removes the parameter.
func (v *pageContext) Link(page string, changes ...string) string {
	values := url.Values{}
	for _, name := range []string{"view", "q", "kind", "tenant", "for", "by", "from", "to"} {
		changes = append([]string{name, v.Value(name)}, changes...)
	}
	for pair := range slices.Chunk(changes, 2) {
		values.Set(pair[0], pair[1])
		if pair[1] == "" {
			values.Del(pair[0])
		}
	}
	return (&url.URL{Path: v.console.prefix + page, RawQuery: values.Encode()}).String()
}

// redirectWithFilters redirects to the URL that Link returns.
func (v *pageContext) redirectWithFilters(page string, changes ...string) error {
	return v.redirect(strings.TrimPrefix(v.Link(page, changes...), v.console.prefix))
}
