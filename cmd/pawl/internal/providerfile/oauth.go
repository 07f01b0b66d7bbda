package providerfile

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/pawl-go/pawl/internal/secret"
)

const (
	renewBefore = time.Minute // its expiry, so that a token doesn't expire on the way
	newFor      = time.Minute // if the provider rejects a token this young, another one won't help
)

// token is an access token of OAuth.
type token struct {
	text     string
	gotAt    time.Time
	renewAt  time.Time // zero if the provider named no expiry
	rejected atomic.Bool
}

func (t *token) usable() bool {
	return t != nil && !t.rejected.Load() && (t.renewAt.IsZero() || time.Now().Before(t.renewAt))
}

// reject notes that the provider has responded to this token with 401. It reports whether the token is old enough to have ended
// early. A new token mends that without an operator.
func (t *token) reject() (ended bool) {
	t.rejected.Store(true)
	return time.Since(t.gotAt) >= newFor
}

// tokenCache has the one token of a provider file. Providers limit how often a client may ask for one.
type tokenCache struct {
	turn     chan struct{} // locks token and err; unlike a mutex, it lets a call leave at its timeout
	attempts atomic.Int64  // that have ended
	token    *token
	err      error // of the last attempt
}

func newTokenCache() *tokenCache { return &tokenCache{turn: make(chan struct{}, 1)} }

// accessToken returns a token for the next request, or nil if the file has no OAuth. Calls that need a new token at the same
// time share one attempt to get it.
func (p *Provider) accessToken(ctx context.Context) (*token, error) {
	if !p.hasOAuth() {
		return nil, nil
	}
	cache := p.tokens
	earlier := cache.attempts.Load()
	select {
	case cache.turn <- struct{}{}:
		defer func() { <-cache.turn }()
	case <-ctx.Done():
		return nil, unclear("the provider gave no access token in time")
	}
	if cache.token.usable() {
		return cache.token, nil
	}
	if cache.err == nil || cache.attempts.Load() == earlier {
		cache.token, cache.err = p.fetchToken(ctx)
		cache.attempts.Add(1)
	}
	return cache.token, cache.err
}

func (p *Provider) tokenURL() string {
	if strings.HasPrefix(p.file.OAuth.TokenURL, "/") {
		return p.file.Host + p.file.OAuth.TokenURL
	}
	return p.file.OAuth.TokenURL
}

func (p *Provider) fetchToken(ctx context.Context) (*token, error) {
	settings := p.file.OAuth
	clientSecret, err := p.secret(settings.ClientSecretFile)
	if err != nil {
		return nil, trouble{text: "oauth.client_secret_file can't be used; run pawl check", credentials: true}
	}
	client := clientcredentials.Config{
		ClientID:       settings.ClientID,
		ClientSecret:   clientSecret,
		TokenURL:       p.tokenURL(),
		Scopes:         settings.Scopes,
		EndpointParams: url.Values{},
		AuthStyle:      oauth2.AuthStyleInHeader, // by default, the library tries both, and hides the first error
	}
	if settings.SecretInForm {
		client.AuthStyle = oauth2.AuthStyleInParams
	}
	for name, value := range settings.Form {
		client.EndpointParams.Set(name, value)
	}
	tolerant := *p.client
	tolerant.Transport = tokenTransport{p.client.Transport}
	got, err := client.Token(context.WithValue(ctx, oauth2.HTTPClient, &tolerant))
	if err != nil {
		return nil, whyNoToken(err)
	}
	text, err := secret.Token(got.AccessToken)
	if err != nil {
		return nil, unclear("the provider's access token isn't one line of printable ASCII")
	}
	fresh := &token{text: text, gotAt: time.Now()}
	if !got.Expiry.IsZero() {
		fresh.renewAt = got.Expiry.Add(-min(renewBefore, time.Until(got.Expiry)/2))
	}
	return fresh, nil
}

// tokenTransport gives the library a response as Pawl reads all others. The library would fail on a byte order mark, and take
// JSON with the type text/plain for a form.
type tokenTransport struct{ base http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t tokenTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	r, err := t.base.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	body := readBody(r)
	r.Body = io.NopCloser(bytes.NewReader(body))
	if json.Valid(body) {
		r.Header.Set("Content-Type", "application/json")
	}
	return r, nil
}

// whyNoToken replaces the library's error, which can have the whole response [S2].
func whyNoToken(err error) error {
	refusal, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok {
		return unclear("the provider gave no access token: oauth.token_url can't be reached, or its response has none")
	}
	status := refusal.Response.StatusCode
	return trouble{
		text:        fmt.Sprintf("the provider gave no access token, but the HTTP status %d", status),
		code:        asCode(refusal.ErrorCode),
		retryAfter:  retryAfter(refusal.Response.Header),
		credentials: status == http.StatusBadRequest || status == http.StatusUnauthorized || status == http.StatusForbidden,
	}
}
