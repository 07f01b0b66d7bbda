package server

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestOpenRequestsAreCheckedAgainstNewConfiguration(t *testing.T) {
	d := deploy(t)
	d.write("app.token", appsToken)
	d.identityProvider()
	lead := func(name string) string { return d.token(name, "rights: [approve], scopes: [lead], principal: "+name) }
	bob, dana, alice := lead("bob"), lead("dana"), lead("alice")
	const (
		oneLead  = "approvals: [{kind: pay, role: lead}]\n"
		twoLeads = "approvals: [{kind: pay, people: 2, role: lead}]\n"
		own      = "approvals: [{kind: pay, only_asker: true}]\n"
		group    = "roles: {lead: [staff]}\npeople_domain: a.example\npeople: {alice: {}, " +
			"bob: {other_names: [bob@a.example]}}\n" +
			"identity_providers: {login: {audience: p, keys: keys.json, rights: {staff: [approve]}}}\n"
		stranded = "no one can approve .* pawl revoke --reason 'approvers changed' t-1"
		void     = `"bob" approved pending .* pawl void bob`
	)
	signsIn := d.token("office", "rights: [approve, on_behalf], signs_people_in: true")
	renamed := strings.ReplaceAll(bob+dana+twoLeads, "lead", "boss")
	for name, c := range map[string]struct{ rule, after, want string }{
		"no change":                  {rule: twoLeads, after: bob + dana + twoLeads},
		"renamed role":               {rule: twoLeads, after: renamed, want: stranded},
		"only the requester is left": {rule: twoLeads, after: bob + alice + twoLeads, want: stranded},
		"removed credential":         {rule: twoLeads, after: dana + twoLeads, want: void},
		"already approved":           {rule: oneLead, after: dana + oneLead, want: `"bob" approved an .* pawl revoke .*`},
		"a group has the role":       {rule: twoLeads, after: bob + twoLeads + group},
		"another server's kind":      {rule: twoLeads, after: dana + "approvals: [{kind: mail}]"},
		"the requester can sign in":  {rule: own, after: signsIn + own},
		"the requester has left":     {rule: own, after: bob + own, want: stranded},
	} {
		must.Succeed(d, withMemoryStore(func(store driver.Store) error {
			start := func(lines string, do func(*process)) {
				p := &process{startConfig: d.load(appCredential + lines)}
				must.Succeed(d, p.loadFirstSnapshot(t.Context()))
				must.Succeed(d, p.assemble(t.Context(), store, func() error { do(p); return nil }))
			}
			start(bob+dana+c.rule, func(p *process) {
				post(p, appsToken, "/v1/approvals", requestJSON, "t-1", "")
				approve(p, tokenOf("bob"), "t-1")
			})
			id := rules.GrantOperationID(store.Identity(), "", "t-1")
			before, err := store.Find(t.Context(), id)
			must.Succeed(d, err)
			start(c.after, func(p *process) {
				if got := requestWarnings(p); !regexp.MustCompile("^" + c.want + "$").MatchString(got) {
					t.Errorf("%s: got the warnings %q, want %q", name, got, c.want)
				}
			})
			after, err := store.Find(t.Context(), id)
			if !reflect.DeepEqual(before.Request, after.Request) {
				t.Errorf("%s: the start changed the request", name)
			}
			return err
		}))
	}

	d.withServer(appCredential+bob+oneLead, func(p *process) {
		for n := range maxRequestWarnings + 2 {
			post(p, appsToken, "/v1/approvals", requestJSON, fmt.Sprint("t-", n), "")
		}
		must.Succeed(d,
			p.reload(t.Context(), d.load(appCredential+d.token("eve", "rights: [approve], principal: eve")+oneLead)))
		all := strings.Join(p.warnings.list(), "\n")
		if strings.Count(all, "pawl revoke") != maxRequestWarnings || !strings.Contains(all, "2 more pending") {
			t.Errorf("after a reload, the warnings are:\n%s", all)
		}
	})
}

func requestWarnings(p *process) string {
	found := regexp.MustCompile(`.*pawl (revoke|void).*`).FindAllString(strings.Join(p.warnings.list(), "\n"), -1)
	return strings.Join(found, "\n")
}

func TestSuggestedVoidSparesOtherTenants(t *testing.T) {
	req := &driver.Request{}
	req.For.Tenant = "acme"
	got := lostAccessWarning(req, driver.RequestEntry{By: "bob"}, "")
	if !strings.HasSuffix(got, "pawl void --tenant=acme bob") {
		t.Errorf("the command isn't limited to the request's tenant: %s", got)
	}
}

func TestSuggestedCommandsAreSafeToPaste(t *testing.T) {
	for id, want := range map[string]string{
		"ticket-42":  "ticket-42",
		"ticket #42": "'ticket #42'",
		"--help":     "-- --help",
		"a'$(date)":  "'(decode a%27%24%28date%29)'",
	} {
		if got := lastArgument(id); got != want {
			t.Errorf("%q is written as %s, want %s", id, got, want)
		}
	}
}
