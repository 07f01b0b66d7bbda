package access

import (
	"cmp"
	"context"
	"slices"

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

// The limits of one page of unused grants.
const (
	grantsAtOnce = 100 // each can have 128 KiB of details, and so can its operation
	grantReads   = 10
	grantsShown  = 30
)

// UnusedGrants lists the grants that weren't used or revoked, the newest first.
func (s *Session) UnusedGrants(ctx context.Context, f api.GrantFilter) (api.GrantList, error) {
	limits, err := s.narrow(rules.Limits{Tenants: f.Tenants, Kinds: f.Kinds, Issuers: []string{Realm(s.gates.store)}})
	for _, status := range f.Statuses {
		if all := []string{rules.GrantOpen, rules.GrantExpired, rules.GrantInvalidated}; !slices.Contains(all, status) {
			err = cmp.Or(err, invalid("the status is %q; it must be one of %v", status, all))
		}
	}
	unwanted := func(k driver.Known) bool {
		return k.Grant == nil || k.Operation != nil || f.Statuses != nil && !slices.Contains(f.Statuses, s.viewGrant(k).Status)
	}
	var page driver.Page[driver.Known]
	switch {
	case err != nil || len(limits.Issuers) == 0:
	case f.ID == "":
		page, err = s.grantsExcept(ctx, driver.GrantFilter{Tenants: limits.Tenants, Kinds: limits.Kinds, Cursor: f.Cursor}, unwanted)
	case len(f.Tenants) > 1 || f.Kinds != nil || f.Cursor != "":
		err = invalid("with grant, the only other parameters are status and one tenant")
	default:
		page.Items = make([]driver.Known, 1)
		page.Items[0], err = s.findGrant(ctx, cmp.Or(f.Tenants...), f.ID)
	}
	unused := slices.DeleteFunc(page.Items, unwanted)
	shown := driver.PageOf(unused, grantsShown, func(k driver.Known) driver.Position { return driver.Position{At: k.Grant.IssuedAt, ID: k.Grant.ID} })
	list := api.GrantList{Grants: []api.Grant{}, Next: cmp.Or(shown.Next, page.Next)}
	for _, k := range shown.Items {
		list.Grants = append(list.Grants, s.viewGrant(k))
	}
	return list, err
}

// grantsExcept reads grants until it has more than a page that are wanted, or has read enough.
func (s *Session) grantsExcept(
	ctx context.Context, f driver.GrantFilter, unwanted func(driver.Known) bool,
) (found driver.Page[driver.Known], _ error) {
	f.Limit = grantsAtOnce
	for range grantReads {
		page, err := s.gates.store.Grants(ctx, f)
		if err != nil {
			return driver.Page[driver.Known]{}, err
		}
		found.Items = append(found.Items, slices.DeleteFunc(page.Items, unwanted)...)
		found.Next = page.Next
		if page.Next == "" || len(found.Items) > grantsShown {
			break
		}
		f.Cursor = page.Next
	}
	return found, nil
}

func (s *Session) viewGrant(k driver.Known) api.Grant {
	g := k.Grant
	return api.Grant{
		ID: g.Use.Name, Status: rules.GrantStatus(s.gates.store.Identity(), k), Kind: g.Intent.Kind, Details: []byte(g.Intent.Details),
		Principal: g.For.Principal, Tenant: g.For.Tenant, IdentityProvider: g.For.IdentityProvider,
		ApprovedBy: g.By, ApprovedAt: g.IssuedAt, ExpiresAt: g.ExpiresAt,
	}
}
