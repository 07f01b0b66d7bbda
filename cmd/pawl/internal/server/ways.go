package server

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/service"
)

// This file lists the ways in which a yes can reach a server. The desk decides which of them count.

// anotherTenant stands for all tenants that the configuration doesn't name.
const anotherTenant = "(another tenant)"

// way is a way to answer.
type way struct {
	Answerer
	// approve sends a yes to a trial in a tenant, as another person than before if the way has several.
	approve func(t *desk.Trial, tenant string) bool
}

// unlisted returns a name that no earlier answer of a trial has.
func unlisted(t *desk.Trial) string { return fmt.Sprintf("(person %d)", t.Yeses()) }

// ways returns those whose yes counts under a rule. Programs are last, because their yes can block that of their holder.
func (s surveyor) ways(r desk.Ruling) []way {
	credentials := map[string]service.Credential{}
	for _, c := range s.callers.tokens {
		credentials[c.Name] = c
	}
	var personal, signedIn, programs []way
	for _, name := range slices.Sorted(maps.Keys(credentials)) {
		c := credentials[name]
		session := s.as(c)
		own := way{
			Answerer: Answerer{Person: c.Caller.Principal, Credential: name},
			approve:  func(t *desk.Trial, _ string) bool { return session.TryYes(t, nil) },
		}
		if s.counts(&own, r, s.desk.People().Tenants(driver.Caller(c.Caller))) {
			personal = append(personal, own)
		}
		program := way{
			Answerer: Answerer{Credential: name, CountsAsOne: !c.SignsPeopleIn},
			approve: func(t *desk.Trial, tenant string) bool {
				return session.TryYes(t, &api.Caller{Principal: unlisted(t), Tenant: tenant, Scopes: []string{cmp.Or(r.Role, "any")}})
			},
		}
		if s.counts(&program, r, nil) {
			programs = append(programs, program)
		}
	}
	for _, in := range s.signIns() {
		signedIn = append(signedIn, s.waysAt(in, r)...)
	}
	return slices.Concat(personal, signedIn, programs)
}

// counts sets the tenants in which a way's yes counts, and reports whether there are any. If among is nil, it tries all.
func (s surveyor) counts(w *way, r desk.Ruling, among []string) bool {
	if among == nil {
		among = s.tenants
		w.AnyTenant = w.approve(s.desk.Try(r, anotherTenant), anotherTenant)
	}
	for _, tenant := range slices.Sorted(slices.Values(among)) {
		if !w.AnyTenant && w.approve(s.desk.Try(r, tenant), tenant) {
			w.Tenants = append(w.Tenants, tenant)
		}
	}
	return w.AnyTenant || w.Tenants != nil
}

// signIn is an identity provider, or the console's proxy.
type signIn struct {
	name       string
	groups     []string // that have rights, sorted
	byName     bool     // a person's only group is the person's own name
	credential func(user, tenant string, groups []string) (service.Credential, error)
}

func (s surveyor) signIns() (all []signIn) {
	for _, p := range s.callers.providers {
		userClaim, groupsClaim := cmp.Or(p.User, "sub"), cmp.Or(p.Scopes, "scope")
		all = append(all, signIn{
			name:   p.Issuer,
			groups: slices.Sorted(maps.Keys(p.Rights)),
			byName: userClaim == groupsClaim,
			credential: func(user, tenant string, groups []string) (service.Credential, error) {
				var list []any
				for _, group := range groups {
					list = append(list, group)
				}
				claims := map[string]any{groupsClaim: list, userClaim: user}
				if p.Tenant != "" {
					claims[p.Tenant] = tenant
				}
				return p.Credential(claims)
			},
		})
	}
	if people := s.callers.people; people.secrets != nil {
		all = append(all, signIn{
			name:   "proxy",
			groups: slices.Sorted(maps.Keys(people.proxy.Rights)),
			byName: people.proxy.GroupsHeader == "",
			credential: func(user, tenant string, groups []string) (service.Credential, error) {
				if people.proxy.TenantHeader == "" {
					tenant = ""
				}
				return people.behindProxy(user, tenant, groups)
			},
		})
	}
	return all
}

// waysAt returns the groups whose members can answer, and then the listed people who can answer more than these.
func (s surveyor) waysAt(in signIn, r desk.Ruling) (found []way) {
	if in.byName {
		for _, name := range in.groups {
			found = append(found, s.namedWays(in, r, name)...)
		}
		return found
	}
	// One group can give the right, and another one the role.
	var sets [][]string
	for _, group := range in.groups {
		sets = append(sets, []string{group})
	}
	for _, group := range in.groups {
		for _, other := range slices.Compact(slices.Sorted(slices.Values(append([]string{r.Role}, s.groups[r.Role]...)))) {
			if other != "" && other != group {
				sets = append(sets, []string{group, other})
			}
		}
	}
	for _, groups := range sets {
		w := s.signedIn(in, nil, groups)
		if !implies(found, groups) && s.counts(&w, r, nil) {
			found = append(found, w)
		}
	}
	members := slices.Clone(found)
	for _, person := range s.people {
		var own []way
		for _, groups := range sets {
			if implies(own, groups) || person.AnswersFor == nil && implies(members, groups) {
				continue
			}
			if w := s.signedIn(in, &person, groups); s.counts(&w, r, append([]string{person.Tenant}, person.AnswersFor...)) {
				own = append(own, w)
			}
		}
		found = append(found, own...)
	}
	return found
}

// namedWays returns the ways of a person whose name has rights. Only the sign-in knows that person's tenant.
func (s surveyor) namedWays(in signIn, r desk.Ruling, name string) (found []way) {
	for _, person := range s.people {
		if person.Name == name || slices.Contains(person.OtherNames, name) {
			person.Name = name
			w := s.signedIn(in, &person, []string{name})
			w.Groups = nil
			if s.counts(&w, r, append([]string{person.Tenant}, person.AnswersFor...)) {
				found = append(found, w)
			}
		}
	}
	w := way{Answerer: Answerer{Person: name, SignIn: in.name}}
	w.approve = func(t *desk.Trial, tenant string) bool {
		c, err := in.credential(name, tenant, []string{name})
		return err == nil && s.as(c).TryYes(t, nil)
	}
	if found == nil && s.counts(&w, r, nil) {
		found = append(found, w)
	}
	return found
}

// signedIn returns the way of a listed person in some groups. Without a person, it is that of each member of the request's tenant.
func (s surveyor) signedIn(in signIn, person *desk.Listed, groups []string) way {
	w := way{Answerer: Answerer{SignIn: in.name, Groups: groups}}
	if person != nil {
		w.Person = person.Name
	}
	w.approve = func(t *desk.Trial, tenant string) bool {
		name := unlisted(t)
		if person != nil {
			name, tenant = person.Name, person.Tenant
		}
		c, err := in.credential(name, tenant, groups)
		return err == nil && c.Caller.Tenant == tenant && s.as(c).TryYes(t, nil)
	}
	return w
}

// implies reports whether one of the ways needs only some of these groups.
func implies(ways []way, groups []string) bool {
	return slices.ContainsFunc(ways, func(w way) bool {
		return !slices.ContainsFunc(w.Groups, func(group string) bool { return !slices.Contains(groups, group) })
	})
}

func (s surveyor) namedTenants() []string {
	tenants := append([]string{""}, s.callers.people.proxy.Tenants...)
	for _, c := range s.callers.tokens {
		tenants = append(append(tenants, c.Caller.Tenant), c.Limits.Tenants...)
	}
	for _, p := range s.callers.providers {
		tenants = append(tenants, p.Limits.Tenants...)
	}
	for _, person := range s.people {
		tenants = append(append(tenants, person.Tenant), person.AnswersFor...)
	}
	slices.Sort(tenants)
	return slices.Compact(tenants)
}
