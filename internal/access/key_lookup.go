package access

import (
	"cmp"
	"context"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// FindByKey returns a list with the operation that a caller started under an idempotency key, or an empty list. It
// requires Audit, and returns ErrInvalid if neither the lookup nor the credential names the caller.
func (s *Session) FindByKey(ctx context.Context, lookup api.KeyLookup) (api.OperationList, error) {
	list := api.OperationList{Operations: []api.OperatorOperation{}}
	if err := s.Require(Audit); err != nil {
		return list, err
	}
	caller := driver.Caller{Principal: lookup.For}
	if lookup.For == "" && !s.direct { // see directCaller
		caller = s.credential.Caller
	}
	caller.Tenant = cmp.Or(lookup.Tenant, caller.Tenant)
	if caller.Principal == "" {
		return list, errInvalid("a key is scoped to its caller, so name that principal with the parameter for")
	}
	caller, err := rules.NormalizeCaller(caller)
	if err != nil {
		return list, err
	}
	if err := rules.CheckID("the key", lookup.Key); err != nil {
		return list, err
	}
	id := rules.OperationID(s.gates.store.Identity().Secret, driver.Use{Name: lookup.Key}, caller)
	known, err := s.find(ctx, id)
	if err != nil || known.Operation == nil {
		return list, err
	}
	op, _, err := admin.History(ctx, s.gates.store, id.String())
	if err != nil {
		return list, err
	}
	list.Operations = append(list.Operations, api.ViewForOperator(op))
	return list, nil
}
