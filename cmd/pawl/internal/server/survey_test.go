package server

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// token returns a credential's lines, with the token tokenOf(name).
func (d *deployment) token(name, fields string) string {
	d.write(name+".token", tokenOf(name))
	return fmt.Sprintf("  %s: {token_file: %[1]s.token, %s}\n", name, fields)
}

func tokenOf(name string) string { return "the-token-of-" + name + "-0123456789" }

func TestSurveyListsEligibleApprovers(t *testing.T) {
	d := deploy(t)
	d.identityProvider()
	d.write("proxy.secret", "the-secret-of-the-proxy")
	const (
		lead          = "rights: [approve], scopes: [lead], principal: "
		twoLeads      = "approvals: [{kind: pay, people: 2, role: lead}]\n"
		requesterOnly = "approvals: [{kind: pay, only_asker: true}]\n"
		login         = "identity_providers: {login: {audience: p, keys: keys.json, scopes: groups, " +
			"rights: {staff: [approve], lead: [audit]}}}\n"
		staff = "identity_providers: {login: {audience: p, keys: keys.json, tenant: org, " +
			"rights: {staff: [approve]}}}\n"
		proxy = "console: {url: /console/, proxy: {secret_file: proxy.secret, user_header: U, " +
			"rights: {bob: [approve], eve: [audit]}}}\n"
	)
	bob, dora := d.token("bob", lead+"bob"), d.token("dora", lead+"dora")
	application := d.token("office", "rights: [approve, on_behalf]")
	for name, c := range map[string]struct {
		lines, want, warning string
	}{
		"two tokens":     {bob + dora + twoLeads, "person:bob credential:bob tenants:[]; person:dora credential:dora tenants:[]", ""},
		"free":           {bob + "approvals: [{kind: pay, free: true}]", "", ""},
		"no one":         {d.token("kim", lead+"kim, kinds: [mail]") + "approvals: [{kind: pay}]", "", "no one has the approve permission"},
		"mistyped role":  {bob + "approvals: [{kind: pay, role: leads}]", "", `no one has the role "leads"`},
		"alike names":    {bob + d.token("phone", lead+"Bob") + twoLeads, "person:bob .*; person:Bob .*", "more than 1 of the 2"},
		"listed as one":  {bob + dora + twoLeads + "people: {bob: {other_names: [dora]}}", "person:bob .*; person:dora .*", "more than 1 of"},
		"two tenants":    {bob + d.token("gil", lead+"gil, tenant: b") + twoLeads, ".*; person:gil credential:gil tenants:[b]", "more than 1 of"},
		"limited":        {bob + d.token("kim", lead+"kim, kinds: [mail]") + twoLeads, "person:bob credential:bob tenants:[]", "more than 1 of"},
		"program":        {application + twoLeads, "credential:office counts_as_one:true any_tenant:true", "more than 1 of"},
		"signs in":       {d.token("app", "rights: [approve, on_behalf], signs_people_in: true, tenants: [a]") + twoLeads, "credential:app tenants:[a]", ""},
		"asker":          {bob + application + requesterOnly, "person:bob credential:bob tenants:[]", ""},
		"asker, program": {application + requesterOnly, "", "with a personal token or a sign-in"},
		"two groups":     {login + twoLeads, "sign_in:login groups:[staff lead] tenants:[]", ""},
		"no role":        {staff + twoLeads, "", `no one has the role "lead"`},
		"role of group":  {staff + twoLeads + "roles: {lead: [staff, g-17]}", "sign_in:login groups:[staff] any_tenant:true", ""},
		"no address": {
			bob + "approvals: [{kind: pay}]\npeople_domain: example.com",
			"", "with an address at example.com",
		},
		"one address": {
			bob + dora + twoLeads + "people_domain: example.com\npeople: {bob: {other_names: [bob@example.com]}}",
			"person:bob credential:bob tenants:[]", "with an address at example.com",
		},
		"central team": {
			staff + twoLeads +
				"people: {nina: {tenant: hq, roles: [lead], answers_for: [a]}, al: {tenant: a, roles: [lead]}}",
			"person:al sign_in:login groups:[staff] tenants:[a]; " +
				"person:nina sign_in:login groups:[staff] tenants:[a hq]", "",
		},
		"proxy": {proxy + twoLeads + "people: {robert: {other_names: [bob], roles: [lead]}}", "person:bob sign_in:proxy tenants:[]", "more than 1 of"},
	} {
		d.withServer(c.lines, func(p *process) {
			rule := p.latestSurvey.Load().Rules[0]
			var answerers []string
			for _, a := range rule.Approvers {
				text, err := json.Marshal(a)
				must.Succeed(d, err)
				answerers = append(answerers,
					strings.NewReplacer(`"`, "", "{", "", "}", "", ",", " ").Replace(string(text)))
			}
			want := "^" + strings.NewReplacer("[", `\[`, "]", `\]`).Replace(c.want) + "$"
			if got := strings.Join(answerers, "; "); !regexp.MustCompile(want).MatchString(got) {
				t.Errorf("%s: got %s, want %s", name, got, c.want)
			}
			warned := slices.ContainsFunc(p.warnings.list(), func(w string) bool {
				return strings.Contains(w, "can never be met") && strings.Contains(w, c.warning)
			})
			if warned != (c.warning != "") || warned == rule.CanBeMet {
				t.Errorf("%s: CanBeMet is %v, and the warnings are %q", name, rule.CanBeMet, p.warnings.list())
			}
		})
	}
}

func TestSurveyWarnsIfNobodyIsLeftForTheSecondStep(t *testing.T) {
	d := deploy(t)
	user := func(name, roles string) string {
		return d.token(name, fmt.Sprintf("rights: [approve], scopes: [%s], principal: %s", roles, name))
	}
	lead, finance, both := user("bob", "lead"), user("fay", "finance"), user("ann", "lead, finance")
	for users, want := range map[string]string{
		lead + finance:                      "",
		both + finance:                      "",
		both + user("kim", "lead, finance"): "",
		both + lead:                         "gets stuck",
		both:                                `no other approver is left for the role "finance"`,
		lead:                                `no one has the role "finance"`,
		finance:                             `no one has the role "lead"`,
	} {
		d.withServer(users+"approvals: [{kind: pay, role: lead, then_role: finance}]", func(p *process) {
			got := strings.Join(p.warnings.list(), "\n")
			if !strings.Contains(got, want) || want == "" && strings.Contains(got, "the rule") {
				t.Errorf("with\n%sgot the warnings %q, want %q", users, got, want)
			}
		})
	}
}

// Each credential tries to approve a real request for each tenant and rule.
func TestSurveyAgreesWithRealApprovals(t *testing.T) {
	d := deploy(t)
	d.write("app.token", appsToken)
	credentials := map[string]string{
		"bob":  "rights: [approve], tenant: a, scopes: [lead]",
		"dora": "rights: [approve], tenant: a",
		"eve":  "rights: [execute], tenant: a, scopes: [lead]",
		"kim":  "rights: [approve], tenant: b, scopes: [g-17]",
		"nina": "rights: [approve], tenant: hq, tenants: [hq, b]",
		"omar": "rights: [approve], tenant: a, scopes: [lead], issuers: ['']",
	}
	lines := appCredential
	for name, fields := range credentials {
		lines += d.token(name, fields+", principal: "+name)
	}
	lines += `approvals: [{kind: pay, up_to: "10"}, {kind: pay, people: 2, role: lead}]
roles: {lead: [g-17]}
people: {nina: {tenant: hq, roles: [lead], answers_for: [a, b]}}`
	const ask = `{"id": %q, "caller": {"principal": "alice", "tenant": %q}, ` +
		`"intent": {"kind": "pay", "details": {"amount": %d}}}`
	d.withServer(lines, func(p *process) {
		counted := 0
		for i, rule := range p.latestSurvey.Load().Rules {
			for name := range credentials {
				for _, tenant := range []string{"", "a", "b", "hq"} {
					id := reviewIn(post(p, appsToken, "/v1/approvals",
						ask, fmt.Sprint(name, i), tenant, 5+100*i)).OperationID
					counts := slices.Contains(approve(p, tokenOf(name), id).Approved, name)
					listed := slices.ContainsFunc(rule.Approvers, func(a EligibleApprover) bool {
						return a.Person == name && slices.Contains(a.Tenants, tenant)
					})
					if counts != listed {
						t.Errorf("%s, %s in the tenant %q: the yes counts: %v, but the survey says %v",
							rule.Rule, name, tenant, counts, listed)
					}
					if counts {
						counted++
					}
				}
			}
		}
		if counted != 9 {
			t.Errorf("%d answers counted, want 9", counted)
		}
	})
}

func TestFingerprintChangesOnlyWithEffectivePolicy(t *testing.T) {
	d := deploy(t)
	base := d.token("bob", "rights: [approve], principal: bob") + `approvals:
  - {kind: pay, up_to: 5 USD, free: true}
  - {kind: pay, up_to: 5 EUR, free: true}
  - {kind: pay, role: lead}
  - {kind: mail}
roles: {lead: [a, b]}
people: {bob: {other_names: [x, y], roles: [lead]}}
`
	d.write("new.token", "another-token-of-bob")
	respelled := `  bob: {principal: bob, rights: [audit, approve], token_file: new.token}
people: {"bob": {display_name: Bob, roles: [lead, lead], other_names: [y, x]}}
roles: {lead: [b, a, b]}
approvals: [{kind: mail, people: 1, answer_within: 1440m, amount: sum}, {role: "lead", kind: pay, max_waiting: 100},
  {kind: pay, up_to: "5 EUR", free: true, amount: amount}, {kind: pay, up_to: 5 USD, free: true}]
`
	scrape := func(p *process) string {
		found := regexp.MustCompile(`\npawl_rules_info\{fingerprint="(\w{16})",realm=".+"} 1\n`).
			FindStringSubmatch(get(p.monitoringHandler(), "/metrics", "").Body.String())
		if found == nil {
			t.Fatal("the metric is missing")
		}
		return found[1]
	}
	fingerprintOf := func(lines string) (fingerprint string) {
		d.withServer(lines, func(p *process) { fingerprint = scrape(p) })
		return fingerprint
	}
	first := fingerprintOf(base)
	if other := fingerprintOf(respelled); other != first {
		t.Errorf("the same meaning has the fingerprints %s and %s", first, other)
	}
	for _, change := range [][2]string{
		{"5 USD", "6 USD"},
		{"5 USD", "5.0 USD"}, // it reads amounts in another form
		{"{kind: mail}", "{kind: mail, self_approval: true}"},
		{"{kind: mail}", "{kind: mail, start_within: 1h}"},
		{"5 EUR, free: true", "5 EUR, free: true, per_day: 3"},
		{"roles: {", "strict_kinds: true\nroles: {"},
	} {
		if fingerprintOf(strings.Replace(base, change[0], change[1], 1)) == first {
			t.Errorf("%q doesn't change the fingerprint", change[1])
		}
	}
	d.withServer(base, func(p *process) {
		for _, change := range [][2]string{
			{"[a, b]", "[a]"},
			{"[x, y]", "[x]"},
			{"[approve]", "[audit]"},
			{"[approve]", "[approve], kinds: [pay]"},
		} {
			next := strings.Replace(base, change[0], change[1], 1)
			must.Succeed(d, p.reload(t.Context(), d.load(next)))
			if got := scrape(p); got == first || got != fingerprintOf(next) {
				t.Errorf("after a reload with %q, the fingerprint is %s; a new server has %s", change[1], got,
					fingerprintOf(next))
			}
		}
		must.Succeed(d, p.reload(t.Context(), d.load(strings.Replace(base, "5 USD", "6 USD", 1))))
		if scrape(p) == first {
			t.Error("the fingerprint lacks a reloaded rule")
		}
	})
}

func TestSurveyTriesACredentialOnlyInItsTenants(t *testing.T) {
	const tenants = 20
	d := deploy(t)
	var lines string
	for n := range tenants {
		for name, fields := range map[string]string{
			"worker": "rights: [execute, on_behalf], tenants: [t%d]",
			"lead":   "rights: [approve], principal: bob, tenant: t%d",
			"office": "rights: [approve, on_behalf], tenants: [t%d]",
			"mailer": "rights: [approve, on_behalf], kinds: [mail%d]",
		} {
			lines += d.token(fmt.Sprint(name, n), fmt.Sprintf(fields, n))
		}
	}
	d.withServer(lines+"kinds: {pay: {}}\napprovals: [{kind: pay}]", func(p *process) {
		s, simulations := p.newSurveyor(), 0
		s.simulate = func(r desk.ResolvedRule, tenant string) *desk.Simulation {
			simulations++
			return s.desk.Simulate(r, tenant)
		}
		rule, _ := s.surveyRule(p.desk().ResolvedRules()[0])
		if len(rule.Approvers) != 2*tenants || simulations > 10*tenants {
			t.Errorf("%d simulations found %d approvers", simulations, len(rule.Approvers))
		}
	})
}
