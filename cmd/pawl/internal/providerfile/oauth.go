package providerfile

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/pawl-go/pawl/internal/secret"
)

// renewBefore is how long before its expiry a token is replaced, so that it doesn't expire on the way.
const renewBefore = time.Minute

// token is an access token of OAuth.
type token struct {
	text    string
	renewAt time.Time // zero if the provider named no expiry

	accepted atomic.Bool
	rejected atomic.Bool
}

func (t *token) usable() bool {
	return t != nil && !t.rejected.Load() && (t.renewAt.IsZero() || time.Now().Before(t.renewAt))
}

// note records the status of a response to a request with this token. It reports whether the provider rejects a token that it
// has accepted before. A new token mends that without an operator.
func (t *token) note(status int) (ended bool) {
	if status == http.StatusUnauthorized {
		t.rejected.Store(true)
		return t.accepted.Load()
	}
	if status/100 == 2 {
		t.accepted.Store(true)
	}
	return false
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
	got, err := client.Token(context.WithValue(ctx, oauth2.HTTPClient, p.client))
	if err != nil {
		return nil, whyNoToken(err)
	}
	text, err := secret.Token(got.AccessToken)
	if err != nil {
		return nil, unclear("the provider's access token isn't one line of printable ASCII")
	}
	fresh := &token{text: text}
	if !got.Expiry.IsZero() {
		fresh.renewAt = got.Expiry.Add(-min(renewBefore, time.Until(got.Expiry)/2))
	}
	return fresh, nil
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
