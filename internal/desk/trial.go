package desk

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file tells what the rules mean, without a store. A trial gets the same decisions as a real request.

// Ruling is one rule of a desk, with its defaults.
type Ruling struct {
	Rule
	Text string // as requests record it
}

// Rulings returns the rules by kind, and the smallest limit first. Fields that have no effect are zero.
func (d *Desk) Rulings() (list []Ruling) {
	sorted := slices.Clone(d.rules)
	slices.SortFunc(sorted, func(a, b rule) int {
		return cmp.Or(strings.Compare(a.Kind, b.Kind), a.compare(b), strings.Compare(a.UpTo, b.UpTo))
	})
	for _, r := range sorted {
		if r.most == nil {
			r.Amount, r.Currency = "", ""
		}
		if r.Free {
			r.MaxWaiting = 0
		}
		r.SelfApproval = r.SelfApproval && !r.OnlyAsker
		list = append(list, Ruling{Rule: r.Rule, Text: r.recorded()})
	}
	return list
}

// Trial is a request that exists only in memory.
type Trial struct {
	rule  rule
	known driver.Known
	yeses int
}

// Try begins a trial of a rule in a tenant. Unless the rule is for only the asker, the asker is none of those who answer.
func (d *Desk) Try(r Ruling, tenant string) *Trial {
	const asker = "(the asker)"
	now := time.Unix(1, 0)
	q := &driver.Request{
		Use:      driver.Use{Issuer: d.identity.Realm, Namespace: tenant},
		For:      driver.Caller{Principal: asker, Tenant: tenant},
		Intent:   driver.Intent{Kind: r.Kind, Details: "{}"},
		AskedAt:  now,
		AnswerBy: now.Add(r.AnswerWithin),
		Log:      []driver.RequestEntry{{At: now, Type: rules.EntryAsked, By: asker, Rule: r.Text, People: r.People}},
	}
	return &Trial{rule: rule{Rule: r.Rule}, known: driver.Known{Request: q, Now: now}} // without most, it covers any details
}

// Yeses returns how many answers of a trial have counted.
func (t *Trial) Yeses() int { return t.yeses }

// TryYes answers a trial, and reports whether the yes counts.
func (d *Desk) TryYes(t *Trial, by Person) bool {
	by, err := by.checked("")
	if err != nil {
		return false
	}
	alone, k := *d, t.known
	alone.rules = ruleSet{t.rule}
	if t.rule.OnlyAsker && t.yeses == 0 {
		k.Request.For.Principal = by.Principal
		k.Request.For.IdentityProvider = by.IdentityProvider
	}
	step, err := alone.answer(k, by, d.seen(k.Request, t.rule, by), d.entry(by, k, rules.EntryYes, ""), &warning{})
	if err != nil || step.Request == nil {
		return false
	}
	t.known = k.After(step)
	t.yeses++
	return true
}

// Sorted returns the listed people without their display names, and the groups of each role. Two lists with the same
// meaning have equal results.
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
	for _, group := range slices.Sorted(maps.Keys(p.roles)) {
		for _, role := range set(p.roles[group]) {
			groups[role] = append(groups[role], group)
		}
	}
	return people, groups
}
