package config

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/pawl-go/pawl/internal/testkit/secrettest"
)

// diagnostics returns the error or the warnings.
func diagnostics(c Config, err error) string {
	if err != nil {
		return err.Error()
	}
	return strings.Join(c.Warnings(), "\n")
}

// The test changes one random line of the full example, and saves it in a random encoding. Either the configuration
// stays the same, or a message names the line and the cause.
func TestEditorArtifactsAreToleratedOrExplained(t *testing.T) {
	example, err := os.ReadFile("../../../../deploy/pawl.yaml")
	if err != nil {
		t.Fatal(err)
	}
	text := regexp.MustCompile(`(?m)^#(\S| {2})`).ReplaceAllString(string(example), "$1")
	path := write(t, text)
	want, err := Load(path, nil)
	if diagnostics(want, err) != "" {
		t.Fatal(diagnostics(want, err))
	}
	r := rand.New(rand.NewPCG(1, 2))
	for _, change := range []struct{ from, to, cause string }{
		{`$`, "  ", ""},
		{`$`, " # “grün”\u00a0a:b", ""},
		{`: (\d+)$`, ": 0$1", ""},
		{`^ +`, "\t", "a tab"},
		{`^ `, "\u00a0", "a no-break space"},
		{`: `, ":\u00a0", "a no-break space"},
		{`(\S)$`, "$1\u00a0", "a no-break space"},
		{`: (\S+)$`, ": “$1”", "a curly quote"},
		{`: (\d+|true|false)( |$)`, `: "$1" `, "without quotes"},
		{`: (\d+)[smh]$`, ": $1", "the unit"},
		{`^([^:]+): `, "$1:", "a space after (the|each key's) colon|a colon, a space"},
		{`_file: .*`, `_file: "C:\pawl\token"`, "a backslash"},
		{`$`, " # gr\xfcn", "Latin-1"},
	} {
		from, lines := regexp.MustCompile(change.from), strings.Split(text, "\n")
		matchingLines := slices.DeleteFunc(r.Perm(len(lines)), func(i int) bool { return !from.MatchString(lines[i]) })
		if len(matchingLines) == 0 {
			t.Errorf("the example has no line with %s", from)
		}
		for _, i := range matchingLines[:min(len(matchingLines), 60)] {
			changed := slices.Clone(lines)
			changed[i] = from.ReplaceAllString(lines[i], change.to)
			saved := []byte(strings.Join(changed, "\n"))
			if utf8.Valid(saved) {
				saved = secrettest.Save(r, string(saved))
			}
			if err := os.WriteFile(path, saved, 0o600); err != nil {
				t.Fatal(err)
			}
			got, err := Load(path, nil)
			// The parser can notice a syntax error in the next line with content, which its advice says.
			next := i + 1
			for next < len(lines) && strings.TrimSpace(yamlComment.ReplaceAllString(lines[next], "")) == "" {
				next++
			}
			cause := fmt.Sprintf(`line %d\b.*(\n.*)?(%s)|line %d:.*\n.*the setting before it.*(%[2]s)`,
				i+1, change.cause, next+1)
			named := change.cause != "" && regexp.MustCompile(cause).MatchString(diagnostics(got, err))
			if !named && (err != nil || got.String() != want.String()) {
				t.Errorf("line %d is %q; want the same configuration or %q, got: %s",
					i+1, changed[i], change.cause, diagnostics(got, err))
			}
		}
	}
}

func TestAmbiguousNumbersCauseWarnings(t *testing.T) {
	for _, c := range []struct {
		text    string
		rate    uint
		warning string
	}{
		{"0250", 250, "reads as 250"},
		{"089", 89, "reads as 89"},
		{"1.000", 1, "reads as 1;"},
	} {
		got, err := Load(write(t, validConfig+"    principal: 0250\n    requests_per_second: "+c.text), nil)
		if s := got.Credentials["support"]; err != nil || s.RequestsPerSecond != c.rate || s.Principal != "0250" ||
			!strings.Contains(diagnostics(got, err), c.warning) {
			t.Errorf("%s gives %+v: %s", c.text, s, diagnostics(got, err))
		}
	}
}

func TestUnknownVariables(t *testing.T) {
	warnings := UnknownVariables([]string{
		"PAWL_LISTN=hunter2", "PAWL_SREVER=a", "\ufeffPAWL_STORE=a", "PAWL_STORE_PASSWORD=hunter2", "PAWL_CREDENTIALS=a", "PAWL_DB=a",
		"PATH=a", "PAWL_LISTEN=a", "PAWL_TOKEN=a", "PAWL_DETAIL_amount=1", "PAWL_KIND=a",
		"PAWL_PORT=a", "PAWL_PORT_7295_TCP_ADDR=a", "PAWL_SERVICE_HOST=a", "PAWL_SERVICE_PORT_HTTP=1", "PAWL_DB_SERVICE_HOST=a", "PAWL_DB_PORT=a",
	})
	all := fmt.Sprint(warnings)
	if len(warnings) != 6 || !strings.Contains(all, "PAWL_LISTN") || strings.Contains(all, "hunter2") {
		t.Errorf("the warnings are %s", all)
	}
}

func TestLimitWithAnUnlikelyCurrencyGetsAWarning(t *testing.T) {
	for limit, want := range map[string]bool{
		"1 200.50 USD": true, "1 200": true, "20.00 USD per day": true, "20.00 USD": false, "20": false,
		"20.00 USD/day": true, "20 €": false,
	} {
		c, err := Load(write(t, validConfig+"kinds: {pay: {}}\napprovals: [{kind: pay, up_to: '"+limit+"'}]"), nil)
		if err != nil || strings.Contains(strings.Join(c.Warnings(), "\n"), "matches nothing") != want {
			t.Errorf("%s: the warnings are %q; error: %v", limit, c.Warnings(), err)
		}
	}
}

func TestErrorNamesAMergeKey(t *testing.T) {
	_, err := LoadProvider(write(t, "request: {json: {<<: {a: b}}}"), func(...string) {})
	if err == nil || !strings.Contains(err.Error(), "merge keys") {
		t.Errorf("in a request's body: got %v", err)
	}
	for _, lines := range []string{"kinds: {a: &a {call_timeout: 5s}, b: {<<: *a}}", "kinds: {<<: {a: {}}}"} {
		_, err := Load(write(t, validConfig+lines), nil)
		if err == nil || !strings.Contains(err.Error(), "merge keys") {
			t.Errorf("%s: got %v", lines, err)
		}
	}
}

func TestEmptyValueIsAnError(t *testing.T) {
	const base = "store: sqlite:pawl.db\ncredentials: {app: {token_file: token, principal: ann, rights: [execute]}}\n"
	for text, key := range map[string]string{
		`approvals: [{kind: a.b, free: true, up_to: ""}]`:                     "up_to",
		`approvals: [{kind: a.b, role: ''}]`:                                  "role",
		`approvals: [{kind: a.b, up_to: 5 USD, amount: ""}]`:                  "amount",
		`people_domain: ""`:                                                   "people_domain",
		`tls_client_ca: ""`:                                                   "tls_client_ca",
		`kinds: {a.b: {provider_file: ""}}`:                                   "provider_file",
		`people: {ann: {tenant: ""}}`:                                         "tenant",
		`identity_providers: {i: {audience: a, keys: k, tenant: ""}}`:         "tenant",
		`identity_providers: {i: {audience: a, keys: k, generation: ""}}`:     "generation",
		`console: {url: /console/, proxy: {tenant_header: ""}}`:               "tenant_header",
		`webhooks: {bank: {secret_file: s, kind: a.b, for: {principal: ""}}}`: "for.principal",
		`people: {ann: {display_name: ""}}`:                                   "display_name",
		`monitoring_listen: ""`:                                               "monitoring_listen",
		`notify: {url: "", link: "", proxy: ""}`:                              "link",
		`identity_providers: {i: {audience: a, keys: k, issuers: [""]}}`:      "",
	} {
		_, err := Load(write(t, base+text), nil)
		if strings.Contains(fmt.Sprint(err), key+" is empty") != (key != "") {
			t.Errorf("%s: got %v, want an error about %q", text, err, key)
		}
	}
}
