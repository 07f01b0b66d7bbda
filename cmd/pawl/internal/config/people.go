package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/text/spelling"
	"github.com/pawl-go/pawl/service"
)

// Person describes one requester or approver. See package approvals.
type Person struct {
	DisplayName       string   `yaml:"display_name,omitempty" empty:"ok" help:"The name to display. The default is the entry's name."`
	OtherNames        []string `yaml:"other_names,omitempty" help:"Aliases that the user requests approval or signs in with, such as an email address or a sub claim."`
	Tenant            string   `yaml:"tenant,omitempty" help:"The user's own tenant. By default, there is none."`
	IdentityProviders []string `yaml:"identity_providers,omitempty" help:"Apply the user's roles only at these identity providers. The default is all."`
	Roles             []string `yaml:"roles,omitempty" help:"The user's roles for approval rules. An approver also needs the approve permission."`
	AnswersFor        []string `yaml:"answers_for,omitempty" help:"Other tenants whose requests the user can approve or deny, at most 100."`
}

// UserDirectory builds the user directory from people, people_domain, and roles. The error is ErrMisconfigured.
func (c Config) UserDirectory() (*desk.People, error) {
	var list []desk.ListedUser
	for _, name := range slices.Sorted(maps.Keys(c.People)) {
		p := c.People[name]
		list = append(list, desk.ListedUser{
			Name:              name,
			DisplayName:       p.DisplayName,
			OtherNames:        p.OtherNames,
			Tenant:            p.Tenant,
			IdentityProviders: p.IdentityProviders,
			Roles:             p.Roles,
			AnswersFor:        p.AnswersFor,
		})
	}
	people, err := desk.NewPeople(list, c.Roles)
	if err != nil {
		return nil, err
	}
	return people.WithDomain(c.PeopleDomain)
}

// Caller returns the identity that the credential authenticates as.
func (c Credential) Caller() driver.Caller {
	return driver.Caller{
		Principal: c.Principal, Tenant: c.Tenant, IdentityProvider: c.IdentityProvider, Scopes: c.Scopes,
	}
}

// CanApprove reports whether the credential has the approve permission.
func (c Credential) CanApprove() bool { return slices.Contains(c.Rights, service.Approve) }

// approverSources lists the ways in which a configuration lets approvers authenticate.
type approverSources struct {
	people       *desk.People
	tokenHolders []driver.Caller // the holders of personal credentials
	applications []string        // credentials with on_behalf, which can claim any user and any role
	signIns      []string        // identity providers and the console's proxy
}

func (c Config) listApproverSources(people *desk.People) approverSources {
	a := approverSources{people: people}
	for _, name := range slices.Sorted(maps.Keys(c.Credentials)) {
		switch cred := c.Credentials[name]; {
		case !cred.CanApprove():
		case slices.Contains(cred.Rights, service.OnBehalf):
			a.applications = append(a.applications, fmt.Sprintf("the credential %q", name))
		default:
			a.tokenHolders = append(a.tokenHolders, cred.Caller())
		}
	}
	add := func(name string, rights map[string][]service.Right) {
		if slices.Contains(slices.Concat(slices.Collect(maps.Values(rights))...), service.Approve) {
			a.signIns = append(a.signIns, name)
		}
	}
	for _, issuer := range slices.Sorted(maps.Keys(c.IdentityProviders)) {
		add(issuer, c.IdentityProviders[issuer].Rights)
	}
	add("the console's proxy", c.Console.Proxy.Rights)
	return a
}

// HasApprovers reports whether any credential or sign-in has the approve permission. If none does, only commands that
// open the store directly can approve.
func (c Config) HasApprovers() bool {
	a := c.listApproverSources(nil)
	return len(a.tokenHolders)+len(a.applications)+len(a.signIns) > 0
}

// approvalWarnings reports settings that could let an action bypass its approval rule, or let one user count as two
// approvers.
func (c Config) approvalWarnings() []string {
	people, err := c.UserDirectory()
	if err != nil || len(c.Approvals) == 0 {
		return nil
	}
	a := c.listApproverSources(people)
	warnings := slices.Concat(c.missingRuleWarnings(), c.similarKindWarnings(), c.unusedRoleWarnings())
	for _, r := range c.Approvals {
		warnings = append(warnings, desk.LimitWarnings(r.UpTo)...)
	}
	if slices.ContainsFunc(c.Approvals, func(r Rule) bool { return !r.Free }) {
		warnings = slices.Concat(warnings,
			c.missingAliasWarnings(a), a.similarNameWarnings(), c.nameCollisionWarnings(a),
			c.missingAddressWarnings(people))
	}
	return warnings
}

// missingRuleWarnings warns if one kind appears only in a rule while another appears only in kinds. They might be two
// spellings of the same kind, which could then run without approval.
func (c Config) missingRuleWarnings() (warnings []string) {
	var inRules, onlyInRules []string
	for _, r := range c.Approvals {
		inRules = append(inRules, r.Kind)
		if _, listed := c.Kinds[r.Kind]; !listed {
			onlyInRules = append(onlyInRules, r.Kind)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(c.Kinds)) {
		if onlyInRules != nil && !slices.Contains(inRules, kind) {
			warnings = append(warnings, fmt.Sprintf(
				"the kind %s has no rule, so it can run without an approval, and the rule for %s "+
					"has no entry in kinds; if they are the same, correct the name; "+
					"otherwise, add %[2]s: {} to kinds", kind, nearestName(kind, onlyInRules)))
		}
	}
	return warnings
}

// similarKindWarnings warns if the kinds of two rules seem to differ only by a typo. Listing both in kinds confirms
// that the difference is intended.
func (c Config) similarKindWarnings() (warnings []string) {
	inRules := map[string]bool{}
	for _, r := range c.Approvals {
		inRules[r.Kind] = true
	}
	kinds := slices.Sorted(maps.Keys(inRules))
	for i, kind := range kinds {
		for _, other := range kinds[:i] {
			if editDistance(kind, other) <= min(2, len(kind)/4) && !(hasKey(c.Kinds, kind) && hasKey(c.Kinds, other)) {
				warnings = append(warnings, fmt.Sprintf(
					"rules name the kinds %s and %s; if they are the same, correct the name; "+
						"otherwise, add both to kinds", other, kind))
			}
		}
	}
	return warnings
}

// unusedRoleWarnings warns about each role that is assigned to a user or group, but that no rule requires.
func (c Config) unusedRoleWarnings() (warnings []string) {
	roles := slices.Collect(maps.Keys(c.Roles))
	for _, person := range c.People {
		roles = append(roles, person.Roles...)
	}
	slices.Sort(roles)
	for _, role := range slices.Compact(roles) {
		if !slices.ContainsFunc(c.Approvals, func(r Rule) bool { return r.Role == role || r.ThenRole == role }) {
			warnings = append(warnings,
				fmt.Sprintf("people or roles has the role %q, which no rule needs; check its spelling", role))
		}
	}
	return warnings
}

// similarNameWarnings warns about pairs of approvers such as bob and bob@example.com, who are probably the same user,
// unless both are listed in people.
func (a approverSources) similarNameWarnings() (warnings []string) {
	for _, address := range a.tokenHolders {
		user, _, isAddress := strings.Cut(address.Principal, "@")
		for _, name := range a.tokenHolders {
			if isAddress && spelling.Alike(user, name.Principal) &&
				(a.people.Find(name) == nil || a.people.Find(address) == nil) {
				warnings = append(warnings, fmt.Sprintf("%q and %q can both approve, and count as two approvers; "+
					"list them under people, as one user or as two", name.Principal, address.Principal))
			}
		}
	}
	return warnings
}

// missingAliasWarnings warns if approvers can authenticate in several ways, and the people section doesn't link the
// names that one user might have in each. That user would count as two approvers [Q3].
func (c Config) missingAliasWarnings(a approverSources) (warnings []string) {
	const advice = "list each user under people, with other_names"
	methods := slices.Concat(a.signIns, a.applications)
	if a.tokenHolders != nil {
		methods = append(methods, "personal tokens")
	}
	switch {
	case len(methods) > 1 && len(c.People) == 0:
		return []string{fmt.Sprintf("approvers can authenticate in several ways (%s), "+
			"so one user can approve twice under two names; %s",
			strings.Join(methods, ", "), advice)}
	case len(methods) > 1:
		for _, who := range a.tokenHolders {
			if a.people.Find(who) == nil {
				warnings = append(warnings, fmt.Sprintf("%q approves with a token, and can have another name at %s; %s",
					who.Principal, methods[0], advice))
			}
		}
	}
	return warnings
}

// missingAddressWarnings warns about the entries that have no address at people_domain, because nothing might link such
// a requester to their sign-in. An empty entry declares a service, which has no address.
func (c Config) missingAddressWarnings(people *desk.People) []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(c.People)) {
		p := c.People[name]
		isService := p.DisplayName == "" && len(p.OtherNames)+len(p.Roles)+len(p.AnswersFor) == 0
		if !isService && people.LacksAddress(driver.Caller{Principal: name, Tenant: p.Tenant}, "") {
			names = append(names, name)
		}
	}
	if names == nil {
		return nil
	}
	return []string{fmt.Sprintf("%d of the entries in people, such as %q, have no address at %s, so those users "+
		"might approve their own requests, or be unable to approve; under other_names, add each employee's address, "+
		"and a reserved address at %[3]s for a user from another domain, or correct people_domain",
		len(names), names[0], people.Domain())}
}

// HasApplications reports whether a credential or an identity provider's token can request approvals for other users.
func (c Config) HasApplications() bool {
	actsOnBehalf := func(rights []service.Right) bool {
		return slices.Contains(rights, service.Execute) && slices.Contains(rights, service.OnBehalf)
	}
	for _, cred := range c.Credentials {
		if actsOnBehalf(cred.Rights) {
			return true
		}
	}
	for _, provider := range c.IdentityProviders {
		granted := slices.Concat(slices.Collect(maps.Values(provider.Rights))...)
		if provider.Rights == nil || actsOnBehalf(granted) { // the default scopes include both permissions
			return true
		}
	}
	return false
}

// nameCollisionWarnings warns if an account at one identity provider could get the roles and tenants of a listed user
// who has the same name at another. It reports only the first such user.
func (c Config) nameCollisionWarnings(a approverSources) []string {
	for _, name := range slices.Sorted(maps.Keys(c.People)) {
		p := c.People[name]
		if len(a.signIns) > 1 && p.IdentityProviders == nil && len(p.Roles)+len(p.AnswersFor) > 0 {
			return []string{fmt.Sprintf(
				"an account that shares a name with %q at any of %s gets that user's roles and tenants; "+
					"set identity_providers for each user", name, strings.Join(a.signIns, ", "))}
		}
	}
	return nil
}
