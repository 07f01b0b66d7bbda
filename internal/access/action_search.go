package access

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/desk"
)

// OtherActions are the actions that match a search, although their operations don't: they have none yet, or only their
// requests have the words.
type OtherActions struct {
	Rows                     []Row
	MoreRequests, MoreGrants bool // older ones can match too
	SkippedDetails           bool // as in SearchPage
}

// SearchOtherActions completes the first page of a search of all operations. A request, its grant, and its operation
// share one ID, so it lists each action once, and omits those in listed. It requires Audit.
func (s *Session) SearchOtherActions(ctx context.Context, q Query, listed []Row) (found OtherActions, _ error) {
	unused := q
	unused.View = Unused
	grants, err := s.Search(ctx, unused)
	if err != nil {
		return found, err
	}
	requests, err := s.searchUnlistedRequests(ctx, q)
	if err != nil {
		return found, err
	}
	found.MoreRequests, found.MoreGrants = requests.Next != "", grants.Next != ""
	found.SkippedDetails = grants.SkippedDetails
	rows := slices.Concat(grants.Exact, grants.Rows)
	for _, review := range requests.Approvals {
		row, err := s.rowOfRequest(ctx, review)
		if err != nil {
			return found, err
		}
		rows = append(rows, row)
	}
	slices.SortStableFunc(rows, func(a, b Row) int { return b.At.Compare(a.At) })
	isListed := map[driver.OperationID]bool{}
	for _, row := range listed {
		isListed[row.ID] = true
	}
	for _, row := range rows {
		if !isListed[row.ID] {
			isListed[row.ID] = true
			found.Rows = append(found.Rows, row)
		}
	}
	return found, nil
}

// searchUnlistedRequests returns the requests that match q, unless the search of operations finds them on some page.
func (s *Session) searchUnlistedRequests(ctx context.Context, q Query) (api.ReviewList, error) {
	words, err := s.newWordMatcher(q)
	if err != nil {
		return api.ReviewList{}, err
	}
	query := RequestQuery{Tenant: q.Tenant, Query: desk.Query{
		Filter: desk.Filter{
			Search: q.Text, Since: q.Since, Until: q.Until, Limit: searchPageSize, Order: desk.ByExpiry,
		},
		Requester: q.Principal,
		Display:   q.Display,
		Omits: func(known driver.Known) bool {
			op := known.Operation
			return op != nil && s.matchesQuery(q, op.Brief(), known.Now) && words.matches(op.Brief())
		},
	}}
	if q.Kind != "" {
		query.Kinds = []string{q.Kind}
	}
	list, _, err := s.SearchRequests(ctx, query)
	if err != nil || list.Next == "" {
		return list, err
	}
	// A whole ID finds a request of any age.
	exact, err := s.Review(ctx, q.Text, &api.Caller{Tenant: cmp.Or(q.Tenant, s.credential.Caller.Tenant)})
	if errors.Is(err, driver.ErrUnavailable) {
		return list, err
	}
	if err == nil && s.matchesQuery(q, briefOfRequest(exact), exact.AskedAt) {
		list.Approvals = append(list.Approvals, exact)
	}
	return list, nil
}

// rowOfRequest returns the row of a request's operation or grant, or else of the request itself.
func (s *Session) rowOfRequest(ctx context.Context, r approvals.Review) (Row, error) {
	brief := briefOfRequest(r)
	row, _, err := s.readRow(ctx, brief.ID)
	if !errors.Is(err, driver.ErrNotFound) {
		return row, err
	}
	state, err := s.StateOf(ctx, r)
	return Row{Brief: brief, State: state, IsRequest: true}, err
}

func briefOfRequest(r approvals.Review) driver.Brief {
	id, _ := parseID(r.OperationID) // the desk has formatted it
	return driver.Brief{
		Position: driver.Position{At: r.AskedAt, ID: id},
		Name:     r.ID,
		Intent:   driver.Intent{Kind: r.Kind, Details: string(r.Details)},
		Caller:   driver.Caller{Principal: r.For, Tenant: r.Tenant, IdentityProvider: r.IdentityProvider},
	}
}
