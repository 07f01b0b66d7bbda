package providerfile

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestCallsShareOneToken(t *testing.T) {
	// Servers write a byte order mark, a number as a string, and the type text/plain.
	tokens := newScript(respond(200, "\ufeff"+`{"access_token": "t", "expires_in": "3600"}`))
	p := loadWithServer(t, copyEdited(t, payPalFile), withHeaders(tokens.ServeHTTP, "Content-Type", "text/plain"))
	var calls sync.WaitGroup
	for range 20 {
		calls.Go(func() {
			if got, err := p.accessToken(t.Context()); err != nil || got.text != "t" {
				t.Errorf("got %v, %v", got, err)
			}
		})
	}
	calls.Wait()
	got := must.Value(p.accessToken(t.Context()))
	if n := tokens.requests.Load(); n != 1 || got.renewAt.IsZero() ||
		time.Until(got.renewAt) > time.Hour-renewalMargin {
		t.Errorf("%d requests for a token, which is renewed at %v", n, got.renewAt)
	}
	got.renewAt = time.Now()
	if must.Value(p.accessToken(t.Context())); tokens.requests.Load() != 2 {
		t.Error("a token was used until its expiry")
	}
}

// Some providers return the same token until it expires. Pawl must not fetch it again for each call.
func TestNearlyExpiredTokenIsReused(t *testing.T) {
	p := loadWithServer(t, copyEdited(t, payPalFile), respond(200, `{"access_token": "t", "expires_in": 50}`))
	got := must.Value(p.accessToken(t.Context()))
	if left := got.renewAt.Sub(got.fetchedAt); left <= 0 || left >= 50*time.Second {
		t.Errorf("the token is renewed after %v", left)
	}
}

func TestSecretInForm(t *testing.T) {
	const settings = "  secret_in_form: true\n  scopes: [a, b]\n  form: {audience: api}\n  client_id:"
	p := loadWithServer(t, copyEdited(t, payPalFile, "  client_id:", settings),
		func(w http.ResponseWriter, r *http.Request) {
			const want = "audience=api&client_id=CLIENT-ID&client_secret=the-secret" +
				"&grant_type=client_credentials&scope=a+b"
			if _ = r.ParseForm(); r.PostForm.Encode() != want || r.Header.Get("Authorization") != "" {
				t.Errorf("the form is %s", r.PostForm.Encode())
			}
			sendJSON(w, 200, object{"access_token": "t"})
		})
	must.Value(p.accessToken(t.Context()))
}

// Because nothing is sent, the outcome is never unknown.
func TestNoCallIsSentWithoutToken(t *testing.T) {
	for name, c := range map[string]struct {
		h     http.HandlerFunc
		alarm bool
		delay time.Duration
	}{
		"rejected":      {h: respond(401, "private"), alarm: true},
		"rate limit":    {h: withHeaders(respond(429, "private"), "Retry-After", "90"), delay: 90 * time.Second},
		"broken":        {h: hangUp},
		"redirect":      {h: withHeaders(respond(307, ""), "Location", "/private")},
		"no token":      {h: respond(200, "<html>private")},
		"a token's end": {h: withHeaders(respond(200, `{"access_token": "a\nprivate"}`), "Content-Type", "application/json")},
	} {
		requests := newScript(c.h)
		p := loadWithServer(t, copyEdited(t, payPalFile), requests.ServeHTTP)
		out, err := p.perform(t.Context(), core.Call{Operation: driver.Operation{Intent: p.exampleIntent()}})
		alarm := driver.ReasonOf(out.Problem) == rules.ReasonCredentials
		if err != nil || out.Type != rules.OutcomeNotSent || alarm != c.alarm || out.RetryAfter != c.delay ||
			strings.Contains(out.Reason, "private") || requests.requests.Load() != 1 {
			t.Errorf("%s: got %+v, %v after %d requests", name, out, err, requests.requests.Load())
		}
	}
}

func TestCallKeepsHalfOfItsTime(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
	defer cancel()
	before, stop := withHalfTimeout(ctx)
	defer stop()
	if end, _ := before.Deadline(); time.Until(end).Round(30*time.Minute) != time.Hour {
		t.Errorf("the token and the check have until %v", end)
	}
}
