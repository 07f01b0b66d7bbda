package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/console"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/service"
)

// fixture is a server whose only background work is its health probe, and the command, on one database.
type fixture struct {
	database
	t            *testing.T
	gate         *pawl.Gate
	desk         *approvals.Desk
	api, console http.Handler
	program, dir string

	names  int               // how many names were generated
	values map[string]string // placeholder values for the current call
}

type creditIntent struct {
	Account string `json:"account"`
}

func (creditIntent) Kind() string { return "credit.create" }

type billing struct{}

func (billing) Perform(context.Context, pawl.Call[creditIntent]) (pawl.Outcome, error) {
	return pawl.Succeeded("cr_1"), nil
}

func (billing) Find(context.Context, pawl.Call[creditIntent]) (creditIntent, pawl.Outcome, error) {
	return creditIntent{}, pawl.Outcome{}, errors.New("the provider is down")
}

func credentialOf(name string) service.Credential {
	c := service.Credential{Name: name, Caller: pawl.Caller{Principal: name}, Rights: []service.Right{service.Execute}}
	switch name {
	case "bob":
		c.Rights = []service.Right{service.Approve, service.Operate, service.Issue, service.Revoke, service.Evidence}
	case "worker":
		c.Rights = []service.Right{service.Execute, service.OnBehalf, service.Evidence}
	case "globex": // an approver and auditor of a tenant without rows
		c.Caller.Tenant, c.Limits.Tenants = name, []string{name}
		c.Rights = []service.Right{service.Approve, service.Audit}
	}
	return c
}

const configuration = `store: %q
credentials: {app: {token_hashes: [%q], principal: app, rights: [execute, approve]}}
strict_kinds: false
approvals: [{kind: credit.create, max_waiting: 1000}, {kind: small.refund, free: true}, {kind: mcp.read, free: true}]
`

func newFixture(t *testing.T, db database, program string) *fixture {
	t.Cleanup(func() { _ = db.store.Close() })
	gate, err := pawl.New(t.Context(), db.store, &pawl.Config{Passive: true, Logger: discardLogger()},
		pawl.Handle(billing{}))
	must.Succeed(t, err)
	t.Cleanup(func() { _ = gate.Close() })
	desk, err := approvals.New(t.Context(), gate,
		approvals.Rule{Kind: "credit.create", MaxWaiting: 1000},
		approvals.Rule{Kind: "small.refund", Free: true},
		approvals.Rule{Kind: "mcp.read", Free: true})
	must.Succeed(t, err)
	authenticate := func(_ context.Context, token string) (service.Credential, error) {
		return credentialOf(strings.TrimRight(token, "0")), nil
	}
	server, err := service.New(t.Context(), gate, authenticate,
		&service.Options{Approvals: desk, Logger: discardLogger()})
	must.Succeed(t, err)
	t.Cleanup(server.Stop)
	pages, err := console.New(server, console.Options{
		URL: "/",
		User: func(r *http.Request) (service.Credential, error) {
			return authenticate(r.Context(), strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
		},
	})
	must.Succeed(t, err)
	w := &fixture{database: db, t: t, gate: gate, api: server, console: pages, program: program, dir: t.TempDir()}
	w.desk = desk
	config := fmt.Sprintf(configuration, db.url, strings.Repeat("a", 64))
	must.Succeed(t, os.WriteFile(filepath.Join(w.dir, "pawl.yaml"), []byte(config), 0o600))
	return w
}

// send sends a call as the tables spell it, and returns the response's body.
func (w *fixture) send(to http.Handler, call string) string {
	w.t.Helper()
	parts := append(strings.SplitN(call, " ", 4), "")
	r := httptest.NewRequestWithContext(w.t.Context(), parts[1], parts[2], strings.NewReader(parts[3]))
	r.Header.Set("Authorization", "Bearer "+parts[0]+strings.Repeat("0", 32))
	r.Header.Set("Pawl-Attempt", strings.Repeat("a", 32))
	if to == w.console {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	response := httptest.NewRecorder()
	to.ServeHTTP(response, r)
	if response.Code >= 400 {
		w.t.Errorf("%s: status %d: %.2000s", call, response.Code, response.Body)
	}
	return response.Body.String()
}

var hiddenField = regexp.MustCompile(`<input type="hidden" name="(\w+)" value="([^"]*)"`)

// withHiddenFields opens the page of a form, and adds its hidden fields to the call that submits it.
func (w *fixture) withHiddenFields(call string) string {
	parts := strings.Fields(call)
	if parts[1] != http.MethodPost {
		return call
	}
	for _, field := range hiddenField.FindAllStringSubmatch(w.send(w.console, parts[0]+" GET "+parts[2]), -1) {
		call += "&" + field[1] + "=" + url.QueryEscape(html.UnescapeString(field[2]))
	}
	return call
}

func (w *fixture) run(command string) {
	w.t.Helper()
	c := exec.CommandContext(w.t.Context(), w.program, strings.Fields(command)...)
	c.Dir, c.Env = w.dir, []string{"PAWL_CONFIG=pawl.yaml", "PATH=" + os.Getenv("PATH"), "HOME=" + w.dir}
	if out, err := c.CombinedOutput(); err != nil {
		w.t.Errorf("pawl %s: %v\n%.300s", command, err, out)
	}
}

var placeholder = regexp.MustCompile(`\{([a-z]+)(_[a-z]+)?\}`)

// expand replaces the placeholders of a call, and creates the rows that they stand for.
func (w *fixture) expand(call string) string {
	w.values = map[string]string{}
	return placeholder.ReplaceAllStringFunc(call, func(text string) string {
		key := strings.Trim(text, "{}")
		if w.values[key] == "" {
			w.seedRow(placeholder.FindStringSubmatch(text)[1])
		}
		return w.values[key]
	})
}

// seedRow creates a row in some state. It sets the values of the placeholders for its name, its ID, and so on.
func (w *fixture) seedRow(state string) {
	w.names++
	name := fmt.Sprint("new-", w.names)
	w.values[state] = name
	w.values[state+"_id"] = rules.GrantOperationID(w.store.Identity(), "", name).String()
	switch state {
	case "yesterday":
		day := time.Now().UTC().Add(-24 * time.Hour)
		w.values[state], w.values[state+"_date"] = day.Format(time.RFC3339), day.Format(time.DateOnly)
	case "done":
		w.values["done_id"] = rules.GrantOperationID(w.store.Identity(), "", originalName).String()
	case "pending":
		w.values["pending_seen"] = w.ask(name)
	case "approved":
		w.approve(name)
	case "tool":
		w.send(w.api,
			fmt.Sprintf(`alice POST /v1/approvals {"id": %q, "intent": {"kind": "mcp.read", "details": {}}}`, name))
		w.send(w.api, fmt.Sprintf(`alice POST /v1/tasks {"under": {"grant": %q}}`, name))
	case "list":
		list := "kind,status,key,principal,details\nshell.run,succeeded," + name + ",alice,{}\n"
		must.Succeed(w.t, os.WriteFile(filepath.Join(w.dir, name), []byte(list), 0o600))
	case "erasable":
		w.approveAndRun(name)
	case "admitted", "started", "unknown":
		var t api.Task
		w.decode(&t, fmt.Sprintf(`alice POST /v1/tasks {"under": {"key": %q}, %s, "start": %v}`,
			name, mail, state != "admitted"))
		w.values[state+"_id"], w.values[state+"_token"] = t.Operation.ID, t.Task.Token
		if state == "unknown" {
			const report = `alice POST /v1/tasks/%s/report ` +
				`{"token": %q, "outcome": {"status": "unknown", "reason": "timeout"}}`
			w.send(w.api, fmt.Sprintf(report, t.Operation.ID, t.Task.Token))
		}
	}
}

func (w *fixture) decode(to any, call string) {
	w.t.Helper()
	must.Succeed(w.t, json.Unmarshal([]byte(w.send(w.api, call)), to))
}

// ask creates a pending request, and returns what bob's decision must quote.
func (w *fixture) ask(name string) (seen string) {
	w.send(w.api, fmt.Sprintf(`alice POST /v1/approvals {"id": %q, %s}`,
		name, strings.Replace(credit, "{new}", name, 1)))
	var r approvals.Review
	w.decode(&r, "bob GET /v1/approvals/"+name)
	return r.Seen
}

func (w *fixture) approve(name string) {
	w.send(w.api, fmt.Sprintf(`bob POST /v1/answers {"seen": %q, "approve": true}`, w.ask(name)))
}

func (w *fixture) approveAndRun(name string) {
	w.approve(name)
	w.send(w.api, fmt.Sprintf(`alice POST /v1/operations {"under": {"grant": %q}}`, name))
}
