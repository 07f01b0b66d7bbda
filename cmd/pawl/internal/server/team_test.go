package server

import (
	"bytes"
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
	for _, name := range []string{"store-password", "dana.token", "console-client", "console-cookie"} {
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
	must.Succeed(m, p.loadFirstSnapshot(m.Context()))
	must.Succeed(m, p.assemble(m.Context(), store, func() error { do(p); return nil }))
}

func (m team) serve(c config.Config, do func(*process)) {
	must.Succeed(m, withMemoryStore(func(store driver.Store) error {
		m.start(store, c, do)
		return nil
	}))
}

// groupHasRole is an edit that lets unlisted users approve.
var groupHasRole = []string{"people:\n", "roles: {lead: [approvers]}\npeople:\n"}

// idPrefixes precede an address in the user IDs of Auth0, Entra ID, and AWS.
var idPrefixes = []string{"google-apps|", "samlp|okta|", "live.com#", "ROLE/"}

func (m team) tokenWith(c claims) string {
	c["iss"], c["groups"] = "https://login.example.com", []string{"approvers"}
	return m.sign(c)
}

func (m team) tokenOf(name, email string) string {
	c := claims{"sub": "SUB-OF-" + name}
	if email != "" {
		c["email"] = email
	}
	return m.tokenWith(c)
}

func (m team) unverifiedTokenOf(name, email string) string {
	return m.tokenWith(claims{"sub": "SUB-OF-" + name, "email": email, "email_verified": false})
}

func requestRefund(p *process, id, requester string) *httptest.ResponseRecorder {
	const body = `{"id": %q, "caller": {"principal": %q}, "intent": {"kind": "refund.create", "details": {"n": %[1]q}}}`
	return post(p, appsToken, "/v1/approvals", body, id, requester)
}

func TestTeamNeverApprovesItsOwnRequests(t *testing.T) { // [Q17]
	m := newTeam(t)
	m.serve(m.config(groupHasRole...), func(p *process) {
		requests := 0
		request := func(requester string) (id string, w *httptest.ResponseRecorder) {
			requests++
			id = fmt.Sprint("t-", requests)
			return id, requestRefund(p, id, requester)
		}
		isAccepted := map[string]bool{
			"alice@example.com": true, "Alice@Example.COM": true, "SUB-OF-ALICE": true,
			"asmith": false, "1187": false, "Alice": false, "Alice Smith": false, "alice@example.org": false,
			"alice@mail.example.com": false, "alice@notexample.com": false, "Alice <alice@example.com>": false,
			"mailto:alice@example.com": false, "@example.com": false, "shop+alice@example.com": true,
		}
		// Alice is listed under her sub. Her other tokens have only the role, from a group.
		tokens := []string{m.tokenOf("ALICE", ""), m.unverifiedTokenOf("UNLISTED", "made-up@example.com")}
		for _, email := range []string{"alice@example.com", "alice@example.org"} {
			tokens = append(tokens, m.tokenOf("ALICE", email), m.tokenOf("UNLISTED", email),
				m.unverifiedTokenOf("ALICE", email), m.unverifiedTokenOf("UNLISTED", email))
		}
		for _, prefix := range idPrefixes {
			isAccepted[prefix+"Alice@example.com"] = true
			tokens = append(tokens, m.tokenWith(claims{"sub": prefix + "alice@example.com"}))
		}
		for name, isAccepted := range isAccepted {
			id, w := request(name)
			namesRemedies := regexp.MustCompile(`other_names.*at example.com`).MatchString(w.Body.String())
			if isAccepted != (w.Code == http.StatusAccepted) || !isAccepted && !namesRemedies {
				t.Errorf("the request of %q got %d %s", name, w.Code, w.Body)
			}
			for i, token := range tokens {
				if r := approve(p, token, id); r.Status == rules.RequestApproved {
					t.Fatalf("with token %d, Alice approved the request of %q", i, name)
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

func TestColleaguesApproveEachOtherUnderAnyFormOfAddress(t *testing.T) { // [Q17]
	m := newTeam(t)
	forms := []string{"%s", "%s+shop", "zoë.%s", "o'%s", "%s.o’brien", "%s_2", "mary-%s", "google-apps|%s+shop"}
	for _, prefix := range idPrefixes {
		forms = append(forms, prefix+"%s")
	}
	m.serve(m.config(groupHasRole...), func(p *process) {
		for i, form := range forms {
			id, dana := fmt.Sprint("t-", i), fmt.Sprintf(form+"@example.com", "dana")
			requestRefund(p, id, dana)
			if r := approve(p, m.tokenWith(claims{"sub": "other|" + dana}), id); r.Status == rules.RequestApproved {
				t.Errorf("%s approved her own request", dana)
			}
			erin := m.tokenWith(claims{"sub": fmt.Sprintf(form+"@example.com", "erin")})
			if r := approve(p, erin, id); r.Status != rules.RequestApproved {
				t.Errorf("a colleague can't approve the request of %s: %s", dana, r.Note)
			}
		}
	})
}

func TestAddressInsideAListedNameLinksItsOwner(t *testing.T) { // [Q3]
	m := newTeam(t)
	const entry = "people:\n  dsmith: {other_names: ['google-apps|dana@example.com']}\n"
	m.serve(m.config("people:\n", "roles: {lead: [approvers]}\n"+entry), func(p *process) {
		requestRefund(p, "t-1", "dsmith")
		check := func(when string) {
			shown := reviewIn(get(p.handler, "/v1/approvals/t-1", m.tokenOf("DANA", "dana@example.com")))
			if fmt.Sprint(shown.Can) != "[deny]" {
				t.Errorf("%s, Dana can %v her own request", when, shown.Can)
			}
		}
		check("at first")
		m.failReload(p, strings.NewReplacer(entry, "people:\n", "support-app.token", "missing.token").Replace)
		check("after a failed reload without her entry")
	})
}

func TestApproverWithoutUsableAddressLearnsTheRemedy(t *testing.T) { // [Q17]
	m := newTeam(t)
	for _, c := range []struct{ token, entry, wantNote string }{
		{token: m.tokenOf("GINA", "gina@partner.example"), wantNote: "another domain, reserve an unused address"},
		{token: m.tokenOf("GINA", "gina@partner.example"), entry: "guest-gina@example.com"},
		{token: m.unverifiedTokenOf("GINA", "gina@example.com"), wantNote: "verify it .*, or add it to .* entry"},
		{token: m.unverifiedTokenOf("GINA", "gina@example.com"), entry: "gina@example.com"},
		{token: m.tokenOf("GINA", "gina@example.com")},
	} {
		entry := fmt.Sprintf("people:\n  gina: {other_names: [SUB-OF-GINA, %s], roles: [lead]}\n", c.entry)
		m.serve(m.config("people:\n", entry), func(p *process) {
			requestRefund(p, "t-1", "dana@example.com")
			note := reviewIn(get(p.handler, "/v1/approvals/t-1", c.token)).Note
			isApproved := approve(p, c.token, "t-1").Status == rules.RequestApproved
			if isApproved != (c.wantNote == "") || !regexp.MustCompile(c.wantNote).MatchString(note) {
				t.Errorf("with %q in the entry: approved is %v, and the note %q", c.entry, isApproved, note)
			}
		})
	}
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
		if !p.latestSurvey.Load().Rules[0].CanBeMet || p.warnings.list() != nil {
			t.Errorf("the members of a group can't meet the rule, or the server warns: %q", p.warnings.list())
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

func TestOversizedURLFileIsNotRead(t *testing.T) {
	var c config.Config
	c.Notify.URLFile = filepath.Join(t.TempDir(), "chat.url")
	for size, want := range map[int]int{100: 1, 32 << 20: 0} {
		must.Succeed(t, os.WriteFile(c.Notify.URLFile, bytes.Repeat([]byte("a"), size), 0o600))
		if got := len(hashStartupFiles(c)); got != want {
			t.Errorf("with %d bytes, %d files were hashed", size, got)
		}
	}
}
