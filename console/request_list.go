package console

import (
	"maps"
	"slices"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

const requestsPerPage = 25

func requestTabs() []tab {
	return []tab{
		{"", "All"},
		{rules.RequestWaiting, "Waiting"},
		{rules.RequestApproved, "Approved"},
		{"succeeded", "Succeeded"},
		{"failed", "Failed"},
		{rules.RequestDenied, "Denied"},
		{rules.RequestExpired, "Expired"},
		{rules.RequestWithdrawn, "Withdrawn or stopped"},
	}
}

// A requestList is one page of approval requests, for the inbox or the Requests page.
type requestList struct {
	Page     string // path of the list, relative to the console
	Tabs     []tab
	Rows     []requestView
	Next     string // encrypted cursor of the next page
	Filtered bool

	Matching approvals.Counts // pending requests that match the search and filters
	All      approvals.Counts // all pending requests that the user can read
}

// Kinds returns the suggestions for the kind filter.
func (l requestList) Kinds() []string {
	kinds := slices.Collect(maps.Keys(l.All.Kinds))
	for _, r := range l.Rows {
		kinds = append(kinds, r.Kind)
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// The suggestions for the requester filter map principals to display names. A datalist can't highlight misleading
// characters, so names that contain any are omitted.
func (l requestList) Askers() map[string]string {
	askers := map[string]string{}
	for _, r := range l.Rows {
		if who := r.Named(r.For); isPlainText(who.Name) && isPlainText(who.Principal) {
			askers[who.Principal] = who.Name
		}
	}
	return askers
}

// parseRequestFilter reads the search text and filters from the URL. A request's detail page carries the filters of the
// list that linked to it.
func (v *visit) parseRequestFilter() (approvals.Filter, error) {
	if err := v.rejectRepeatedFilters(); err != nil {
		return approvals.Filter{}, err
	}
	f := approvals.Filter{Order: approvals.ByExpiry, Search: v.Value("q"), For: v.Value("for"), Limit: requestsPerPage}
	if kind := v.Value("kind"); kind != "" {
		f.Kinds = []string{kind}
	}
	if max(len(f.Search), len(f.For), len(v.Value("kind"))) > maxSearchBytes {
		return f, invalid("a search or a filter can have at most %d bytes", maxSearchBytes)
	}
	if after := v.Value("after"); after != "" && !v.console.sealer.open("cursor", after, &f.Cursor) {
		return f, invalid("this link to a later page has expired; start at the first page")
	}
	return f, nil
}

// readRequests returns one page of the requests that match f, with the counts of pending requests.
func (v *visit) readRequests(page string, f approvals.Filter) (l requestList, err error) {
	l = requestList{Page: page, Filtered: f.Search != "" || f.For != "" || f.Kinds != nil}
	v.Now, err = v.session.Now(v.ctx)
	if err != nil {
		return l, err
	}
	list, err := v.session.Reviews(v.ctx, f, nil)
	if err != nil {
		return l, err
	}
	for _, r := range list.Approvals {
		l.Rows = append(l.Rows, requestView{r})
	}
	l.Next = v.sealCursor(list.Next)
	if list.Counts != nil && f.Status == "" {
		l.Matching = *list.Counts
	} else {
		l.Matching, err = v.session.CountReviews(v.ctx,
			approvals.Filter{Search: f.Search, For: f.For, Kinds: f.Kinds}, nil)
	}
	l.All = l.Matching
	if err == nil && l.Filtered {
		l.All, err = v.session.CountReviews(v.ctx, approvals.Filter{}, nil)
	}
	v.Live = !l.Filtered && f.Cursor == ""
	return l, err
}

func serveRequestList(v *visit) error {
	f, err := v.parseRequestFilter()
	if err != nil {
		return err
	}
	f.Status = v.Value("view")
	if !slices.ContainsFunc(requestTabs(), func(t tab) bool { return t.View == f.Status }) {
		return driver.ErrNotFound
	}
	l, err := v.readRequests("requests", f)
	if err != nil {
		return err
	}
	if err := v.addExactRequest(&l, f); err != nil {
		return err
	}
	l.Tabs = requestTabs()
	v.Section = "requests"
	// Don't auto-refresh the other tabs, whose queries can scan many rows.
	v.Live = v.Live && (f.Status == "" || f.Status == rules.RequestWaiting)
	return v.render("requests", "Requests", l)
}

// addExactRequest puts the request whose ID equals the search text at the top of the first page, regardless of its age.
// It does nothing if another filter is set.
func (v *visit) addExactRequest(l *requestList, f approvals.Filter) error {
	if f.Search == "" || f.Cursor != "" || f.Status != "" || f.For != "" || f.Kinds != nil {
		return nil
	}
	exact, err := v.findRequest(f.Search)
	if exact == nil {
		return err
	}
	others := slices.DeleteFunc(l.Rows, func(r requestView) bool { return r.OperationID == exact.OperationID })
	l.Rows = append([]requestView{*exact}, others...)
	return nil
}
