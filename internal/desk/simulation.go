package desk

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file describes the approval rules and simulates approvals, for pawl check. A simulation runs the same decision
// code as a real request, but never uses the store.

// A Ruling is a configured approval rule with its defaults applied.
type Ruling struct {
	Rule
	Text string // the rule as it is stored in a request's log
}

// Rulings returns the rules, sorted by kind and then by ascending limit. Fields that have no effect are zero.
func (d *Desk) Rulings() (list []Ruling) {
	sorted := slices.Clone(d.rules)
	slices.SortFunc(sorted, func(a, b rule) int {
		return cmp.Or(strings.Compare(a.Kind, b.Kind), a.compare(b), strings.Compare(a.UpTo, b.UpTo))
	})
	for _, r := range sorted {
		if r.maxAmount == nil {
			r.Amount, r.Currency = "", ""
		}
		if r.Free {
			r.MaxWaiting = 0
		}
		r.SelfApproval = r.SelfApproval && !r.OnlyAsker
		list = append(list, Ruling{Rule: r.Rule, Text: r.storedText()})
	}
	return list
}

// A Trial is a simulated approval request that exists only in memory.
type Trial struct {
	rules        ruleSet
	anyRequester bool // the requester is a placeholder
	known        driver.Known
	approvals    int
}

// Try starts a simulation of a rule in a tenant. The requester is a placeholder that differs from all approvers. Under
// a requester-only rule, TryYes makes the first approver the requester.
func (d *Desk) Try(r Ruling, tenant string) *Trial {
	const requester = "(the asker)"
	now := time.Unix(1, 0)
	req := &driver.Request{
		Use:      driver.Use{Issuer: d.identity.Realm, Namespace: tenant},
		For:      driver.Caller{Principal: requester, Tenant: tenant},
		Intent:   driver.Intent{Kind: r.Kind, Details: "{}"},
		AskedAt:  now,
		AnswerBy: now.Add(r.AnswerWithin),
		Log: []driver.RequestEntry{
			{At: now, Type: rules.EntryAsked, By: requester, Rule: r.Text, People: r.People},
		},
	}
	// The rule gets no maxAmount, so that it covers the empty details.
	return &Trial{rules: ruleSet{{Rule: r.Rule}}, anyRequester: true, known: driver.Known{Request: req, Now: now}}
}

// TryPending starts a simulation from a real pending request, with its requester, approvals, and stored rules.
func (d *Desk) TryPending(known driver.Known) *Trial { return &Trial{rules: d.rules, known: known} }

// Approved reports whether the simulated request has all its approvals.
func (t *Trial) Approved() bool { return !t.known.Request.ApprovedAt.IsZero() }

// NextRule returns the rule that the simulated request must satisfy next, or false if no rule covers its action.
func (d *Desk) NextRule(t *Trial) (Ruling, bool) {
	r, err := d.forTrial(t).nextRule(t.known.Request)
	if err != nil {
		return Ruling{}, false
	}
	return Ruling{Rule: r.Rule, Text: r.storedText()}, true
}

// NextApprover returns a user for a path that is open to anyone: the real requester if only they can confirm, and
// otherwise a made-up user who hasn't approved yet.
func (d *Desk) NextApprover(t *Trial) driver.Caller {
	if r, _ := d.NextRule(t); r.OnlyAsker && !t.anyRequester {
		return t.known.Request.For
	}
	return driver.Caller{Principal: fmt.Sprintf("(person %d)", t.approvals)}
}

func (d *Desk) forTrial(t *Trial) *Desk {
	simulated := *d
	simulated.rules = t.rules
	return &simulated
}

// Yeses returns the number of approvals that the simulation has accepted.
func (t *Trial) Yeses() int { return t.approvals }

// TryYes simulates an approval by user, and reports whether it counts.
func (d *Desk) TryYes(t *Trial, user Person) bool {
	user, err := user.validate("")
	if err != nil {
		return false
	}
	simulated, known := d.forTrial(t), t.known
	r, err := simulated.nextRule(known.Request)
	if err != nil {
		return false
	}
	if r.OnlyAsker && t.anyRequester && t.approvals == 0 {
		known.Request.For.Principal = user.Principal
		known.Request.For.IdentityProvider = user.IdentityProvider
	}
	step, err := simulated.planDecision(known, user, d.seenToken(known.Request, r, user),
		d.newEntry(user, known, rules.EntryYes, ""), &warning{})
	if err != nil || step.Request == nil {
		return false
	}
	t.known = known.After(step)
	t.approvals++
	return true
}

// Sorted returns the list in canonical form, so that equivalent lists compare equal: the users without their display
// names, and the groups of each role.
func (p *People) Sorted() (people []Listed, groups map[string][]string) {
	set := func(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
	without := func(names []string, name string) []string {
		return set(slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == name }))
	}
	seen := map[*Listed]bool{}
	for _, person := range slices.Concat(slices.Collect(maps.Values(p.byName))...) {
		if seen[person] {
			continue
		}
		seen[person] = true
		people = append(people, Listed{
			Name:              person.Name,
			OtherNames:        without(person.OtherNames, person.Name),
			Tenant:            person.Tenant,
			IdentityProviders: set(person.IdentityProviders),
			Roles:             set(person.Roles),
			AnswersFor:        without(person.AnswersFor, person.Tenant),
		})
	}
	slices.SortFunc(people, func(a, b Listed) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Tenant, b.Tenant))
	})
	groups = map[string][]string{}
	for _, group := range slices.Sorted(maps.Keys(p.rolesByGroup)) {
		for _, role := range set(p.rolesByGroup[group]) {
			groups[role] = append(groups[role], group)
		}
	}
	return people, groups
}
