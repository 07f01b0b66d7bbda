package service_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/service"
)

// A cancelFixture is a server whose kind "held" is paused, and whose kind "guarded" requires approval.
type cancelFixture struct {
	*testing.T
	store  *hookedStore
	gate   *pawl.Gate
	desk   *approvals.Desk
	tokens service.Tokens
	api    *service.API
}

type hookedStore struct {
	*memstore.Store
	beforeRevoke func()
}

func (s *hookedStore) Revoke(ctx context.Context, r driver.Revocation) (bool, error) {
	if s.beforeRevoke != nil {
		s.beforeRevoke()
	}
	return s.Store.Revoke(ctx, r)
}

func newCancelFixture(t *testing.T) cancelFixture {
	f := cancelFixture{T: t, store: &hookedStore{Store: must.Value(memstore.New(nil))}, tokens: service.Tokens{}}
	f.gate = must.Value(pawl.New(t.Context(), f.store, &pawl.Config{Passive: true}))
	t.Cleanup(func() { _ = f.gate.Close() })
	f.desk = must.Value(approvals.New(t.Context(), f.gate,
		approvals.Rule{Kind: "guarded"}, approvals.Rule{Kind: "approved", Free: true}))
	f.api = must.Value(service.New(t.Context(), f.gate, f.tokens.Authenticate, &service.Options{Approvals: f.desk}))
	t.Cleanup(f.api.Stop)
	for _, kind := range []string{"held", "approved"} {
		must.Succeed(t, admin.Pause(t.Context(), f.store, kind, "incident 42"))
	}
	f.addOperator("nina", pawl.Limits{}, service.Operate, service.Revoke)
	return f
}

func (f cancelFixture) addOperator(name string, limits pawl.Limits, rights ...service.Right) {
	f.tokens[service.HashToken(name)] = service.Credential{
		Caller: pawl.Caller{Principal: name}, Rights: rights, Limits: limits,
	}
}

func emptyIntent(kind string) pawl.Intent { return must.Value(pawl.NewIntent(kind, []byte("{}"))) }

func aliceAt(tenant string) pawl.Caller { return pawl.Caller{Principal: "alice", Tenant: tenant} }

// run submits an action whose call would succeed.
func (f cancelFixture) run(under pawl.SingleUse, tenant, kind string) pawl.Operation {
	request := pawl.Request{Under: under, Caller: aliceAt(tenant), Intent: emptyIntent(kind)}
	op, _ := pawl.ExecuteFunc(f.Context(), f.gate, request,
		func(context.Context, pawl.Call[pawl.Intent]) (pawl.Outcome, error) { return pawl.Succeeded(""), nil })
	return op
}

// ask returns the operation ID of a new approval request.
func (f cancelFixture) ask(id, tenant, kind string) string {
	request := approvals.Request{ID: id, For: aliceAt(tenant), Intent: emptyIntent(kind)}
	_, _ = f.desk.Ask(f.Context(), request)
	return f.review(id, tenant).OperationID
}

func (f cancelFixture) review(id, tenant string) approvals.Review {
	return must.Value(f.desk.Get(f.Context(), aliceAt(tenant), id))
}

// cancel checks a response's status and a part of its body, and returns the body.
func (f cancelFixture) cancel(token, id, fields string, wantStatus int, wantText string) string {
	f.Helper()
	body := strings.NewReader(`{"reason": "wrong amount"` + fields + `}`)
	r, w := httptest.NewRequest(http.MethodPost, "/v1/operations/"+id+"/cancellation", body), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("X-Request-Id", "the-same-in-each-response")
	f.api.ServeHTTP(w, r)
	if w.Code != wantStatus || !strings.Contains(w.Body.String(), wantText) {
		f.Errorf("%s gets %d %s, want %d with %q", token, w.Code, w.Body, wantStatus, wantText)
	}
	return w.Body.String()
}

const changed, unchanged = `"changed":true`, `"changed":false`

func TestCancellationStopsRequestsAndUnsentActions(t *testing.T) { // [X1, X3]
	f := newCancelFixture(t)
	held, request := f.run(pawl.Key("17"), "acme", "held").ID, f.ask("17", "acme", "guarded")
	f.ask("17", "zeta", "guarded")
	for _, id := range []string{held, request} {
		f.cancel("nina", id, `, "dry_run": true`, 200, changed)
		f.cancel("nina", id, "", 200, changed)
		f.cancel("nina", id, "", 200, unchanged)
	}
	if op := f.run(pawl.Key("17"), "acme", "held"); op.Status != pawl.StatusFailed || !op.CanceledUnsent {
		t.Errorf("a retry of the canceled action gets %+v", op)
	}
	if got := f.review("17", "acme").Status + " " + f.review("17", "zeta").Status; got != "withdrawn waiting" {
		t.Errorf("the two tenants' requests are %s", got)
	}

	f.cancel("nina", f.run(pawl.Key("18"), "acme", "other").ID, "", 409, "succeeded")
	approval := pawl.Approval{ID: "19", By: "bob", For: aliceAt(""), Intent: emptyIntent("other"), Lifetime: time.Hour}
	must.Value(f.gate.Issue(t.Context(), approval))
	f.cancel("nina", rules.GrantOperationID(f.store.Identity(), "", "19").String(), "", 409, "pawl revoke")
	if op := f.run(pawl.Grant{ID: "19"}, "", "other"); op.Status != pawl.StatusSucceeded {
		t.Errorf("the directly issued grant is %s", op.Status)
	}
}

func TestCancellationThatLosesToAnAdmissionCancelsTheOperation(t *testing.T) { // [X3]
	f := newCancelFixture(t)
	id := f.ask("17", "acme", "approved")
	f.store.beforeRevoke = func() { f.run(pawl.Grant{ID: "17", Tenant: "acme"}, "acme", "approved") }
	f.cancel("nina", id, "", 200, changed)
	if r := f.review("17", "acme"); !r.CanceledUnsent {
		t.Errorf("the request is %s", r.Status)
	}
}

func TestCancellationNeedsOperateAndForARequestRevoke(t *testing.T) { // [X3]
	f := newCancelFixture(t)
	held, request := f.run(pawl.Key("17"), "acme", "held").ID, f.ask("17", "acme", "guarded")
	allBut := func(missing service.Right) []service.Right {
		return slices.DeleteFunc(append(service.AllRights(), service.Approve),
			func(r service.Right) bool { return r == missing })
	}
	f.addOperator("no operate", pawl.Limits{}, allBut(service.Operate)...)
	f.addOperator("no revoke", pawl.Limits{}, allBut(service.Revoke)...)
	for _, fields := range []string{`, "dry_run": true`, ""} {
		f.cancel("no operate", held, fields, 403, "operate")
		f.cancel("no operate", request, fields, 403, "operate")
		f.cancel("no revoke", request, fields, 403, "revoke")
	}
	f.cancel("nina", held, `, "caller": {"principal": "bob"}`, 403, "on_behalf")
	f.cancel("no revoke", held, "", 200, changed)
	f.cancel("nina", request, "", 200, changed)
}

func TestCancellationRevealsNothingBeyondACredentialsLimits(t *testing.T) { // [S1, X3]
	f := newCancelFixture(t)
	approval := pawl.Approval{ID: "g", By: "bob", For: aliceAt(""), Intent: emptyIntent("other"), Lifetime: time.Hour}
	must.Value(f.gate.Issue(t.Context(), approval))
	stoppable := []string{f.run(pawl.Key("17"), "acme", "held").ID, f.ask("17", "acme", "guarded")}
	ids := append(slices.Clone(stoppable),
		f.run(pawl.Key("18"), "acme", "other").ID, rules.GrantOperationID(f.store.Identity(), "", "g").String())
	for name, limits := range map[string]pawl.Limits{
		"tenants": {Tenants: []string{"zeta"}},
		"kinds":   {Kinds: []string{"mail"}},
		"issuers": {Issuers: []string{"https://issuer.example"}},
	} {
		for i, rights := range [][]service.Right{{service.Operate}, {service.Operate, service.Revoke}} {
			token := fmt.Sprint(name, i)
			f.addOperator(token, limits, rights...)
			absent := f.cancel(token, "7c9e6679-7425-40de-944b-e07fc1f90ae7", "", 404, "not found")
			for _, id := range ids {
				f.cancel(token, id, `, "dry_run": true`, 404, absent)
				f.cancel(token, id, "", 404, absent)
			}
		}
	}
	f.addOperator("ada", pawl.Limits{Tenants: []string{"acme"}}, service.Operate, service.Revoke)
	for _, id := range stoppable {
		f.cancel("ada", id, "", 200, changed)
	}
}

func TestCancellationsHaveOnlyTheGeneralRateLimit(t *testing.T) {
	f := newCancelFixture(t)
	for i := range 100 {
		f.cancel("nina", f.ask(fmt.Sprint(i), fmt.Sprint("tenant-", i), "guarded"), "", 200, changed)
	}
}

func TestCancellationRouteFollowsTheDocument(t *testing.T) {
	s := newServer(t)
	s.want(200, rootToken, "POST /v1/pauses", `{"kind": "credit.create", "reason": "incident 42"}`)
	request := bodyFor("key", "held", intent("ok"))
	route := "POST /v1/operations/" + s.want(202, rootToken, "POST /v1/operations", request).str("id") + "/cancellation"
	s.want(400, rootToken, route, `{"reason": "", `+asAlice+`}`)
	s.want(200, rootToken, route, `{"reason": "wrong amount", `+asAlice+`}`)
	r := s.want(424, rootToken, "POST /v1/operations", request)
	if !strings.Contains(r.text, `"canceled_unsent":true`) {
		t.Errorf("the retry gets %s", r.text)
	}
}
