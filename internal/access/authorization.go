package access

import (
	"cmp"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file answers two questions about a call that concerns approval requests: who is acting, and which requests they
// can reach. Package desk then applies the checks for each request, such as roles and self-approval.
// testdata/authorization.txt has the results for each type of credential.

// authorizeApprovals checks a permission. It returns the approvals API, restricted to what the call may see, and the
// user that the call acts as. named is the caller that the call names, or nil.
func (s *Session) authorizeApprovals(permission string, named *api.Caller) (*desk.Desk, desk.User, error) {
	caller, err := s.actingCaller(permission, named)
	if err != nil {
		return nil, desk.User{}, err
	}
	d, err := s.openDesk()
	if err != nil {
		return nil, desk.User{}, err
	}
	visible, err := s.visibleScope(permission, named, caller)
	if err != nil {
		return nil, desk.User{}, err
	}
	user := s.describeUser(caller, named)
	user.AuditsOwnTenant = visible.auditsOwnTenant
	return d.Within(visible.limits), user, nil
}

// actingCaller is like authorize, but an auditor doesn't have to be a user, and can name a tenant without OnBehalf.
func (s *Session) actingCaller(permission string, named *api.Caller) (driver.Caller, error) {
	requested := cmp.Or(named, &api.Caller{})
	auditsWithoutName := permission == Audit && requested.Principal == ""
	if s.direct {
		// A direct session has all permissions, so Execute checks only that its gate has started.
		if auditsWithoutName && s.credential.Caller.Principal == "" { // in many containers, the OS user has no name
			return driver.Caller{Tenant: requested.Tenant}, s.Require(Execute)
		}
		return s.authorize(Execute, named)
	}
	if !auditsWithoutName {
		return s.authorize(permission, named)
	}
	if named == nil {
		return s.credential.Caller, s.Require(Audit)
	}
	return driver.Caller{Tenant: requested.Tenant}, s.Require(Audit)
}

// describeUser returns the acting caller, with what the credential shows about them.
func (s *Session) describeUser(caller driver.Caller, named *api.Caller) desk.User {
	user := desk.User{Caller: caller, CanDecide: s.Require(Approve) == nil, IsAuditor: s.Require(Audit) == nil}
	if s.direct { // this user can write any row, so checks of a credential would prevent nothing
		return user
	}
	cred := s.credential
	user.Credential = cmp.Or(cred.Name, UnnamedCredential)
	user.Holder = cred.Caller.Principal
	user.AuthenticatesUsers = cred.SignsPeopleIn
	user.Unverified = cred.Unverified
	user.ListedTenants = cred.Limits.Tenants != nil && !cred.OwnTenant
	if named == nil { // these describe the token's own user, not a named caller
		user.Subject = cred.Subject
		user.Groups = cred.Groups
		user.DisplayName = cred.DisplayName
	}
	if named == nil || !cred.SignsPeopleIn { // naming another caller must not hide the token's own user [Q3]
		user.Email = cred.Email
		user.EmailUnverified = cred.EmailUnverified
		user.Username = cred.Username
	}
	return user
}

// A scope is the part of the approval requests that a call can reach.
type scope struct {
	limits rules.Limits
	// auditsOwnTenant restricts Audit to the caller's tenant. The other tenants in limits are only for decisions.
	auditsOwnTenant bool
}

// visibleScope returns the requests that the acting caller can reach. It starts from the credential's limits, and
// changes only their tenants.
func (s *Session) visibleScope(permission string, named *api.Caller, caller driver.Caller) (scope, error) {
	visible := scope{limits: s.credential.Limits, auditsOwnTenant: s.credential.OwnTenant}
	if permission == Operate { // the people list gives an operator no other tenants
		return visible, nil
	}
	if named == nil {
		visible.limits = s.approvalLimits()
		return visible, nil
	}
	if named.Tenant == "" {
		return visible, nil
	}
	// A named tenant narrows the call to that tenant, and to those that the people list adds for the named user.
	callerLimits := rules.Limits{Tenants: s.gates.people().Tenants(caller)}
	return scope{limits: callerLimits.Intersect(visible.limits), auditsOwnTenant: true}, callerLimits.Validate()
}

// approvalLimits returns the credential's limits for approval requests. If an approver is limited only to the tenant
// that they signed in to, the people list can add tenants. It never extends a tenant list that an operator configured.
func (s *Session) approvalLimits() rules.Limits {
	c := s.credential
	if c.OwnTenant && s.Require(Approve) == nil && slices.Equal(c.Limits.Tenants, []string{c.Caller.Tenant}) {
		c.Limits.Tenants = s.gates.people().Tenants(c.Caller)
	}
	return c.Limits
}
