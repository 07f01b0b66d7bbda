package console

import (
	"maps"
	"slices"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// requestRows is the size of a page of requests.
const requestRows = 25

func requestTabs() []tab {
	return []tab{
		{"", "All"},
		{rules.RequestWaiting, "Waiting"},
		{rules.RequestApproved, "Approved"},
		{"succeeded", "Succeeded"},
		{"failed", "Failed"},
		{rules.RequestDenied, "Denied"},
		{rules.RequestExpired, "Expired"},
		{rules.RequestWithdrawn, "Withdrawn"},
	}
}

// requestList is one page of requests.
type requestList struct {
	Page     string // its address
	Tabs     []tab
	Rows     []review
	Next     string
	Filtered bool

	Matching approvals.Counts // the waiting requests that fit the search and the filters
	All      approvals.Counts // all waiting requests that the person sees
}

// Kinds returns the kinds to suggest.
func (l requestList) Kinds() []string {
	kinds := slices.Collect(maps.Keys(l.All.Kinds))
	for _, r := range l.Rows {
		kinds = append(kinds, r.Kind)
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// Askers returns the names of the askers to suggest, by their principals. A suggestion can't show marks, so unusual names are left out.
func (l requestList) Askers() map[string]string {
	askers := map[string]string{}
	for _, r := range l.Rows {
		if who := r.Named(r.For); ordinary(who.Name) && ordinary(who.Principal) {
			askers[who.Principal] = who.Name
		}
	}
	return askers
}

// requestFilter reads the search and the filters of a list of requests. A request's page has those of the list that led to it.
func (v *visit) requestFilter() (approvals.Filter, error) {
	if err := v.rejectRepeatedFilters(); err != nil {
		return approvals.Filter{}, err
	}
	f := approvals.Filter{Order: approvals.ByExpiry, Search: v.Value("q"), For: v.Value("for"), Limit: requestRows}
	if kind := v.Value("kind"); kind != "" {
		f.Kinds = []string{kind}
	}
	if max(len(f.Search), len(f.For), len(v.Value("kind"))) > longestSearch {
		return f, invalid("a search or a filter can have at most %d bytes", longestSearch)
	}
	if after := v.Value("after"); after != "" && !v.c.sealer.open("cursor", after, &f.Cursor) {
		return f, invalid("this link to a later page has expired; start at the first page")
	}
	return f, nil
}

// readRequests returns the page of requests that fit a filter.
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
		l.Rows = append(l.Rows, review{r})
	}
	l.Next = v.sealCursor(list.Next)
	if list.Counts != nil && f.Status == "" {
		l.Matching = *list.Counts
	} else {
		l.Matching, err = v.session.CountReviews(v.ctx, approvals.Filter{Search: f.Search, For: f.For, Kinds: f.Kinds}, nil)
	}
	l.All = l.Matching
	if err == nil && l.Filtered {
		l.All, err = v.session.CountReviews(v.ctx, approvals.Filter{}, nil)
	}
	v.Live = !l.Filtered && f.Cursor == ""
	return l, err
}

func requests(v *visit) error {
	f, err := v.requestFilter()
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
	v.Live = v.Live && (f.Status == "" || f.Status == rules.RequestWaiting) // the others can read many rows
	return v.show("requests", "Requests", l)
}

// addExactRequest puts the request first whose ID the person searches for, however old it is.
func (v *visit) addExactRequest(l *requestList, f approvals.Filter) error {
	if f.Search == "" || f.Cursor != "" || f.Status != "" || f.For != "" || f.Kinds != nil {
		return nil
	}
	exact, err := v.readOther(f.Search)
	if exact == nil {
		return err
	}
	others := slices.DeleteFunc(l.Rows, func(r review) bool { return r.OperationID == exact.OperationID })
	l.Rows = append([]review{*exact}, others...)
	return nil
}
