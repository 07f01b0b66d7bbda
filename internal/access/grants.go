package access

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
)

// Issue stores a grant. Two requests at the same time can both be told that the same grant is new.
func (s *Session) Issue(ctx context.Context, body api.Approval) (issued api.Issued, err error) {
	by, err := s.caller(Issue, body.Caller)
	if err != nil {
		return issued, err
	}
	a := core.Approval{ID: body.ID, By: by.Principal, For: driver.Caller{
		Principal: body.For.Principal, Tenant: body.For.Tenant, IdentityProvider: body.For.IdentityProvider,
	}}
	if a.Intent, err = rules.NewIntent(body.Intent.Kind, body.Intent.Details); err != nil {
		return issued, err
	}
	if a.Lifetime, err = api.ParseDuration("lifetime", body.Lifetime); err != nil {
		return issued, err
	}
	if body.Signed && s.direct && s.gates.signer == nil {
		return issued, invalid("a store has no keys; name yours with --keys")
	}
	if err := s.guard(ctx); err != nil {
		return issued, err
	}
	before, err := s.gates.store.Find(ctx, rules.GrantOperationID(s.gates.store.Identity(), a.For.Tenant, a.ID))
	if err != nil {
		return issued, err
	}
	grant, under := driver.Grant{}, api.Under{}
	if body.Signed {
		grant, under["token"], err = s.gates.gate.IssueToken(ctx, s.gates.signer, a)
	} else {
		under["grant"] = a.ID
		grant, err = s.gates.gate.Issue(ctx, a)
	}
	return api.Issued{Under: under, New: before.Grant == nil && before.Operation == nil, ExpiresAt: grant.ExpiresAt}, err
}

// Revoke makes a grant of the caller's tenant unusable.
func (s *Session) Revoke(ctx context.Context, body api.Revocation) error {
	by, err := s.caller(Revoke, body.Caller)
	if err != nil {
		return err
	}
	under, err := body.Under.Read(by.Tenant)
	if err != nil {
		return err
	}
	if body.Reason == "" && !s.direct {
		return invalid("say in reason why the grant is revoked")
	}
	return s.gates.gate.Revoke(ctx, under, by.Principal, body.Reason)
}
