package console

import (
	"slices"

	"github.com/pawl-go/pawl/internal/access"
)

// notStarted describes the actions that can still run, but have no operation, so that no list of operations has them.
type notStarted struct {
	Waiting   int  // requests
	Approved  bool // whether there is a grant that is unused and valid, with or without a request
	Unchecked bool // no such grant was found, but the search didn't reach all that can be valid
	Failed    bool // the store didn't respond, so there can be any
}

// NotStarted returns the actions that match the words, kind, and tenant in the URL. It returns no error, because an
// operator must be able to use the page anyway.
func (v *pageContext) NotStarted() notStarted {
	found, err := v.findNotStarted()
	if err != nil {
		v.logFailure(err)
		return notStarted{Failed: true}
	}
	return found
}

func (v *pageContext) findNotStarted() (notStarted, error) {
	requests := access.RequestQuery{Tenant: v.Value("tenant")}
	requests.Search, requests.Display = v.Value("q"), v.searchDisplay()
	requests.Kinds = listOfNonEmpty(v.Value("kind"))
	counts, err := v.session.CountRequests(v.ctx, requests)
	if err != nil {
		return notStarted{}, err
	}
	since, err := v.session.OldestValidGrant(v.ctx)
	if err != nil {
		return notStarted{}, err
	}
	grants, err := v.session.Search(v.ctx, access.Query{
		View:    access.Unused,
		Since:   since,
		Text:    requests.Search,
		Display: requests.Display,
		Kind:    v.Value("kind"),
		Tenant:  v.Value("tenant"),
	})
	if err != nil {
		return notStarted{}, err
	}
	isValid := func(r access.Row) bool { return r.Grant != nil && r.Grant.ExpiresAt.After(grants.Now) }
	approved := slices.ContainsFunc(slices.Concat(grants.Rows, grants.Exact), isValid)
	return notStarted{
		Waiting:   counts.Waiting,
		Approved:  approved,
		Unchecked: !approved && (grants.Next != "" || !grants.TruncatedAt.IsZero()),
	}, nil
}
