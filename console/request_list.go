package console

import (
	"maps"
	"slices"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/rules"
)

const requestsPerPage = 25

// viewExpiring selects the pending requests that Health counts as expiring soon.
const viewExpiring = "expiring"

func requestTabs() []tab {
	return []tab{
		{"", "All"},
		{rules.RequestWaiting, "Waiting"},
		{viewExpiring, "Expire soon"},
		{rules.RequestApproved, "Ready to start"},
		{access.NeverRan, "Never ran"},
		{"succeeded", "Succeeded"},
		{"failed", "Failed"},
		{rules.RequestDenied, "Denied"},
		{rules.RequestExpired, "Expired"},
		{rules.RequestWithdrawn, "Withdrawn or stopped"},
	}
}

// A requestList is one page of approval requests, for the inbox or the Requests page.
type requestList struct {
	Page        string // path of the list, relative to the console
	Tabs        []tab
	Rows        []requestView
	Next        string // encrypted cursor of the next page
	Filtered    bool
	TruncatedAt time.Time // if not zero, the scan stopped among the requests from this time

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

// Requesters returns the suggestions for the requester filter.
func (l requestList) Requesters() []string {
	return l.suggest(func(r requestView) []string { return []string{r.For} })
}

// Approvers returns the suggestions for the approver filter.
func (l requestList) Approvers() []string { return l.suggest(requestView.Deciders) }

// suggest returns users' display names. A datalist can't highlight misleading characters, so it omits names with any.
func (l requestList) suggest(principals func(requestView) []string) (names []string) {
	for _, r := range l.Rows {
		for _, principal := range principals(r) {
			if name := r.Named(principal).Name; isPlainText(name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// requestColumns says which optional columns a table of requests has. A column that would be empty is omitted.
type requestColumns struct{ Amount, Reason, Approvals, History, Deciders, LongIDs bool }

// ColumnsOf returns the columns for these rows on the current page.
func (v *pageContext) ColumnsOf(rows []requestView) requestColumns {
	c := requestColumns{History: v.Section != "inbox"}
	for _, r := range rows {
		c.Amount = c.Amount || v.Amount(r) != ""
		c.Reason = c.Reason || !c.History && r.Why != ""
		c.Approvals = c.Approvals || !c.History && r.People > 1
		c.Deciders = c.Deciders || c.History && (r.People == 0 || r.Deciders() != nil)
		c.LongIDs = c.LongIDs || len(r.ID) > 11
	}
	return c
}

// parseRequestQuery reads the search text and filters from the URL, without the tab. A request's detail page carries
// the filters of the list that linked to it.
func (v *pageContext) parseRequestQuery() (q access.RequestQuery, _ error) {
	f, err := v.parseFilters()
	if err != nil {
		return q, err
	}
	q.Order = approvals.ByExpiry
	q.Limit = requestsPerPage
	q.Cursor = f.Cursor
	q.Search = f.Text
	q.Display = f.Display
	q.Kinds = listOfNonEmpty(f.Kind)
	q.Tenant = f.Tenant
	q.Requester = f.Principal
	q.Approver = v.Value("by")
	q.Since = f.Since
	q.Until = f.Until
	return q, nil
}

// parseHistoryQuery returns the query of the Requests page, which its export shares.
func (v *pageContext) parseHistoryQuery() (access.RequestQuery, error) {
	q, err := v.parseRequestQuery()
	if err != nil {
		return q, err
	}
	if slices.Contains(rules.RequestStatuses(), v.Value("view")) {
		q.Status = v.Value("view")
		return q, nil
	}
	q.NeverRan = v.Value("view") == access.NeverRan
	q.Expiring = v.Value("view") == viewExpiring
	return q, v.checkTab(requestTabs())
}

// HasFilters reports whether the URL has a filter other than the search text and the tab.
func (v *pageContext) HasFilters() bool {
	return v.Value("kind")+v.Value("tenant")+v.Value("for")+v.Value("by")+v.Value("from")+v.Value("to") != ""
}

// readRequests returns one page of the requests that match q, with the counts of pending requests.
func (v *pageContext) readRequests(page string, q access.RequestQuery) (l requestList, err error) {
	l = requestList{Page: page, Filtered: q.Search != "" || v.HasFilters()}
	v.Now, err = v.session.Now(v.ctx)
	if err != nil {
		return l, err
	}
	list, truncatedAt, err := v.session.SearchRequests(v.ctx, q)
	if err != nil {
		return l, err
	}
	l.Rows, err = v.viewRequests(list.Approvals...)
	if err != nil {
		return l, err
	}
	l.Next = v.sealCursor(list.Next)
	l.TruncatedAt = truncatedAt
	if list.Counts != nil && !q.Expiring {
		l.Matching = *list.Counts
	} else {
		q.Status = ""
		q.NeverRan = false
		q.Expiring = false
		l.Matching, err = v.session.CountRequests(v.ctx, q)
	}
	l.All = l.Matching
	if err == nil && l.Filtered {
		l.All, err = v.session.CountRequests(v.ctx, access.RequestQuery{})
	}
	v.Live = !l.Filtered && q.Cursor == ""
	return l, err
}

func serveRequestList(v *pageContext) error {
	q, err := v.parseHistoryQuery()
	if err != nil {
		return err
	}
	if !q.Since.IsZero() || !q.Until.IsZero() || q.Approver != "" || q.NeverRan {
		q.Scans = historyScans // not for a plain search, in which each typo would read the whole history
	}
	q.LaterDuplicates = true
	l, err := v.readRequests("requests", q)
	if err != nil {
		return err
	}
	view := v.Value("view")
	if q.Cursor == "" && view == "" && !v.HasFilters() {
		if err := v.addExactRequest(&l, q.Search); err != nil {
			return err
		}
	}
	l.Tabs = v.shownTabs(requestTabs())
	v.Section = "requests"
	// Don't auto-refresh the other tabs, whose queries can scan many rows.
	v.Live = v.Live && (view == "" || view == rules.RequestWaiting)
	return v.render("requests", "Requests", l)
}

// addExactRequest puts the request with this ID at the top of the list, regardless of its age.
func (v *pageContext) addExactRequest(l *requestList, id string) error {
	exact, err := v.findRequest(id)
	if exact == nil {
		return err
	}
	others := slices.DeleteFunc(l.Rows, func(r requestView) bool { return r.OperationID == exact.OperationID })
	l.Rows = append([]requestView{*exact}, others...)
	return nil
}
