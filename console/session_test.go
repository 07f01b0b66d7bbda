package console_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/console"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/jwtauth"
	"github.com/pawl-go/pawl/service"
)

func TestSessionEndsWithLifetimeOrToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		bob, carol, link := s.signIn("bob"), s.signIn("carol"), s.console.SignInLink("bob")
		s.console = must.Value(console.New(s.api, console.Options{URL: prefix, Tokens: true})) // another instance
		time.Sleep(12*time.Hour - time.Second)
		s.newClient().get(link+"&next=health").wantText(200, "Median time")
		newSite(t).newClient().get(link).wantText(403)
		carol.get("").wantText(200)
		delete(s.tokens, service.HashToken("carol"))
		carol.get("").wantText(401)
		s.addUser("bob", "acme", service.Approve)
		bob.get("health").wantText(403)
		time.Sleep(time.Second)
		bob.get("").wantText(401)
		bob.send("POST", "requests/x", nil).wantText(401, "nothing was recorded")
		s.newClient().get(link).wantText(403, "expired")
	})
}

func TestQuotaIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.tokens[service.HashToken("slow")] = service.Credential{
			Name: "slow", Rights: []service.Right{service.Audit}, Rate: 3,
		}
		slow, r := s.signIn("slow"), httptest.NewRequest("GET", "/v1/operations", nil)
		slow.get("").wantText(200)
		r.Header.Set("Authorization", "Bearer slow")
		s.api.ServeHTTP(httptest.NewRecorder(), r)
		slow.get("").wantText(429)
	})
}

func TestSignInUsesSecureCookiesAndSafeRedirects(t *testing.T) {
	s, token := newSite(t), strings.Repeat("t", 8<<10)
	s.tokens[service.HashToken(token)] = s.tokens[service.HashToken("bob")]
	s.signIn(token).get("").wantText(200)
	w := httptest.NewRecorder()
	s.console.ServeHTTP(w, httptest.NewRequest("GET", s.console.SignInLink(token), nil))
	if w.Code != http.StatusSeeOther {
		t.Fatal(w.Code)
	}
	for _, c := range w.Result().Cookies() {
		if !c.Secure || !c.HttpOnly || c.SameSite != http.SameSiteLaxMode ||
			!strings.HasPrefix(c.Name, "__Host-") || len(c.String()) > 4096 {
			t.Errorf("cookie %s", c)
		}
	}
	for _, next := range []string{
		"/other.example", "../../x", `\other.example`, "https://other.example", "health/../..", "sign-in?link=x",
	} {
		if p := s.newClient().send("POST", "sign-in",
			url.Values{"token": {"bob"}, "next": {next}}); p.address != prefix {
			t.Errorf("%s leads to %s", next, p.address)
		}
	}
}

func TestOnlyConfiguredSignInMethodsWork(t *testing.T) {
	s := newSite(t)
	bob := s.signIn("bob")
	s.console = must.Value(console.New(s.api, console.Options{URL: prefix, User: func(
		r *http.Request,
	) (service.Credential, error) {
		return s.tokens.Authenticate(r.Context(), r.Header.Get("User"))
	}}))
	bob.get("").wantText(401, "!token")
	bob.get(s.console.SignInLink("bob")).wantText(403)
	bob.get("sign-in/openid").wantText(404)
	bob.header.Set("User", "carol")
	bob.get("").wantText(200, "carol", "!Sign out")
}

// TestTokenStaysSecret: an authenticator's error can quote the token [S2].
func TestTokenStaysSecret(t *testing.T) {
	for class, status := range map[driver.Class]int{driver.ErrRefused: 403, driver.ErrUnavailable: 503} {
		s := newSite(t)
		api := must.Value(service.New(t.Context(),
			must.Value(pawl.New(t.Context(), s.store, &pawl.Config{Passive: true})),
			func(_ context.Context, token string) (service.Credential, error) {
				return service.Credential{}, driver.Errorf(class, "%s is odd", token)
			}, &service.Options{Logger: slog.New(slog.NewTextHandler(&s.log, nil))}))
		api.Stop()
		s.console = must.Value(console.New(api, console.Options{URL: prefix, Tokens: true}))
		p := s.newClient().send("POST", "sign-in", url.Values{"token": {"s3cret"}}).wantText(status)
		if log := s.log.String(); strings.Contains(log+p.Body.String(), "s3cret") || !strings.Contains(log, "is odd") {
			t.Error(log)
		}
	}
}

func TestNewValidatesOptions(t *testing.T) {
	s := newSite(t)
	openID := func(issuer string) *console.OpenID {
		return &console.OpenID{Issuer: issuer, ClientID: "pawl", Authenticate: s.tokens.Authenticate}
	}
	newOptions := func(claims *jwtauth.IdentityProvider, secret string, userInfo bool) console.Options {
		o := openID(issuer)
		o.Claims = claims
		o.CookieSecret = secret
		o.UserInfo = userInfo
		return console.Options{URL: "https://pawl.example", OpenID: o}
	}
	for _, o := range []console.Options{
		newOptions(nil, cookieSecret, false),
		newOptions(&jwtauth.IdentityProvider{Issuer: issuer}, cookieSecret[1:], false),
		newOptions(&jwtauth.IdentityProvider{Issuer: issuer}, "", true),
		newOptions(&jwtauth.IdentityProvider{Issuer: "https://other.example"}, cookieSecret, false),
		{URL: "/"},
		{Tokens: true},
		{URL: "console", Tokens: true},
		{URL: "//pawl.example/", Tokens: true},
		{URL: "http://pawl.example/", Tokens: true},
		{URL: "/?a", Tokens: true},
		{URL: "/", Tokens: true, Lifetime: 12},
		{URL: "/", OpenID: openID("https://id.example")},
		{URL: "https://pawl.example", OpenID: openID("http://id.example")},
	} {
		if _, err := console.New(s.api, o); !errors.Is(err, pawl.ErrMisconfigured) {
			t.Errorf("%+v: %v", o, err)
		}
	}
	for address, path := range map[string]string{
		"/": "/health", "https://pawl.example/a/b": "/a/b/health", "/stripped/": "/health", "/c": "/c",
	} {
		w := httptest.NewRecorder()
		must.Value(console.New(s.api, console.Options{URL: address, Tokens: true})).
			ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		if w.Code != http.StatusUnauthorized {
			t.Errorf("%s at %s: status %d", path, address, w.Code)
		}
	}
}
