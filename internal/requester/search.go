package requester

import (
	"context"
	"errors"
	"slices"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
)

// One name can belong to an approval request, to a grant, and to an idempotency key. This file decides which of them
// has the action's state. A server runs it for every client, so that a status takes one request.

// A Search finds what a caller has under one ID.
type Search struct {
	ID       string
	Revision int
	For      pawl.Caller // if it has no principal, any readable request counts

	// A key can belong to another action, so it counts only if one of these, or the caller's request, describes it.
	Intent pawl.Intent
	Kind   string // records of other kinds don't count

	Read   func(context.Context) (Review, error)
	Status func(context.Context, pawl.Request) (pawl.Operation, error)
}

// Found is the result of a [Search]. It is zero if the caller has nothing under the ID.
type Found struct {
	Request Review // zero if there is none

	// Operation has the action's state, unless it is zero or revoked. That leaves the state to Request, if any.
	Operation pawl.Operation
	Status    error // what pawl.Gate.Status returns with Operation
	IsKey     bool  // Operation ran under the key, and so isn't that of Request

	NextRevision int // zero without a revision
}

// Run reads the request, the grant, and the key. It returns ErrKeyReused if the grant was used for another intent.
func (s Search) Run(ctx context.Context) (Found, error) {
	// The request comes first, so that an action that starts between the reads isn't missed.
	review, err := s.Read(ctx)
	if err != nil && !errors.Is(err, driver.ErrNotFound) {
		return Found{}, err
	}
	if !s.hasKind(review.Kind) {
		review = Review{}
	}
	isOwn := s.isCallers(review) && owns(review, s.name(), s.For)
	if isOwn && s.Intent == nil {
		if s.Intent, err = pawl.NewIntent(review.Kind, review.Details); err != nil {
			return Found{}, err
		}
	}
	found, err := s.findOperation(ctx, isOwn && review.Status == rules.RequestWaiting, isOwn)
	if err != nil {
		return Found{}, err
	}
	switch {
	case s.isCallers(review) && (isOwn || found.Operation.ID == ""):
		found.Request = review
	case found.Operation.ID == "" && review.ID != "" && review.ID != s.name():
		return Found{}, errHidden(s.name())
	}
	if isOwn && (found.Operation.ID == "" || found.Operation.NewIDSafe) {
		found.NextRevision = review.NextRevision
	}
	if found.Request.ID != "" || found.Operation.ID != "" {
		found.NextRevision = max(found.NextRevision, s.Revision)
	}
	return found, nil
}

// findOperation chooses between the operations of the grant and of the key. One that can have taken effect comes
// first, because the other one would say that nothing happened.
func (s Search) findOperation(ctx context.Context, isWaiting, hasRequest bool) (Found, error) {
	granted, err := s.readOperation(ctx, pawl.Request{Under: pawl.Grant{Tenant: s.For.Tenant, ID: s.name()}})
	status := granted.Operation.Status
	hasStarted := status != "" && status != pawl.StatusRevoked
	// Without an intent, the grant can be another action's, or another issuer's.
	if hasStarted && status != pawl.StatusFailed && s.Intent != nil {
		return granted, nil
	}
	keyed, keyErr := s.readKey(ctx)
	switch {
	case keyErr != nil:
		return Found{}, keyErr
	case keyed.IsKey && keyed.Operation.Status != pawl.StatusFailed:
		return keyed, nil
	case err != nil || hasStarted:
		return granted, err
	case keyed.IsKey && isWaiting: // after its key, it can't be approved
		return keyed, nil
	case hasRequest || status == pawl.StatusRevoked:
		return granted, nil
	}
	return keyed, nil
}

// readKey returns the operation that the caller has started for the same action, with the ID as its idempotency key.
func (s Search) readKey(ctx context.Context) (Found, error) {
	if s.Intent == nil && s.Kind == "" {
		return Found{}, nil
	}
	keyed, err := s.readOperation(ctx, pawl.Request{Under: pawl.Key(s.ID), Revision: s.Revision})
	if errors.Is(err, driver.ErrKeyReused) {
		return Found{}, nil
	}
	keyed.IsKey = keyed.Operation.ID != ""
	keyed.NextRevision = keyed.Operation.NextRevision
	return keyed, err
}

// readOperation returns the zero value if there is no operation under r.Under.
func (s Search) readOperation(ctx context.Context, r pawl.Request) (Found, error) {
	r.Caller = s.For
	r.Intent = s.Intent
	op, err := s.Status(ctx, r)
	switch {
	case op.ID == "" && !errors.Is(err, driver.ErrNotFound):
		return Found{}, err
	case op.ID == "" || !s.hasKind(op.Kind):
		return Found{}, nil
	}
	return Found{Operation: op, Status: err}, nil
}

func (s Search) name() string { return rules.RevisionName(s.ID, s.Revision) }

func (s Search) hasKind(kind string) bool { return s.Kind == "" || s.Kind == kind }

// isCallers reports whether review isn't another user's request. Approvers and auditors can read those too.
func (s Search) isCallers(review Review) bool {
	requester := driver.Caller{Principal: review.For, Tenant: review.Tenant, IdentityProvider: review.IdentityProvider}
	return s.For.Principal == "" || driver.Caller(s.For).SameIdentity(requester)
}

// owns reports whether a request that a search has found is the caller's own request with this name.
func owns(review Review, name string, caller pawl.Caller) bool {
	if review.ID != name {
		return false
	}
	// Without a principal, only the server knows the token's user, and it lets only a requester withdraw.
	isOpen := review.Status == rules.RequestWaiting || review.Status == rules.RequestApproved
	return caller.Principal != "" || !isOpen || slices.Contains(review.Can, desk.CanWithdraw)
}

// errHidden is for a name whose read has returned another request. A read tries operation IDs first.
func errHidden(name string) error {
	return driver.Errorf(driver.ErrInvalid,
		"the ID %q is also the operation ID of another request, which hides this one until its action starts; "+
			"give such IDs a prefix", name)
}
