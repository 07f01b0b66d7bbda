package server

import (
	"fmt"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/desk"
)

// This file finds the groups with which a user who signs in can approve. Users and groups that have the same
// permissions and role form a class, and only one member of each class is simulated.

// A groupSet is one group, or two, because one can grant the permission and another the role.
type groupSet struct {
	groups []string
	class  string
}

// groupSets returns the sets that might satisfy r: the single groups, and then the pairs.
func (s surveyor) groupSets(method signInMethod, r desk.ResolvedRule) []groupSet {
	roleGroups := slices.Compact(slices.Sorted(slices.Values(append([]string{r.Role}, s.groupsByRole[r.Role]...))))
	classes := map[string]string{}
	for _, group := range slices.Concat(method.groups, roleGroups) {
		classes[group] = s.classOfGroup(method, r, group)
	}
	var singles, pairs []groupSet
	for _, group := range method.groups {
		singles = append(singles, groupSet{groups: []string{group}, class: classes[group]})
		for _, other := range roleGroups {
			if other != "" && other != group {
				pairs = append(pairs, groupSet{groups: []string{group, other}, class: classes[group] + classes[other]})
			}
		}
	}
	return append(singles, pairs...)
}

func (s surveyor) classOfGroup(method signInMethod, r desk.ResolvedRule, group string) string {
	for _, tenant := range append([]string{anotherTenant}, s.tenants...) { // a method can reject some tenants
		if c, err := method.credential("(a member)", tenant, []string{group}); err == nil {
			roles := s.desk.People().Roles(driver.Caller(c.Caller), c.Groups)
			return fmt.Sprint(c.Rights, slices.Contains(roles, r.Role))
		}
	}
	return "rejected"
}

func (s surveyor) classOfPerson(method signInMethod, r desk.ResolvedRule, person desk.ListedUser) string {
	c, err := method.credential(person.Name, person.Tenant, nil)
	if err != nil {
		return "rejected"
	}
	people, caller := s.desk.People(), driver.Caller(c.Caller)
	hasRole := slices.Contains(people.Roles(caller, nil), r.Role)
	return fmt.Sprintf("%t %q %q %q", hasRole, person.Tenant, person.AnswersFor, people.Tenants(caller))
}

// probeGroupSets returns a path for each minimal set with which person can approve. A nil person is any member.
func (s surveyor) probeGroupSets(
	method signInMethod, r desk.ResolvedRule, person *desk.ListedUser, sets []groupSet,
) (found []approvalPath) {
	var tenants []string
	if person != nil {
		tenants = append([]string{person.Tenant}, person.AnswersFor...)
	}
	covered := coverage{}
	probed := map[string]approvalPath{}
	for _, set := range sets {
		if covered.covers(set) {
			continue
		}
		path := s.newSignInPath(method, person, set.groups)
		if equivalent, ok := probed[set.class]; ok {
			path.AnyTenant = equivalent.AnyTenant
			path.Tenants = equivalent.Tenants
		} else {
			s.probeTenants(&path, r, tenants)
			probed[set.class] = path
		}
		if path.AnyTenant || path.Tenants != nil {
			found = append(found, path)
			covered[keyOfGroups(set.groups...)] = true
		}
	}
	return found
}

// A coverage contains the sets of groups that already have a path.
type coverage map[[2]string]bool

func keyOfGroups(groups ...string) [2]string {
	return [2]string{slices.Min(groups), slices.Max(groups)}
}

func coverageOf(paths []approvalPath) coverage {
	c := coverage{}
	for _, path := range paths {
		c[keyOfGroups(path.Groups...)] = true
	}
	return c
}

// covers reports whether a subset of set has a path, which makes another one redundant.
func (c coverage) covers(set groupSet) bool {
	key := keyOfGroups(set.groups...)
	return c[key] || c[keyOfGroups(key[0])] || c[keyOfGroups(key[1])]
}
