package server

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/service"
)

// Survey says who can approve what. It has no logic of its own for that: each way to answer is tried at the server's desk.
type Survey struct {
	Rules       []SurveyedRule
	Fingerprint string // of the rules, the list of people, and who can answer

	realm string
}

// SurveyedRule is a rule, and those who can answer under it.
type SurveyedRule struct {
	Rule         string     `json:"rule"`
	Kind         string     `json:"kind"`
	UpTo         string     `json:"up_to,omitempty"`
	Free         bool       `json:"free,omitempty"`
	PerDay       int        `json:"per_day,omitempty"`
	People       int        `json:"people"`
	Role         string     `json:"role,omitempty"`
	SelfApproval bool       `json:"self_approval,omitempty"`
	OnlyAsker    bool       `json:"only_asker,omitempty"`
	CanBeMet     bool       `json:"can_be_met"` // in at least one tenant
	Answerers    []Answerer `json:"answerers"`
}

// Answerer is one way to give a yes that counts.
type Answerer struct {
	Person      string   `json:"person,omitempty"`     // empty for each member of the groups, or each name that a program sends
	Credential  string   `json:"credential,omitempty"` // empty for a sign-in
	SignIn      string   `json:"sign_in,omitempty"`    // an identity provider's issuer, or "proxy"
	Groups      []string `json:"groups,omitempty"`     // the person must be in all of them
	CountsAsOne bool     `json:"counts_as_one,omitempty"`
	AnyTenant   bool     `json:"any_tenant,omitempty"`
	Tenants     []string `json:"tenants,omitempty"` // of the requests; "" is for those without one
}

// surveyor tries the ways to answer that one configuration has.
type surveyor struct {
	desk    *desk.Desk
	as      func(service.Credential) *access.Session
	callers *callers
	people  []desk.Listed
	groups  map[string][]string // by role
	tenants []string            // all that the configuration names, sorted
}

// survey finds out who can approve what, and warns about each rule that can't be met.
func (p *process) survey(realm string) {
	entrance := core.Unseal(p.api)
	gates := entrance.Gates.WithDesk(p.approvals) // during a check, the API has none
	s := surveyor{
		desk:    p.desk(),
		as:      func(c service.Credential) *access.Session { return gates.As(entrance.Convert(c)) },
		callers: p.callers.Load(),
	}
	s.people, s.groups = p.desk().People().Sorted()
	s.tenants = s.namedTenants()
	found := Survey{Rules: []SurveyedRule{}, realm: realm}
	rulings := p.desk().Rulings()
	for _, r := range rulings {
		surveyed, most := s.rule(r)
		found.Rules = append(found.Rules, surveyed)
		if !surveyed.CanBeMet {
			p.warn(tooFew(r, most))
		}
	}
	found.Fingerprint = fingerprint(rulings, found.Rules, s.people, s.groups, p.started.StrictKinds)
	p.surveyed.Store(&found)
}

// warnOfUnlistedApprovers warns about each way in which a user who isn't in the list can approve an application's
// requests. Pawl may not recognize that user under the name that the application sends [Q3].
func (p *process) warnOfUnlistedApprovers() {
	surveyed := p.surveyed.Load()
	if surveyed == nil || !p.latest.HasApplications() {
		return
	}
	var ways []string
	for _, r := range surveyed.Rules {
		if r.OnlyAsker || r.SelfApproval && r.People == 1 { // the requester's own approval is enough anyway
			continue
		}
		for _, a := range r.Answerers {
			switch {
			case p.desk().People().Lists(a.Person):
			case a.Credential != "":
				ways = append(ways, fmt.Sprintf("the credential %q", a.Credential))
			default:
				ways = append(ways, fmt.Sprintf("sign-in at %q", a.SignIn))
			}
		}
	}
	if ways == nil {
		return
	}
	slices.Sort(ways)
	p.warn(fmt.Sprintf("users who aren't listed in people can approve an application's requests (through %s), "+
		"including their own if the application names them differently; list each approver with other_names, "+
		"and require a role that only people assigns", strings.Join(slices.Compact(ways), ", ")))
}

// fingerprint must get no token and no hash of one, because a metric has its result.
func fingerprint(parts ...any) string {
	text, _ := json.Marshal(parts) // they have only strings, numbers, and booleans
	sum := sha256.Sum256(text)
	return fmt.Sprintf("%x", sum[:8])
}

// rule also returns the most people who can approve one request together, up to as many as the rule needs.
func (s surveyor) rule(r desk.Ruling) (_ SurveyedRule, most int) {
	surveyed := SurveyedRule{
		Rule:         r.Text,
		Kind:         r.Kind,
		UpTo:         r.UpTo,
		Free:         r.Free,
		PerDay:       r.PerDay,
		People:       r.People,
		Role:         r.Role,
		SelfApproval: r.SelfApproval,
		OnlyAsker:    r.OnlyAsker,
		Answerers:    []Answerer{},
	}
	var ways []way
	if !r.Free {
		ways = s.ways(r)
	}
	for _, w := range ways {
		surveyed.Answerers = append(surveyed.Answerers, w.Answerer)
	}
	for _, tenant := range append([]string{anotherTenant}, s.tenants...) {
		if most == r.People {
			break
		}
		trial := s.desk.Try(r, tenant)
		for _, w := range ways {
			for more := w.AnyTenant || slices.Contains(w.Tenants, tenant); more && trial.Yeses() < r.People; {
				more = w.approve(trial, tenant)
			}
		}
		most = max(most, trial.Yeses())
	}
	surveyed.CanBeMet = most == r.People
	return surveyed, most
}

func tooFew(r desk.Ruling, most int) string {
	needs := "the right approve for that kind"
	if r.Role != "" {
		needs = fmt.Sprintf("the role %q and %s", r.Role, needs)
	}
	if r.OnlyAsker {
		needs += ", with a personal token or a sign-in"
	}
	if most == 0 {
		return fmt.Sprintf("the rule %q can never be met here: no one has %s; correct the rule, or add the people", r.Text, needs)
	}
	return fmt.Sprintf("the rule %q can never be met here: no tenant has more than %d of the %d people with %s; "+
		"correct the rule, or add the people", r.Text, most, r.People, needs)
}
