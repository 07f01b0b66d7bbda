package access

import (
	"cmp"
	"context"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// find returns what the store knows under an ID, if that is within the credential's limits.
func (s *Session) find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	k, err := s.gates.store.Find(ctx, id)
	o, g, allow := k.Operation, k.Grant, s.credential.Limits.Allow
	if o != nil && !allow(o.Caller.Tenant, o.Intent.Kind, o.Use.Issuer) || g != nil && !allow(g.For.Tenant, g.Intent.Kind, g.Use.Issuer) {
		return driver.Known{}, err
	}
	if q := k.Request; q != nil && !allow(q.For.Tenant, q.Intent.Kind, q.Use.Issuer) {
		k.Request = nil
	}
	return k, err
}

func (s *Session) findGrant(ctx context.Context, tenant, grant string) (driver.Known, error) {
	return s.find(ctx, rules.GrantOperationID(s.gates.store.Identity(), tenant, grant))
}

// operation checks a right, and returns an operation of any caller.
func (s *Session) operation(ctx context.Context, right, operationID string) (driver.Operation, error) {
	id, err := parseID(operationID)
	if err = cmp.Or(s.Need(right), err); err != nil {
		return driver.Operation{}, err
	}
	k, err := s.find(ctx, id)
	if err != nil || k.Operation == nil {
		return driver.Operation{}, cmp.Or(err, rules.NotFound())
	}
	return *k.Operation, nil
}

// underGrant returns the operation of any caller under a grant of this store.
func (s *Session) underGrant(ctx context.Context, tenant, grant string) (o driver.Operation, err error) {
	if err := s.Need(Audit); err != nil {
		return o, err
	}
	switch k, err := s.findGrant(ctx, tenant, grant); {
	case err != nil:
		return o, err
	case k.Operation != nil:
		return *k.Operation, nil
	case k.Grant != nil:
		return o, s.viewGrant(k).Unused()
	case k.Request != nil:
		return o, driver.Errorf(driver.ErrNotFound, "the request %q is %s, and has no operation", grant, rules.RequestStatus(k))
	}
	return o, driver.Errorf(driver.ErrNotFound, "there is no operation and no grant %s in this store; check the ID, and add --tenant if the grant has one; for a key, use the operation's ID from pawl operations", rules.Named(grant))
}

// parseID reads an operation's ID. An invalid one is the ID of no operation.
func parseID(text string) (driver.OperationID, error) {
	id, err := uuid.Parse(text)
	if err != nil || id.String() != text { // it can be written in other ways, too
		return id, rules.NotFound()
	}
	return id, nil
}
