package service_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/service"
)

func TestOnlyAnUnlimitedOperatorPausesOrResumes(t *testing.T) { // [H1]
	nina, operate := pawl.Caller{Principal: "nina"}, []service.Right{service.Operate}
	others := slices.DeleteFunc(append(service.AllRights(), service.Approve),
		func(r service.Right) bool { return r == service.Operate })
	rejected := map[string]service.Credential{
		"every other permission": {Caller: nina, Rights: others},
		"tenants":                {Caller: nina, Rights: operate, Limits: pawl.Limits{Tenants: []string{""}}},
		"kinds":                  {Caller: nina, Rights: operate, Limits: pawl.Limits{Kinds: []string{"a", "b"}}},
		"no kinds":               {Caller: nina, Rights: operate, Limits: pawl.Limits{Kinds: []string{}}},
		"issuers":                {Caller: nina, Rights: operate, Limits: pawl.Limits{Issuers: []string{""}}},
	}
	tokens := service.Tokens{
		service.HashToken("nina"):  {Caller: nina, Rights: operate},
		service.HashToken("pager"): {Name: "pager", Rights: operate},
	}
	for name, credential := range rejected {
		tokens[service.HashToken(name)] = credential
	}
	store := must.Value(memstore.New(nil))
	gate := must.Value(pawl.New(t.Context(), store, &pawl.Config{Passive: true}))
	defer gate.Close()
	api := must.Value(service.New(t.Context(), gate, tokens.Authenticate, nil))
	defer api.Stop()
	want := func(status int, token, path, body string) {
		t.Helper()
		r, w := httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+token)
		api.ServeHTTP(w, r)
		if w.Code != status {
			t.Errorf("%s with %q gets %d, want %d: %s", path, token, w.Code, status, w.Body)
		}
	}

	want(200, "nina", "/v1/pauses", `{"kind": "a", "reason": "incident 42"}`)
	for name := range rejected {
		want(403, name, "/v1/pauses", `{"kind": "b", "reason": "incident 42"}`)
		want(403, name, "/v1/resumes", `{"kind": "a"}`)
		want(403, name, "/v1/resumes", `{"kind": "b"}`) // a 404 would name the paused kinds
	}
	want(403, "nina", "/v1/resumes", `{"kind": "a", "caller": {"principal": "bob"}}`)
	want(200, "pager", "/v1/resumes", `{"kind": "a"}`)

	entries, _, err := admin.Log(t.Context(), store, admin.LogFilter{})
	must.Succeed(t, err)
	var got []string
	for _, e := range entries {
		got = append(got, fmt.Sprintf("%s %s by %s", e.What, e.Kind, e.By))
	}
	slices.Sort(got)
	if !slices.Equal(got, []string{"pause a by nina", "resume a by the credential pager"}) {
		t.Errorf("the audit log has %q", got)
	}
}

func TestPauseRoutesStopAndRestartAKind(t *testing.T) { // [H1, H2]
	s := newServer(t)
	pause, resume := `{"kind": "credit.create", "reason": "incident 42"}`, `{"kind": "credit.create"}`
	s.want(400, rootToken, "POST /v1/pauses", resume)
	s.want(400, rootToken, "POST /v1/resumes", pause)
	s.want(404, rootToken, "POST /v1/resumes", resume)
	s.want(200, rootToken, "POST /v1/pauses", pause)
	s.want(202, rootToken, "POST /v1/operations", bodyFor("key", "k", intent("ok")))
	s.want(200, rootToken, "POST /v1/resumes", resume)
	s.want(200, rootToken, "POST /v1/operations", bodyFor("key", "k", intent("ok")))
}

// An operator who waited for the lease to end would lose the race with the next attempt.
func TestCancelingDuringAnAttemptAdvisesAPause(t *testing.T) {
	s := newServer(t)
	task := s.want(201, rootToken, "POST /v1/tasks", bodyFor("key", "k", intent("x")))
	id := task.str("operation.id")
	cancel := func(status int) string {
		body := `{"outcome": {"status": "failed"}, "reason": "wrong", ` + asAlice + `}`
		return s.want(status, rootToken, "POST /v1/operations/"+id+"/resolution", body).text
	}
	if text := cancel(409); !strings.Contains(text, "a call in progress can't be canceled") ||
		!strings.Contains(text, "(pawl pause credit.create), and try again soon") {
		t.Errorf("without a pause, the error is %s", text)
	}
	s.want(200, rootToken, "POST /v1/pauses", `{"kind": "credit.create", "reason": "incident 42"}`)
	if text := cancel(409); strings.Contains(text, "pawl pause") || !strings.Contains(text, "try again soon") {
		t.Errorf("during the pause, the error is %s", text)
	}
	s.want(200, rootToken, "POST /v1/tasks/"+id+"/report",
		`{"token": "`+task.str("task.token")+`", "outcome": {"status": "not_sent", "reason": "status 429"}}`)
	cancel(200)
}
