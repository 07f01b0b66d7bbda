package access

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
)

// Issue creates a grant, and returns it as a signed token if body.Signed is set. It requires the Issue permission.
//
// The result's New field comes from a separate read, so concurrent calls can both report the same grant as new.
func (s *Session) Issue(ctx context.Context, body api.Approval) (issued api.Issued, err error) {
	by, err := s.authorize(Issue, body.Caller)
	if err != nil {
		return issued, err
	}
	approval := core.Approval{ID: body.ID, By: by.Principal, For: driver.Caller{
		Principal: body.For.Principal, Tenant: body.For.Tenant, IdentityProvider: body.For.IdentityProvider,
	}}
	if approval.Intent, err = rules.NewIntent(body.Intent.Kind, body.Intent.Details); err != nil {
		return issued, err
	}
	if approval.Lifetime, err = api.ParseDuration("lifetime", body.Lifetime); err != nil {
		return issued, err
	}
	if body.Signed && s.direct && s.gates.signer == nil {
		return issued, errInvalid("a store has no signing keys; specify yours with --keys")
	}
	if err := s.enableRules(ctx); err != nil {
		return issued, err
	}
	before, err := s.gates.store.Find(ctx,
		rules.GrantOperationID(s.gates.store.Identity(), approval.For.Tenant, approval.ID))
	if err != nil {
		return issued, err
	}
	grant, under := driver.Grant{}, api.Under{}
	if body.Signed {
		grant, under["token"], err = s.gates.gate.IssueToken(ctx, s.gates.signer, approval)
	} else {
		under["grant"] = approval.ID
		grant, err = s.gates.gate.Issue(ctx, approval)
	}
	return api.Issued{
		Under:     under,
		New:       before.Grant == nil && before.Operation == nil,
		ExpiresAt: grant.ExpiresAt,
	}, err
}

// Revoke makes a grant unusable. It looks up a grant ID in the caller's tenant, but a signed token can be for any
// tenant within the credential's limits. It requires the Revoke permission and, except in a direct session, a reason.
// Revoking is a separate permission, because it can block approved work.
func (s *Session) Revoke(ctx context.Context, body api.Revocation) error {
	by, err := s.authorize(Revoke, body.Caller)
	if err != nil {
		return err
	}
	under, err := body.Under.ToCore(by.Tenant)
	if err != nil {
		return err
	}
	if body.Reason == "" && !s.direct {
		return errInvalid("reason is required: explain why the grant is revoked")
	}
	err = s.gates.gate.RevokeRevision(ctx, under, body.Revision, by.Principal, body.Reason)
	if under.Type == core.UnderGrant && driver.ClassOf(err) == driver.ErrNotFound {
		return s.explainExternalRevocation(ctx, under.Tenant, rules.RevisionName(under.Name, body.Revision), err)
	}
	return err
}
