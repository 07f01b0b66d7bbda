package providerfile

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

const providersDir = "../../../../deploy/providers/"

// The test compares the calls, the status, and the number of actions in each scenario.
func TestDryRunReportsEachScenario(t *testing.T) {
	const (
		start   = "call succeeded 1; call failed 0; "
		lookups = "; call lookup succeeded 1; call lookup lookup succeeded 1; call lookup conflict 1"
		later   = "; call call succeeded 1; call call failed 0"
		pending = "; call lookup lookup succeeded 1"
		byID    = "; call by by succeeded 1"
	)
	const unresolved = "call webhook needs_reconciliation 1"
	onlyWebhook := writeEdited(t, "lookup:", "#lookup:", "succeeded: [201]", "pending: [202]", "{result: id,",
		"{id: id,")
	errorInBody := writeEdited(t, "lookup:", "#lookup:", "refused: [422]", "refused: [422]\n  refused_codes: [closed]",
		"example:", "code_at: [error]\ntry_later: {codes: [busy], for: 1h, pause: 10m}\nexample:", "[paid]", "[true]")
	plainCheck := writeEdited(t, "example:", "check: {path: /balance}\nexample:")
	step := regexp.MustCompile(`^(?:status +|actions +)?(\w+).*`)
	for path, want := range map[string]string{
		providersDir + "stripe-refund.yaml":          start + "call lookup call succeeded 1" + lookups + later + pending,
		providersDir + "stripe-refund-currency.yaml": start + "call lookup call succeeded 1" + lookups + later + pending + "; check failed 0",
		providersDir + "resend-email.yaml":           start + "call call succeeded 1; call call succeeded 1" + later,
		// This file compares no details.
		providersDir + "github-issue.yaml": start + "call lookup lookup needs_reconciliation 0" +
			strings.TrimSuffix(lookups, "; call lookup conflict 1") + "; call failed 0" + later,
		onlyWebhook:                           unresolved + "; call failed 0; call needs_reconciliation 0; " + unresolved + "; " + unresolved,
		errorInBody:                           start + "call needs_reconciliation 0; call needs_reconciliation 1; call failed 0" + later,
		plainCheck:                            start + "call lookup lookup needs_reconciliation 0" + lookups,
		payPalFile:                            start + "call call succeeded 1; call call succeeded 1" + later + byID,
		twilioFile:                            start + "call lookup lookup needs_reconciliation 0" + lookups + later + byID,
		writeEdited(t):                        start + "call lookup lookup needs_reconciliation 0" + lookups,
		writeEdited(t, "lookup:", "#lookup:"): start + "call needs_reconciliation 0; call needs_reconciliation 1",
	} {
		p := loadWithServer(t, path, func(http.ResponseWriter, *http.Request) {
			t.Error("the trial called the file's host")
		})
		var got []string
		warn := func(warnings ...string) { t.Errorf("%s gets the warning %q", path, warnings) }
		for _, s := range must.Value(p.DryRun(t.Context(), warn))[len(p.describeRequests()):] {
			for i, line := range s.Lines {
				s.Lines[i] = step.ReplaceAllString(line, "$1")
			}
			got = append(got, strings.Join(s.Lines, " "))
		}
		if got := strings.Join(got, "; "); got != want {
			t.Errorf("%s:\n got %s\nwant %s", path, got, want)
		}
	}
}

func TestDryRunReportsUnlistedDeclineStatus(t *testing.T) {
	p := must.Value(Load(writeEdited(t, "refused: [422]", ""), discardWarnings))
	refusal := must.Value(p.DryRun(t.Context(), discardWarnings))[len(p.describeRequests())+1]
	if !strings.Contains(refusal.Lines[0], "doesn't list this status, so the outcome is unknown") {
		t.Errorf("the section is %+v", refusal)
	}
}

func TestDryRunWarnsIfASuccessNeedsAnOperator(t *testing.T) {
	p := must.Value(Load(writeEdited(t, "{result: id,", "{result: id.,", "lookup:", "#lookup:"), discardWarnings))
	var warnings []string
	_, err := p.DryRun(t.Context(), func(more ...string) { warnings = append(warnings, more...) })
	if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], `"Success" ends as needs_reconciliation`) {
		t.Errorf("the warnings are %q, and the error is %v", warnings, err)
	}
}

// These requests and responses follow the providers' documentation. Unlike those of a dry run, they aren't derived from
// the provider files.
func TestBundledFilesMatchProviderDocs(t *testing.T) {
	const (
		refund = `{"id":"R","object":"refund","amount":2500,"payment_intent":"pi_123","status":"succeeded",` +
			`"metadata":{"operation":"` + id + `"}}`
		text  = `"body":"It stops after 100 rows.\n\nOperation ` + id + `","title":"The export fails"`
		issue = `{"number":7,"html_url":"R",` + text + `}`
		email = `{"from":"Support <support@example.com>","subject":"Your refund",` +
			`"text":"We have refunded your order.","to":["alice@example.com"]}`
	)
	for name, routes := range map[string]map[string]http.HandlerFunc{
		"stripe-refund": {
			"POST /v1/refunds " + id + " amount=2500&metadata%5Boperation%5D=" + id +
				"&payment_intent=pi_123": respond(200, refund),

			"GET /v1/refunds?limit=100&payment_intent=pi_123": respond(200,
				`{"object":"list","data":[{"id":"re_0","metadata":{}},`+refund+`]}`),
		},
		"resend-email": {"POST /emails " + id + " " + email: respond(200, `{"id":"R"}`)},
		"github-issue": {
			"POST /repos/OWNER/REPOSITORY/issues  {" + text + "}": respond(201, issue),

			"GET /repos/OWNER/REPOSITORY/issues?" +
				"creator=LOGIN&direction=desc&per_page=100&sort=created&state=all": respond(200,
				`[{"body":null},`+issue+`]`),
		},
	} {
		p := loadWithServer(t, providersDir+name+".yaml", func(w http.ResponseWriter, r *http.Request) {
			got := strings.TrimSpace(r.Method + " " + r.RequestURI + " " + r.Header.Get("Idempotency-Key") + " " +
				string(must.Value(io.ReadAll(r.Body))))
			if routes[got] == nil || r.Header.Get("Authorization") != "Bearer SECRET" {
				t.Errorf("%s sent %s", name, got)
				return
			}
			routes[got](w, r)
		})
		p.loadSecret = fakeSecret
		c := core.Call{Operation: driver.Operation{Intent: p.exampleIntent()}}
		if out, err := p.perform(t.Context(), c); string(out.Result) != "R" {
			t.Errorf("%s: the call is %+v, %v", name, out, err)
		}
		if len(routes) == 1 {
			continue
		}
		if theirs, out, err := p.find(t.Context(), c); string(out.Result) != "R" ||
			!rules.IntentsMatch(c.Operation.Intent, theirs, out.Type) {
			t.Errorf("%s: the lookup is %v, %+v, %v", name, theirs, out, err)
		}
	}
}

func TestDryRunBlamesAFinalDot(t *testing.T) {
	original := string(must.Value(os.ReadFile(providersDir + "stripe-refund.yaml")))
	path := filepath.Join(t.TempDir(), "provider.yaml")
	edited := strings.Replace(original, "\n  status: status", "\n  status: status.", 1)
	must.Succeed(t, os.WriteFile(path, []byte(edited), 0o600))
	_, err := must.Value(Load(path, discardWarnings)).DryRun(t.Context(), discardWarnings)
	if !strings.Contains(fmt.Sprint(err), "record.status ends with a dot") {
		t.Errorf("the dry run returns %v", err)
	}
}
