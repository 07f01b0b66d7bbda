package service_test

import (
	"context"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/service"
	"github.com/pawl-go/pawl/timings"
)

func TestGrantsCanBeIssuedUsedAndRevoked(t *testing.T) {
	s := newServer(t)
	const issue, execute, revoke = "POST /v1/grants", "POST /v1/operations", "POST /v1/revocations"
	if r := s.want(201, rootToken, issue, grant("t-1", "ok")); r.str("grant") != "t-1" {
		t.Errorf("issue: %s", r.text)
	}
	s.want(200, rootToken, issue, grant("t-1", "ok"))
	s.want(422, rootToken, issue, grant("t-1", "other"))
	first := s.want(200, rootToken, execute, bodyFor("grant", "t-1"))
	if first.str("status") != "succeeded" || first.str("result") != "cr_secret_250.00" || first.str("id") == "" {
		t.Errorf("execute: %s", first.text)
	}
	if again := s.want(200, rootToken, execute, bodyFor("grant", "t-1")); again.text != first.text {
		t.Errorf("the repeated request got %s, want %s", again.text, first.text)
	}
	s.want(200, rootToken, "POST /v1/status", bodyFor("grant", "t-1"))
	if err := admin.Erase(t.Context(), s.store, first.str("id")); err != nil {
		t.Fatal(err)
	}
	s.want(200, rootToken, issue, grant("t-1", "ok"))
	s.want(422, rootToken, "POST /v1/status", bodyFor("grant", "t-1", intent("other")))
	s.want(422, rootToken, "POST /v1/results", `{"id":"t-1",`+intent("other")+`,`+asAlice+`}`)
	revocation := func(name string) string { return bodyFor("grant", name, `"reason":"not wanted"`) }
	s.want(409, rootToken, revoke, revocation("t-1"))
	s.want(404, rootToken, revoke, revocation("t-2"))
	s.want(400, rootToken, revoke, bodyFor("grant", "t-1"))
	s.want(201, rootToken, issue, grant("t-2", "ok"))
	s.want(200, rootToken, revoke, revocation("t-2"))
	s.want(200, rootToken, revoke, revocation("t-2"))
	s.want(409, rootToken, execute, bodyFor("grant", "t-2"))
	s.want(409, rootToken, issue, grant("t-2", "ok"))
	if r := s.want(200, rootToken, "POST /v1/status", bodyFor("grant", "t-2")); r.str("status") != "revoked" {
		t.Errorf("status of a revoked grant: %s", r.text)
	}
	s.want(201, rootToken, issue, grant("t-3", "ok"))
	s.advance(time.Hour)
	s.want(410, rootToken, execute, bodyFor("grant", "t-3"))
	s.want(410, rootToken, "POST /v1/tasks", bodyFor("grant", "t-3"))
	signed := s.want(201, rootToken, issue,
		strings.Replace(grant("t-4", "ok"), `{`, `{"signed":true,"lifetime":"1h",`, 1))
	s.want(200, rootToken, execute, bodyFor("token", signed.str("token")))
	s.want(404, rootToken, revoke, revocation("eyJ-a-token-in-the-wrong-place"))
	s.want(409, rootToken, revoke, bodyFor("token", signed.str("token"), `"reason":"too late"`))
}

func TestExecuteReportsEachOutcome(t *testing.T) {
	s := newServer(t)
	const execute = "POST /v1/operations"
	s.want(200, rootToken, execute, bodyFor("key", "k-1", intent("ok")))
	s.want(422, rootToken, execute, bodyFor("key", "k-1", intent("other")))
	s.want(400, rootToken, execute, bodyFor("key", "k-1"))
	s.want(403, rootToken, execute, bodyFor("key", "k-2", `"intent":{"kind":"unknown","details":{}}`))
	failed := s.want(424, rootToken, execute, bodyFor("key", "k-3", intent("declined")))
	if failed.str("operation.reason") != "no such account" || failed.str("type") != "/problems/failed" ||
		failed.header.Get("Content-Type") != "application/problem+json" {
		t.Errorf("failed: %s", failed.text)
	}
	pending := s.want(202, rootToken, execute, bodyFor("key", "k-4", intent("lost")))
	base := &url.URL{Path: "/v1/operations"}
	where, err := base.Parse(pending.header.Get("Location"))
	if err != nil || pending.header.Get("Retry-After") != "1" || pending.str("status") != "unknown" {
		t.Errorf("pending: %v %s", pending.header, pending.text)
	}
	for _, get := range []string{where.Path, "/v1/operations/" + failed.str("operation.id")} {
		s.want(200, aliceToken, "GET "+get, "")
	}
	s.want(404, rootToken, "POST /v1/status", bodyFor("key", "k-5"))
}

func TestLongPollEndsOnOutcomeShutdownOrDisconnect(t *testing.T) {
	s := newServer(t)
	executed := make(chan response, 1)
	go func() { executed <- s.call(rootToken, "POST /v1/operations", bodyFor("key", "k", intent("slow"))) }()
	var id string
	for id == "" {
		id = s.call(rootToken, "POST /v1/status", bodyFor("key", "k")).str("id")
	}
	polled := make(chan response, 1)
	poll := func() { polled <- s.call(aliceToken, "GET /v1/operations/"+id+"?wait=1m", "") }
	go poll()
	close(s.release)
	if r := <-polled; r.status != 200 || r.str("status") != "succeeded" {
		t.Errorf("after the outcome: %d %s", r.status, r.text)
	}
	if r := <-executed; r.status != 200 {
		t.Errorf("execute: %d %s", r.status, r.text)
	}
	id = s.want(202, rootToken, "POST /v1/operations", bodyFor("key", "k-2", intent("lost"))).str("id")
	pollCtx, disconnect := context.WithCancel(t.Context())
	req := httptest.NewRequestWithContext(pollCtx, "GET", "/v1/operations/"+id+"?wait=1m", nil)
	req.Header.Set("Authorization", "Bearer "+aliceToken)
	returned := make(chan struct{})
	reads := s.reads.Load()
	go func() { s.api.ServeHTTP(httptest.NewRecorder(), req); close(returned) }()
	s.waitForRead(reads)
	disconnect()
	awaitPollEnd(t, returned, "the client left")
	reads = s.reads.Load()
	go poll()
	s.waitForRead(reads)
	_ = s.http.Config.Shutdown(pollCtx) // which has ended, so Shutdown doesn't wait for the poll
	if r := awaitPollEnd(t, polled, "Shutdown"); r.status != 200 || r.str("status") != "unknown" {
		t.Errorf("after Shutdown: %d %s", r.status, r.text)
	}
}

// awaitPollEnd waits for a long poll that must end early, and not after its minute.
func awaitPollEnd[T any](t *testing.T, c <-chan T, after string) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(30 * time.Second):
		t.Fatalf("the long poll goes on after %s", after)
	}
	return v
}

// hangingHandler has a two-minute call timeout, and its provider never responds.
type hangingHandler struct{}

func (hangingHandler) Timings() timings.Kind { return timings.Kind{CallTimeout: 2 * time.Minute} }

func (hangingHandler) Perform(ctx context.Context, _ pawl.Call[credit]) (pawl.Outcome, error) {
	<-ctx.Done()
	return pawl.Outcome{}, ctx.Err()
}

func TestExecuteRespondsBeforeSlowCallEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, err := memstore.New(nil)
		if err != nil {
			t.Fatal(err)
		}
		gate, err := pawl.New(t.Context(), store, &pawl.Config{Passive: true}, pawl.Handle(hangingHandler{}))
		if err != nil {
			t.Fatal(err)
		}
		defer gate.Close()
		api, err := service.New(t.Context(), gate,
			service.Tokens{service.HashToken(rootToken): {Rights: service.AllRights()}}.Authenticate, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer api.Stop()
		r, w := httptest.NewRequest("POST", "/v1/operations",
			strings.NewReader(bodyFor("key", "k", intent("x")))), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+rootToken)
		start := time.Now()
		api.ServeHTTP(w, r)
		if waited := time.Since(start); w.Code != 202 || waited != 30*time.Second {
			t.Errorf("got %d after %v, want 202 after 30s", w.Code, waited)
		}
	})
}

// TestStrictBodies: what is invalid is 400, and nothing is written [A9].
func TestStrictBodies(t *testing.T) {
	s := newServer(t)
	good := bodyFor("key", "k", intent("ok"))
	for name, change := range map[string][2]string{
		"C-B5 NUL":                 {`"alice"`, `"ali\u0000ce"`},
		"C-B5 control character":   {`"alice"`, `"ali\u0007ce"`},
		"C-B5 invalid UTF-8":       {`"alice"`, "\"ali\xffce\""},
		"C-B5 lone surrogate":      {`"alice"`, `"ali\ud800ce"`},
		"C-B5 empty principal":     {`"alice"`, `""`},
		"C-B6 256 bytes":           {`"alice"`, `"` + strings.Repeat("a", 256) + `"`},
		"C-B6 1 MB":                {`"alice"`, `"` + strings.Repeat("a", 1<<20) + `"`},
		"C-B12 inexact number":     {`"250.00"`, `9007199254740993`},
		"C-B12 duplicate member":   {`"amount":`, `"amount":"1.00","amount":`},
		"unknown member":           {`"under":`, `"undr":1,"under":`},
		"another letter case":      {`"under":`, `"Under":`},
		"a grant and a key":        {`"key":`, `"grant":"g","key":`},
		"nothing to run under":     {`"key":"k"`, ``},
		"details aren't an object": {`{"account":"ok","amount":"250.00"}`, `[]`},
		"trailing data":            {good, good + "{}"},
		"empty":                    {good, ""},
	} {
		body := strings.Replace(good, change[0], change[1], 1)
		if body == good {
			t.Fatalf("%s changes nothing", name)
		}
		for _, call := range []string{"POST /v1/operations", "POST /v1/tasks"} {
			if r := s.call(rootToken, call, body); r.status != 400 || r.str("type") != "/problems/invalid" ||
				strings.Contains(r.text, "250.00") {
				t.Errorf("%s, %s: got %d %s", name, call, r.status, r.text)
			}
		}
	}
	if r := s.want(200, rootToken, "GET /v1/operations", ""); strings.Contains(r.text, "id") {
		t.Errorf("something was written: %s", r.text)
	}
	s.want(200, rootToken, "POST /v1/operations", good)
	for _, query := range []string{
		"kinds=x", "status=lost", "stalled=soon", "stalled=5w", "limit=0", "limit=x",
		"cursor=x", "%zz", "kind=%00", "kind=%ff", "kind=",
	} {
		s.want(400, rootToken, "GET /v1/operations?"+query, "")
	}
	s.want(400, rootToken, "GET /v1/operations/"+uuid.NewString()+"/history?limit=1", "")
	s.want(400, rootToken, "POST /v1/operations/"+uuid.NewString()+"/observations", `{}`)
	s.want(400, rootToken, "POST /v1/grants", strings.Replace(grant("t", "ok"), "{", `{"lifetime":"0s",`, 1))
	s.want(400, aliceToken, "GET /v1/operations/"+uuid.NewString()+"?wait=forever", "")
}
