package server

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

const (
	bobsToken   = "the-token-of-bob"
	laptopToken = "the-token-of-his-laptop"
	bobListed   = "people:\n  alice:\n    display_name: Alice\n  bob:\n    other_names: [okafor]\n"
	bobsTokens  = appCredential + `  token: {token_file: bob.token, principal: bob, rights: [approve]}
  laptop: {token_file: laptop.token, principal: okafor, rights: [approve]}
`
	twoApprovers = "approvals: [{kind: pay, people: 2}]\n"
)

func deployBob(t *testing.T) *deployment {
	d := deploy(t)
	d.write("app.token", appsToken)
	d.write("bob.token", bobsToken)
	d.write("laptop.token", laptopToken)
	return d
}

// failReload edits the configuration file and applies it like a SIGHUP, which must fail. An empty file is deleted.
func (d *deployment) failReload(p *process, edit func(text string) string) {
	d.Helper()
	path := filepath.Join(d.dir, "pawl.yaml")
	before, err := os.ReadFile(path)
	must.Succeed(d, err)
	text := edit(string(before))
	d.write("pawl.yaml", text)
	if text == "" {
		must.Succeed(d, os.Remove(path))
	}
	if d.hangUp(p) == nil {
		d.Fatal("the reload succeeded")
	}
	d.write("pawl.yaml", string(before))
}

func TestFailedReloadKeepsAliases(t *testing.T) { // [Q3]
	replace := func(pairs ...string) func(string) string { return strings.NewReplacer(pairs...).Replace }
	for name, edit := range map[string]func(string) string{
		"a syntax error":         replace("  bob:", "  bob ["),
		"a duplicate section":    replace(bobListed, bobListed+"people: {dave: {}}\n"),
		"a duplicate user":       replace(bobListed, bobListed+"  bob: {}\n"),
		"wrong indentation":      replace("  bob:\n", "    bob:\n  "),
		"a list as the section":  replace(bobListed, "people: [bob]\n"),
		"an invalid other value": replace(bobListed, "log_level: loud\n"),
		"a missing token file":   replace("[okafor]", "[other]", "carol.token", "missing.token"),
		"a missing file":         func(string) string { return "" },
	} {
		t.Run(name, func(t *testing.T) {
			d := deployBob(t)
			d.withServer(bobsTokens+twoApprovers+bobListed, func(p *process) {
				approveTwice := func(id string) string {
					post(p, appsToken, "/v1/approvals", requestJSON, id, "")
					approve(p, bobsToken, id)
					return approve(p, laptopToken, id).Status
				}
				d.failReload(p, edit)
				d.failReload(p, edit)
				before := p.current().auth.approvers
				p.rereadFiles(t.Context())
				if !p.current().auth.approvers.equal(before) {
					t.Error("the periodic reload changed the approvers")
				}
				if status := approveTwice("t-1"); status != "waiting" {
					t.Errorf("after the failed reload, the request is %q", status)
				}
				must.Succeed(d, p.reload(t.Context(), d.load(bobsTokens+twoApprovers)))
				if status := approveTwice("t-2"); status != "approved" {
					t.Errorf("after a successful reload without the alias, the request is %q", status)
				}
			})
		})
	}
}

func TestKeptAliasesGrantNothing(t *testing.T) { // [Q3] [Q11]
	const rules = "approvals: [{kind: pay, people: 2, role: lead}, {kind: mail, only_asker: true}]\n"
	const listed = bobListed + "    roles: [lead]\n"
	d := deployBob(t)
	d.withServer(bobsTokens+rules+listed, func(p *process) {
		post(p, appsToken, "/v1/approvals", requestJSON, "pay", "")
		post(p, appsToken, "/v1/approvals",
			strings.NewReplacer("pay", "mail", "alice", "bob").Replace(requestJSON), "mail", "")
		if r := approve(p, laptopToken, "pay"); len(r.Approved) != 1 {
			t.Fatalf("before the reload: %+v", r)
		}
		d.failReload(p, strings.NewReplacer(listed, "log_level: loud\n").Replace)
		for _, id := range []string{"pay", "mail"} {
			approve(p, laptopToken, id)
			r := reviewIn(get(p.handler, "/v1/approvals/"+id, carolsToken))
			if r.Status != "waiting" || len(r.Approved) != 0 {
				t.Errorf("%s is %q and approved by %q", id, r.Status, r.Approved)
			}
		}
	})
}

func TestUnlistedApprovers(t *testing.T) { // [Q3]
	const (
		login   = "identity_providers: {login: {audience: pawl, keys: keys.json, rights: {staff: [approve]}}}\n"
		office  = "  office: {token_file: bob.token, rights: [approve, on_behalf]}\n"
		oneLead = "approvals: [{kind: pay, role: lead}]\n"
		bobLead = bobListed + "    roles: [lead]\n"
		signIn  = `sign-in at "login"`
	)
	jwtApplication := strings.Replace(login, "staff:", "apps: [execute, on_behalf], staff:", 1)
	unlisted := regexp.MustCompile(`aren't listed in people .*(?:through|after a) ([^)]*)\)|$`)
	d := deployBob(t)
	d.identityProvider()
	for configuration, want := range map[string]string{
		appCredential + login + twoApprovers:                                    signIn,
		appCredential + login + twoApprovers + bobListed:                        signIn,
		appCredential + login + oneLead + bobLead + "roles: {lead: [g-17]}":     signIn,
		jwtApplication + twoApprovers:                                           signIn,
		appCredential + office + oneLead + bobLead:                              `the credential "office"`,
		bobsTokens + twoApprovers + "people: {bob: {}}":                         `the credential "laptop"`,
		bobsTokens + twoApprovers + bobListed:                                   "",
		appCredential + login + oneLead + bobLead:                               "",
		login + twoApprovers:                                                    "",
		appCredential + login + "approvals: [{kind: pay, only_asker: true}]":    "",
		appCredential + login + "approvals: [{kind: pay, self_approval: true}]": "",
	} {
		check := func(when string, err error, warnings []string) {
			findings := strings.Join(warnings, "\n")
			if want == signIn {
				findings = fmt.Sprint(err)
			}
			if got := unlisted.FindStringSubmatch(findings)[1]; got != want {
				t.Errorf("%s\n%s, the finding names %q, want %q", configuration, when, got, want)
			}
		}
		report, err := Check(t.Context(), d.load(configuration)) // it has the findings although the store is missing
		check("in a check", err, report.Warnings)
		d.withServer(appCredential, func(p *process) {
			err := p.reload(t.Context(), d.load(configuration))
			check("after a reload", err, p.warnings.list())
			if (err != nil) != (want == signIn) {
				t.Errorf("%s\nthe reload returns %v", configuration, err)
			}
		})
	}
}
