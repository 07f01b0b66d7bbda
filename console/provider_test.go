package console_test

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/oauth2"

	"github.com/pawl-go/pawl/console"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/jwtauth"
	"github.com/pawl-go/pawl/service"
)

const (
	issuer       = "https://login.example"
	cookieSecret = "0123456789abcdef0123456789abcdef"
)

type claims = map[string]any

// provider is a fake identity provider that follows OpenID Connect Core 3.1 and 5.3, and RFC 7636. It uses no network,
// so tests can advance a fake clock by hours. The browser tests use a real implementation.
type provider struct {
	site     *site
	key      ed25519.PrivateKey
	settings jwtauth.IdentityProvider
	options  console.OpenID
	lifetime time.Duration
	codes    map[string]url.Values

	idToken  claims
	userInfo func(http.ResponseWriter)
	authTime time.Time // when the person last typed a password
	disabled bool

	needsSecretInBody bool   // the client is registered for client_secret_post
	clientError       string // the error of a rejected client; the default is invalid_client
	tokenError        string // why a valid code gets no token
	redemptions       int
}

// withProvider gives the site a console at which Bob can sign in as a lead. An empty secret keeps the whole token in
// the cookie.
func (s *site) withProvider(secret string) *provider {
	p := &provider{
		site:     s,
		key:      ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)),
		options:  console.OpenID{Issuer: issuer, ClientID: "console", CookieSecret: secret},
		codes:    map[string]url.Values{},
		idToken:  claims{"sub": "bob", "org": "acme", "groups": []string{"lead", "sales"}},
		authTime: time.Now(),
	}
	p.settings = jwtauth.IdentityProvider{
		Issuer:   issuer,
		Audience: "console",
		Keys:     filepath.Join(s.TempDir(), "keys.json"),
		Tenant:   "org",
		Scopes:   "groups",
		Rights:   map[string][]service.Right{"lead": {service.Approve, service.Operate, service.Revoke}},
	}
	err := os.WriteFile(p.settings.Keys, must.Value(json.Marshal(p.keySet())), 0o600)
	if err != nil {
		s.Fatal(err)
	}
	transport := http.DefaultTransport
	http.DefaultTransport = p
	s.Cleanup(func() { http.DefaultTransport = transport })
	p.reloadConsole()
	return p
}

// reloadConsole replaces the console, as a reload does.
func (p *provider) reloadConsole() {
	o := p.options
	o.Claims = &p.settings
	o.Authenticate = must.Value(jwtauth.New(p.settings))
	p.site.console = must.Value(console.New(p.site.api, console.Options{
		URL: "https://pawl.example" + prefix, OpenID: &o, Lifetime: p.lifetime,
	}))
}

func (p *provider) keySet() jose.JSONWebKeySet {
	return jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: p.key.Public()}}}
}

func (p *provider) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	switch r.URL.String() {
	case issuer + "/.well-known/openid-configuration":
		reply(w, claims{
			"issuer":                                issuer,
			"authorization_endpoint":                issuer + "/authorize",
			"token_endpoint":                        issuer + "/token",
			"userinfo_endpoint":                     issuer + "/userinfo",
			"end_session_endpoint":                  issuer + "/out",
			"jwks_uri":                              issuer + "/keys",
			"id_token_signing_alg_values_supported": []string{"EdDSA"},
		})
	case issuer + "/keys":
		reply(w, p.keySet())
	case issuer + "/token":
		p.token(w, r)
	case issuer + "/userinfo":
		if r.Header.Get("Authorization") != "Bearer access" {
			p.site.Error("userinfo got no access token")
		}
		p.userInfo(w)
	default:
		p.site.Errorf("the console called %s", r.URL)
	}
	return w.Result(), nil
}

func reply(w http.ResponseWriter, value any) { must.Value(w.Write(must.Value(json.Marshal(value)))) }

func (p *provider) token(w http.ResponseWriter, r *http.Request) {
	p.redemptions++
	if _, _, hasBasicAuth := r.BasicAuth(); hasBasicAuth && p.needsSecretInBody {
		w.WriteHeader(http.StatusUnauthorized)
		reply(w, claims{"error": cmp.Or(p.clientError, "invalid_client")})
		return
	}
	params := p.codes[r.FormValue("code")]
	delete(p.codes, r.FormValue("code"))
	if params.Get("code_challenge") != oauth2.S256ChallengeFromVerifier(r.FormValue("code_verifier")) {
		w.WriteHeader(http.StatusBadRequest)
		reply(w, claims{"error": "invalid_grant", "error_description": "Unknown code: " + r.FormValue("code")})
		return
	}
	if p.tokenError != "" {
		w.WriteHeader(http.StatusBadRequest)
		reply(w, claims{"error": "invalid_request", "error_description": p.tokenError})
		return
	}
	more := claims{"nonce": params.Get("nonce")}
	if params.Has("max_age") {
		more["auth_time"] = p.authTime.Unix()
	}
	reply(w, claims{"access_token": "access", "token_type": "Bearer", "id_token": p.sign(more)})
}

// sign returns an ID token that lasts an hour.
func (p *provider) sign(more claims) string {
	all := claims{"iss": issuer, "aud": "console", "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(all, more)
	maps.Copy(all, p.idToken)
	signer := must.Value(jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: p.key}, nil))
	signed := must.Value(signer.Sign(must.Value(json.Marshal(all))))
	return must.Value(signed.CompactSerialize())
}

// browser returns a client whose requests are navigations.
func (p *provider) browser() webClient {
	r := p.site.newClient()
	r.header.Set("Sec-Fetch-Mode", "navigate")
	return r
}

func (p *provider) signIn() page { return p.followRedirect(p.browser().get("sign-in/openid")) }

// followRedirect follows a redirect to the provider, and returns the page at which the person arrives.
func (p *provider) followRedirect(from page) page {
	from.Helper()
	params := authParams(from)
	callback := url.Values{"state": {params.Get("state")}}
	if p.disabled {
		callback.Set("error", "access_denied")
	} else {
		callback.Set("code", rand.Text())
		p.codes[callback.Get("code")] = params
	}
	return from.client.get("signed-in?" + callback.Encode())
}

// authParams returns the parameters of a redirect to the provider.
func authParams(p page) url.Values {
	p.Helper()
	query, found := strings.CutPrefix(p.Header().Get("Location"), issuer+"/authorize?")
	if !found {
		p.Fatalf("%s doesn't lead to the provider: %d %s", p.address, p.Code, p.text())
	}
	return must.Value(url.ParseQuery(query))
}

// clickSignIn follows the page's link to the provider.
func (p *provider) clickSignIn(on page) page {
	on.Helper()
	return p.followRedirect(on.client.get(on.findAll(`href="([^"]*sign-in/openid[^"]*)"`)[0]))
}
