package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/jwtauth"
	"github.com/pawl-go/pawl/service"
)

// callers says who may call a server. A server replaces it as a whole while it runs.
type callers struct {
	tls       *tls.Config // nil without TLS
	tokens    service.Tokens
	lastUsed  map[string]*atomic.Int64 // by the credential's name, in Unix seconds
	providers map[string]config.IdentityProvider
	jwt       service.Authenticator // nil without identity providers
	people    people
}

// openCallers reads all files of tokens and certificates. If the identity providers are those of last, it keeps their
// cached keys, because a provider may be unavailable now.
func openCallers(c config.Config, last *callers, warn func(...string)) (*callers, error) {
	a := &callers{tokens: service.Tokens{}, lastUsed: map[string]*atomic.Int64{}, providers: c.IdentityProviders}
	var err error
	if a.tls, err = openTLS(c, warn); err != nil {
		return nil, err
	}
	if a.people, err = openPeople(c, last, warn); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(c.Credentials)) {
		credential := c.Credentials[name]
		if err := a.add(name, credential, warn); err != nil {
			return nil, err
		}
		a.lastUsed[name] = new(atomic.Int64)
		if last != nil && last.lastUsed[name] != nil {
			a.lastUsed[name] = last.lastUsed[name]
		}
	}
	if err := a.checkConsole(c, warn); err != nil {
		return nil, err
	}
	if last != nil && reflect.DeepEqual(last.providers, a.providers) {
		a.jwt = last.jwt
		return a, nil
	}
	var providers []jwtauth.IdentityProvider
	for _, issuer := range slices.Sorted(maps.Keys(c.IdentityProviders)) {
		p := c.IdentityProviders[issuer]
		providers = append(providers, providerOf(issuer, p))
	}
	if providers != nil {
		a.jwt, err = jwtauth.New(providers...)
	}
	return a, err
}

func providerOf(issuer string, p config.IdentityProvider) jwtauth.IdentityProvider {
	return jwtauth.IdentityProvider{
		Issuer: issuer, Audience: p.Audience, Keys: p.Keys, User: p.User, Tenant: p.Tenant, Generation: p.Generation,
		Scopes: p.Scopes, Rights: p.Rights, Limits: pawl.Limits(p.Limits),
	}
}

// add accepts the tokens of a credential.
func (a *callers) add(name string, c config.Credential, warn func(...string)) error {
	hashes := slices.Clone(c.TokenHashes)
	if c.TokenFile != "" {
		tokens, err := TokensIn(c.TokenFile, warn)
		if err != nil {
			return err
		}
		for _, token := range tokens {
			hashes = append(hashes, config.Hash(service.HashToken(token)))
		}
	}
	for _, hash := range hashes {
		if other, used := a.tokens[service.TokenHash(hash)]; used && other.Name != name {
			return driver.Errorf(driver.ErrMisconfigured, "a token of the credential %q occurs twice; each credential needs its own", name)
		}
		a.tokens[service.TokenHash(hash)] = service.Credential{
			Caller: pawl.Caller{Principal: c.Principal, Tenant: c.Tenant, IdentityProvider: c.IdentityProvider, Scopes: c.Scopes},
			Rights: c.Rights, Limits: pawl.Limits(c.Limits), Name: name, Rate: int(c.RequestsPerSecond), SignsPeopleIn: c.SignsPeopleIn,
		}
	}
	return nil
}

// TokensIn returns the tokens of a file. A token after a byte order mark counts with and without the mark.
func TokensIn(path string, warn func(...string)) ([]string, error) {
	const shortest = 16
	l, err := secretsIn(path, warn)
	tokens := l.Marked
	for _, token := range l.Secrets {
		if len(token) >= shortest {
			tokens = append(tokens, token)
		} else if marked := "\ufeff" + token; len(marked) < shortest || !slices.Contains(l.Marked, marked) {
			return nil, driver.Errorf(driver.ErrMisconfigured, "a token in %s is too short; use a random one, such as from openssl rand -hex 32", path)
		}
	}
	return tokens, err
}

// authenticate is a service.Authenticator.
func (a *callers) authenticate(ctx context.Context, token string) (service.Credential, error) {
	c, err := a.tokens.Authenticate(ctx, token)
	if err == nil {
		a.lastUsed[c.Name].Store(time.Now().Unix())
		return c, nil
	}
	if a.jwt != nil {
		c, err = a.jwt(ctx, token)
	}
	if err != nil {
		a.explain(ctx, token)
	}
	return c, err
}

// explain logs why a refused token almost matches a credential. A token and a hash can both be 64 hexadecimal digits, so
// only a request shows these mistakes. The request stays refused: otherwise, a hash would be as good as its token.
func (a *callers) explain(ctx context.Context, token string) {
	try := func(hash service.TokenHash, cause string) {
		if c, found := a.tokens[hash]; found {
			slog.WarnContext(ctx, "pawl: a refused token almost matches a credential", "credential", c.Name, "cause", cause)
		}
	}
	var itself config.Hash
	if itself.UnmarshalText([]byte(token)) == nil {
		try(service.TokenHash(itself), "token_hashes has the same text that the client sent; it needs the SHA-256 hash of the client's token")
	}
	try(service.HashToken(fmt.Sprintf("%x", service.HashToken(token))), "token_file has the token's hash, which belongs in token_hashes")
	for _, end := range []string{"\n", "\r\n", "\r"} {
		try(service.HashToken(token+end), "the hash in token_hashes includes a line break; compute it from the token alone")
	}
	try(service.HashToken("\ufeff"+token), "the hash in token_hashes includes a byte order mark; compute it from the token alone")
	try(service.HashToken(strings.Trim(token, `"'`)), "the client sent quotes around the token")
}
