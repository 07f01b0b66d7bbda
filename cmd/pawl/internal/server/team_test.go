package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// A team runs the shipped team.yaml. Its approvers send their identity provider's tokens to the API.
type team struct {
	*deployment
	sign func(claims) string
}

func newTeam(t *testing.T) team {
	d := deploy(t)
	d.write("support-app.token", appsToken)
	for _, name := range []string{"store-password", "console-client", "console-cookie"} {
		d.write(name, strings.Repeat(name, 4))
	}
	return team{deployment: d, sign: d.identityProvider()}
}

// config returns team.yaml, without the chat, after the replacements in edits.
func (m team) config(edits ...string) config.Config {
	text, _, _ := strings.Cut(string(must.Value(os.ReadFile("../../../../deploy/team.yaml"))), "notify:")
	text = strings.Replace(text, "keys: https://login.example.com/jwks", "keys: keys.json\n    scopes: groups", 1)
	m.write("pawl.yaml", strings.NewReplacer(edits...).Replace(text))
	c, err := config.Load(filepath.Join(m.dir, "pawl.yaml"), nil)
	must.Succeed(m, err)
	return c
}

func (m team) start(store driver.Store, c config.Config, do func(*process)) {
	p := &process{startConfig: c}
	must.Succeed(m, p.applyConfig(m.Context(), c))
	must.Succeed(m, p.assemble(m.Context(), store, func() error { do(p); return nil }))
}

func (m team) serve(c config.Config, do func(*process)) {
	must.Succeed(m, withMemoryStore(func(store driver.Store) error {
		m.start(store, c, do)
		return nil
	}))
}

func (m team) tokenOf(name, email string) string {
	c := claims{"iss": "https://login.example.com", "sub": "SUB-OF-" + name, "groups": []string{"approvers"}}
	if email != "" {
		c["email"] = email
	}
	return m.sign(c)
}

func requestRefund(p *process, id, requester string) *httptest.ResponseRecorder {
	const body = `{"id": %q, "caller": {"principal": %q}, "intent": {"kind": "refund.create", "details": {"n": %[1]q}}}`
	return post(p, appsToken, "/v1/approvals", body, id, requester)
}

func TestTeamNeverApprovesItsOwnRequests(t *testing.T) { // [Q17]
	m := newTeam(t)
	m.serve(m.config(), func(p *process) {
		requests := 0
		request := func(requester string) (id string, w *httptest.ResponseRecorder) {
			requests++
			id = fmt.Sprint("t-", requests)
			return id, requestRefund(p, id, requester)
		}
		for name, isAccepted := range map[string]bool{
			"alice@example.com": true, "Alice@Example.COM": true, "SUB-OF-ALICE": true,
			"asmith": false, "1187": false, "Alice": false, "Alice Smith": false, "alice@example.org": false,
			"alice@mail.example.com": false, "alice@notexample.com": false, "Alice <alice@example.com>": false,
			"mailto:alice@example.com": false, "@example.com": false,
		} {
			for _, email := range []string{"", "alice@example.com", "alice@example.org"} {
				id, w := request(name)
				namesRemedies := regexp.MustCompile(`other_names.*at example.com`).MatchString(w.Body.String())
				if isAccepted != (w.Code == http.StatusAccepted) || !isAccepted && !namesRemedies {
					t.Errorf("the request of %q got %d %s", name, w.Code, w.Body)
				}
				if r := approve(p, m.tokenOf("ALICE", email), id); r.Status == rules.RequestApproved {
					t.Errorf("with the address %q, Alice approved the request of %q", email, name)
				}
			}
		}
		for _, email := range []string{"", "bob@example.com"} {
			id, _ := request("dana@example.com")
			if r := approve(p, m.tokenOf("BOB", email), id); r.Status != rules.RequestApproved {
				t.Errorf("with the address %q, Bob can't approve an unlisted colleague's request: %s", email, r.Note)
			}
		}
	})
}

func TestApproverWithoutAddressCanOnlyDeny(t *testing.T) { // [Q17]
	m := newTeam(t)
	m.serve(m.config("bob@example.com", "bob@exmaple.com"), func(p *process) {
		requestRefund(p, "own", "bob@example.com")
		bob := m.tokenOf("BOB", "")
		shown := reviewIn(get(p.handler, "/v1/approvals/own", bob))
		if fmt.Sprint(shown.Can) != "[deny]" || !strings.Contains(shown.Note, "no address") {
			t.Errorf("Bob can %v, with the note %q", shown.Can, shown.Note)
		}
		if w := post(p, bob, "/v1/answers", `{"seen": %q, "approve": true}`, shown.Seen); w.Code != 403 {
			t.Errorf("the approval got %d %s", w.Code, w.Body)
		}
		if w := post(p, bob, "/v1/answers", `{"seen": %q, "approve": false}`, shown.Seen); w.Code != 200 {
			t.Errorf("the denial got %d %s", w.Code, w.Body)
		}
		requestRefund(p, "other", "dana@example.com")
		if r := approve(p, m.tokenOf("BOB", "bob@example.com"), "other"); r.Status != rules.RequestApproved {
			t.Errorf("the address of the sign-in doesn't count: %s", r.Note)
		}
	})
}

func TestPeopleDomainReloads(t *testing.T) { // [Q17]
	m := newTeam(t)
	m.serve(m.config("people_domain: example.com", ""), func(p *process) {
		want := func(when, id string, status int) {
			if w := requestRefund(p, id, "asmith"); w.Code != status {
				t.Errorf("%s: got %d %s, want %d", when, w.Code, w.Body, status)
			}
		}
		want("without the key", "earlier", http.StatusAccepted)
		must.Succeed(t, p.reload(t.Context(), m.config()))
		want("a retry", "earlier", http.StatusAccepted)
		want("a new request", "later", http.StatusForbidden)
		typos := []string{"people_domian: example.com", "people_domain: '@example.com'", "people_domain: ["}
		for _, typo := range typos {
			m.failReload(p, strings.NewReplacer("people_domain: example.com", typo).Replace)
			want("after "+typo, "later", http.StatusForbidden)
		}
	})
}

func TestPeopleDomainSparesRulesThatAllowSelfApproval(t *testing.T) {
	m := newTeam(t)
	for _, rule := range []string{"free: true", "self_approval: true", "only_asker: true"} {
		m.serve(m.config("refund.create, role: lead", "refund.create, "+rule), func(p *process) {
			if w := requestRefund(p, "t-1", "asmith"); w.Code >= 300 {
				t.Errorf("%s: got %d %s", rule, w.Code, w.Body)
			}
		})
	}
}

func TestEntryWithoutAddressGetsAWarning(t *testing.T) {
	m := newTeam(t)
	for entry, wantWarning := range map[string]bool{
		"dave: {display_name: Dave}": true, "dave: {other_names: [dave@example.com]}": false, "nightly-job: {}": false,
	} {
		warnings := m.config("people:\n", "people:\n  "+entry+"\n").Warnings()
		if strings.Contains(fmt.Sprint(warnings), `such as "dave", have no address`) != wantWarning ||
			!wantWarning && len(warnings) > 0 {
			t.Errorf("%s: got the warnings %q", entry, warnings)
		}
	}
}

func TestSurveyAssumesThatSignInsHaveAddresses(t *testing.T) {
	m := newTeam(t)
	m.serve(m.config("role: lead,", "people: 5,", ", roles: [lead]", ""), func(p *process) {
		if !p.latestSurvey.Load().Rules[0].CanBeMet || p.warnings != nil {
			t.Errorf("the members of a group can't meet the rule, or the server warns: %q", p.warnings)
		}
	})
}

func TestRestartWarnsOfRemovedApprover(t *testing.T) {
	const (
		bob     = `  bob@example.com: {display_name: Bob, other_names: ["SUB-OF-BOB"], roles: [lead]}`
		void    = `; if that shouldn't count, run: pawl void bob@example.com`
		pending = `"bob@example.com" approved pending requests, and `
	)
	withoutRole := strings.Replace(bob, ", roles: [lead]", "", 1)
	for name, c := range map[string]struct{ bob, want string }{
		"no change":            {bob: bob},
		"removed":              {want: pending + "is no longer listed in people" + void},
		"lost the role":        {bob: withoutRole, want: pending + `can no longer approve with the role "lead"` + void},
		"a group has the role": {bob: withoutRole + "\nroles: {lead: [approvers]}"},
	} {
		m := newTeam(t)
		// Bob's entry comes last, so that a top-level key can follow it.
		edit := func(entry string) config.Config {
			return m.config("role: lead,", "role: lead, people: 2,", bob+"\n", "",
				"\nidentity_providers:", entry+"\nidentity_providers:")
		}
		must.Succeed(t, withMemoryStore(func(store driver.Store) error {
			m.start(store, edit(bob), func(p *process) {
				requestRefund(p, "t-1", "dana@example.com")
				approve(p, m.tokenOf("BOB", ""), "t-1")
			})
			m.start(store, edit(c.bob), func(p *process) {
				if got := requestWarnings(p); got != c.want {
					t.Errorf("%s: got the warnings %q, want %q", name, got, c.want)
				}
			})
			return nil
		}))
	}
}
