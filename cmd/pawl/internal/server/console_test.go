package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

const proxysSecret = "ffeeddccbbaa99887766554433221100ffeeddccbbaa99887766554433221100"

// withProxy returns the lines of a console behind a proxy.
func (d *deployment) withProxy(url, more string) string {
	d.write("proxy.secret", proxysSecret)
	return fmt.Sprintf("console: {url: %q, "+
		"proxy: {secret_file: proxy.secret, user_header: User, rights: {bob: [audit]}, %s}}\n", url, more)
}

func asBob(tenant string) http.Header {
	return http.Header{"Pawl-Proxy-Secret": {proxysSecret}, "User": {"bob"}, "Tenant": {tenant}}
}

func TestConsole_ProxyTenants(t *testing.T) {
	d := deploy(t)
	for limits, want := range map[string]string{
		"tenant_header: Tenant":                          "[acme] <nil>",
		"tenant_header: Tenant, tenants: [acme, globex]": "[acme] <nil>",
		"tenant_header: Tenant, tenants: [globex]":       "isn't one of the proxy's tenants",
		"tenants: [acme, globex]":                        "[acme globex] <nil>",
	} {
		p, err := loadConsoleAuth(d.load(d.withProxy("/console/", limits)), nil, func(...string) {})
		must.Succeed(d, err)
		c, err := p.authenticateByProxy(asBob("acme"))
		if got := fmt.Sprint(c.Limits.Tenants, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", limits, got, want)
		}
	}
}

func TestConsole_ProxyNamesAllGroups(t *testing.T) {
	d := deploy(t)
	p, err := loadConsoleAuth(d.load(d.withProxy("/console/", "tenant_header: Tenant, groups_header: Groups")),
		nil, func(...string) {})
	must.Succeed(d, err)
	h := asBob("acme")
	h.Set("Groups", "sales, bob,")
	c, err := p.authenticateByProxy(h)
	must.Succeed(d, err)
	if got, want := fmt.Sprint(c.Groups, c.Caller.Scopes, c.OwnTenant), "[sales bob] [bob] true"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestConsole_ProxyGroups(t *testing.T) {
	d := deploy(t)
	for _, c := range []struct {
		keys    string
		headers []string
		want    string
	}{
		{"", []string{"a|b,c"}, `["a|b" "c"] <nil>`},
		{"", []string{"a", "b"}, "Groups once"},
		{"groups_separator: '|'", []string{"cn=a,dc=x | b"}, `["cn=a,dc=x" "b"] <nil>`},
		{"groups_separator: ' '", []string{"a  b"}, `["a" "b"] <nil>`},
		{"repeated_groups: true", []string{"a,b", "c"}, `["a,b" "c"] <nil>`},
		{"repeated_groups: true", nil, `[] <nil>`},
		{"repeated_groups: true, groups_separator: ','", []string{"a,b", "c"}, `["a" "b" "c"] <nil>`},
	} {
		p, err := loadConsoleAuth(d.load(d.withProxy("/console/", "groups_header: Groups, "+c.keys)),
			nil, func(...string) {})
		must.Succeed(d, err)
		h := asBob("")
		h["Groups"] = c.headers
		who, err := p.authenticateByProxy(h)
		if got := fmt.Sprintf("%q %v", who.Groups, err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
		h.Add("User", "eve")
		_, err = p.authenticateByProxy(h)
		if err == nil {
			t.Errorf("%+v: two users are accepted", c)
		}
	}
}

func TestConsole_ReloadRemovesOnlyAffectedSignIn(t *testing.T) {
	const (
		providers = "identity_providers: {'https://login.example': " +
			"{audience: pawl, keys: 'https://login.example/keys'}}\n"
		openID = "openid: {issuer: 'https://login.example', client_id: c, " +
			"rights_claim: groups, cookie_secret_file: cookie.secret}, "
		proxy = "proxy: {secret_file: proxy.secret, user_header: User, rights: {bob: [audit]}}, "
		url   = "url: 'https://pawl.example/console/', "
		all   = providers + "console: {" + url + openID + proxy + "tokens: true}\n"
	)
	without := func(part string) string { return strings.Replace(all, part, "", 1) }
	for name, c := range map[string]struct {
		lines         string
		file, content string
		want          string
		fails         bool
	}{
		"no change":        {lines: all, want: "tokens openid proxy"},
		"tokens":           {lines: without("tokens: true"), want: "openid proxy"},
		"openid":           {lines: without(openID), want: "tokens proxy"},
		"the provider":     {lines: without(providers), want: "tokens proxy", fails: true},
		"proxy":            {lines: without(proxy), want: "tokens openid"},
		"the rights":       {lines: without(", rights: {bob: [audit]}"), want: "tokens openid", fails: true},
		"the last way":     {lines: "console: {" + url + "tokens: false}\n"},
		"url":              {lines: without(url), fails: true},
		"the console":      {},
		"an empty secret":  {lines: all, file: "proxy.secret", want: "tokens openid", fails: true},
		"a missing secret": {lines: strings.Replace(all, "proxy.secret", "gone", 1), want: "tokens openid", fails: true},
		"a short secret":   {lines: all, file: "cookie.secret", content: "0123456789abcdef", want: "tokens proxy", fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			d := deploy(t)
			d.write("proxy.secret", proxysSecret)
			d.write("cookie.secret", strings.Repeat("c", 32))
			d.withServer(all, func(p *process) {
				if c.file != "" {
					d.write(c.file, c.content)
				}
				next := *p.current().auth
				var err error
				next.console, err = loadConsoleAuth(d.load(c.lines), &next, func(...string) {})
				p.publish(snapshot{config: p.startConfig, auth: &next})
				if got := offeredSignIns(p.handler); got != c.want || (err != nil) != c.fails {
					t.Errorf("got %q and the error %v", got, err)
				}
			})
		})
	}
}

// offeredSignIns names the ways to sign in that a console offers.
func offeredSignIns(h http.Handler) string {
	var ways []string
	page := get(h, "/console/", "").Body.String()
	if strings.Contains(page, "Your personal token") {
		ways = append(ways, "tokens")
	}
	if strings.Contains(page, "Sign in with your organization") {
		ways = append(ways, "openid")
	}
	w := httptest.NewRecorder()
	r := httptest.NewRequest("GET", "/console/grants", nil)
	r.Header = asBob("")
	h.ServeHTTP(w, r)
	if w.Code == http.StatusOK {
		ways = append(ways, "proxy")
	}
	return strings.Join(ways, " ")
}

// A proxy serves /console/ at a path that is also the name of a page.
func TestConsole_WorksUnderAnyPathPrefix(t *testing.T) {
	d := deploy(t)
	for _, path := range []string{"", "/grants", "/grants/", "/console/"} {
		d.withServer(d.withProxy("https://pawl.example"+path, ""), func(p *process) {
			w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/console/grants", nil)
			r.Header = asBob("")
			if p.handler.ServeHTTP(w, r); !strings.Contains(w.Body.String(), "Unused grants") {
				t.Errorf("%q: got another page, with the status %d", path, w.Code)
			}
		})
	}
}

func TestConsole_ReportsOverprivilegedCredentials(t *testing.T) {
	d := deploy(t)
	d.createStore()
	const (
		tokens = "console: {url: /console/, tokens: true}\n"
		bob    = "  bob: {token_file: proxy.secret, principal: bob, tenant: acme, "
	)
	for _, c := range []struct {
		lines, text string
		want        bool
	}{
		{bob + "rights: [execute]}\n" + d.withProxy("/console/", ""), "is also the secret of the console's proxy", true},
		{tokens + "notify: {format: slack, url: 'https://127.0.0.1/', allow_addresses: [127.0.0.0/8]}", "<nil>", true}, // a path can't be a link
	} {
		f, err := Check(t.Context(), d.load(c.lines))
		if got := fmt.Sprint(f.Warnings, err); strings.Contains(got, c.text) != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestCheckWarnsIfTheConsoleURLLacksItsPath(t *testing.T) {
	d := deploy(t)
	d.createStore()
	for address, want := range map[string]bool{
		"https://pawl.example":               true,
		"https://console/":                   true,
		"https://pawl.example/approvals/":    true,
		"https://pawl.example/console":       false,
		"https://pawl.example/pawl/console/": false,
		"/console/":                          false,
	} {
		report, err := Check(t.Context(), d.load("console: {tokens: true, url: '"+address+"'}"))
		must.Succeed(t, err)
		if strings.Contains(strings.Join(report.Warnings, "\n"), "console.url") != want {
			t.Errorf("%s: got the warnings %q", address, report.Warnings)
		}
	}
}
