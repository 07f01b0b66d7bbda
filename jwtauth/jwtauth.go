// Package jwtauth accepts tokens of identity providers, such as Keycloak, Auth0, Entra ID, and Kubernetes, as
// credentials for package service.
//
//	authenticate, err := jwtauth.New(jwtauth.IdentityProvider{
//		Issuer:   "https://login.example/realms/main",
//		Audience: "pawl",
//		Keys:     "https://login.example/realms/main/protocol/openid-connect/certs",
//	})
//	api, err := service.New(ctx, gate, authenticate, nil)
//
// A token is a signed JWT (EdDSA, Ed25519, ES256, PS256, or RS256) with the claims iss, aud, and exp. Its user is the
// caller of the requests. So issue grants for the user's ID in the token, with the issuer as the identity provider.
// A token can have up to 256 KiB.
//
// If a token has email_verified: false, and its user or one of its scopes is its email address, the person can't answer requests
// for approval. All other rights apply.
//
// A token's preferred_username, and its email if email_verified is true, are extra names that can only block an approval.
// See [service.Credential].
//
// If the provider has only one key, a token needs no kid. Pawl then notices a new key at a URL within five minutes.
//
// If a token is refused, the response is 401 without a reason. The log has the reason, in the message "pawl: request failed".
//
// https://github.com/pawl-go/pawl/blob/main/docs/reference/identity-providers.md has the settings for each of these products.
package jwtauth

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/keyset"
	"github.com/pawl-go/pawl/service"
)

// largestToken has room for 500 groups whose names have 255 bytes.
const largestToken = 256 << 10

// IdentityProvider signs tokens. Its fields Issuer, Audience, and Keys are required. User, Tenant, Generation, and
// Scopes are names of claims: a string, or a list of strings. A dot leads into an object, as in realm_access.roles, unless
// the token has a claim with the whole name.
type IdentityProvider struct {
	Issuer   string // the claim iss of its tokens, compared byte by byte
	Audience string // the claim aud has it; use a name that means only Pawl, because programs pass on tokens for others

	// Keys is where the public keys are, as a JWK set: an https URL, or the path of a file.
	//
	// A file is read at each use. From a URL, keys are cached for five minutes. If the URL doesn't
	// respond within ten seconds, the cached keys are used for up to a day. If a token names an unknown key,
	// the URL is read again, at most once every five seconds.
	Keys string

	User       string // the caller's principal; the default is sub
	Tenant     string // the caller's tenant; optional, but if it is set, each token needs this claim
	Generation string // the caller's generation, such as sid; optional, and tokens without this claim have none

	// Scopes is the claim that says what a token may do. The default is scope. The values of the claims scope and scp
	// are lists with spaces.
	Scopes string

	// Rights are the rights that each scope gives. By default, the scope pawl:issue gives the right issue, and so on
	// for the other rights. To give all tokens the same rights, set Scopes to aud, and name the audience here.
	//
	// No scope gives the right approve by default. Only the scopes named here become the caller's, so also name each role of
	// the rules for approvals.
	Rights map[string][]service.Right

	// Limits are what all these credentials can see. If Tenant is set, the default for Limits.Tenants is the
	// token's own tenant.
	Limits pawl.Limits
}

func (p IdentityProvider) withDefaults() IdentityProvider {
	p.User = cmp.Or(p.User, "sub")
	p.Scopes = cmp.Or(p.Scopes, "scope")
	if p.Rights == nil {
		p.Rights = map[string][]service.Right{}
		for _, r := range service.AllRights() {
			p.Rights["pawl:"+string(r)] = []service.Right{r}
		}
	}
	return p
}

// provider is an identity provider with its defaults and keys.
type provider struct {
	IdentityProvider
	keys keyset.Source
}

// New returns an authenticator for the tokens of these identity providers. It has no goroutines and needn't be
// closed.
//
// The error is ErrMisconfigured. New doesn't read the keys, so a provider may be unavailable when a server starts.
func New(providers ...IdentityProvider) (service.Authenticator, error) {
	if len(providers) == 0 {
		return nil, driver.Errorf(driver.ErrMisconfigured, "jwtauth.New needs at least one identity provider")
	}
	byIssuer := map[string]provider{}
	for _, p := range providers {
		if _, twice := byIssuer[p.Issuer]; twice || p.Issuer == "" || p.Audience == "" {
			return nil, driver.Errorf(driver.ErrMisconfigured, "each identity provider needs an issuer of its own and an audience; one has %q and %q", p.Issuer, p.Audience)
		}
		keys, err := keyset.Open(p.Keys)
		if err != nil {
			return nil, driver.Errorf(driver.ErrMisconfigured, "the keys of the identity provider %q can't be used: %w", p.Issuer, err)
		}
		p = p.withDefaults()
		for _, scope := range slices.Sorted(maps.Keys(p.Rights)) {
			rights := p.Rights[scope]
			for _, r := range rights {
				if known := append(service.AllRights(), service.Approve); !slices.Contains(known, r) {
					return nil, driver.Errorf(driver.ErrMisconfigured, "the scope %q gives the right %q; the rights are %q", scope, r, known)
				}
			}
		}
		byIssuer[p.Issuer] = provider{p, keys}
	}
	return func(ctx context.Context, token string) (service.Credential, error) {
		return authenticate(ctx, byIssuer, token)
	}, nil
}

// authenticate checks the token's text before its signature, so that an expired one never causes a request for
// keys.
func authenticate(ctx context.Context, providers map[string]provider, token string) (none service.Credential, err error) {
	jws, err := keyset.ParseUpTo(token, largestToken)
	if err != nil {
		return none, err
	}
	// Other JWTs of the same keys, such as signed grants or logout tokens, have a type of their own.
	typ, _ := jws.Signatures[0].Protected.ExtraHeaders["typ"].(string)
	if !slices.Contains([]string{"", "jwt", "at+jwt"}, strings.TrimPrefix(strings.ToLower(typ), "application/")) {
		return none, driver.Errorf(driver.ErrRefused, "the token's typ is %.80q; a credential has the typ JWT or at+jwt, or none", typ)
	}
	var standard jwt.Claims
	var c claims
	for _, into := range []any{&standard, &c} { // this package refuses repeated names
		if json.Unmarshal(jws.UnsafePayloadWithoutVerification(), into) != nil {
			return none, driver.Errorf(driver.ErrInvalid, "the token's claims must be a JSON object, with iss, sub, aud, exp, nbf, and iat as in RFC 7519")
		}
	}
	p, ok := providers[standard.Issuer]
	switch {
	case !ok:
		return none, driver.Errorf(driver.ErrRefused, "tokens of the issuer %.80q aren't accepted; add it to the identity providers", standard.Issuer)
	case !standard.Audience.Contains(p.Audience):
		return none, driver.Errorf(driver.ErrRefused, "the token is for the audience %.80q, not for %q", strings.Join(standard.Audience, " "), p.Audience)
	case standard.Expiry == nil:
		return none, driver.Errorf(driver.ErrRefused, "the token needs the claim exp")
	}
	if err := standard.ValidateWithLeeway(jwt.Expected{}, keyset.ClockLeeway); err != nil {
		return none, driver.Errorf(driver.ErrRefused, "the token has expired, or isn't valid yet; get a new one, and check the clocks")
	}
	if err := p.keys.Verify(ctx, p.Issuer, token, jws); err != nil {
		return none, err
	}
	return p.Credential(c)
}

// claims are all claims of a token.
type claims map[string]any

// find returns the value at a path, or nil. Names can have dots themselves, as in kubernetes.io.namespace, so
// the longest name counts.
func (c claims) find(path string) any {
	if value, ok := c[path]; ok {
		return value
	}
	for dot := strings.LastIndexByte(path, '.'); dot > 0; dot = strings.LastIndexByte(path[:dot], '.') {
		if inner, ok := c[path[:dot]].(map[string]any); ok {
			return claims(inner).find(path[dot+1:])
		}
	}
	return nil
}

// texts returns a claim that is a text or a list of texts.
func (c claims) texts(name string) (texts []string) {
	switch value := c.find(name).(type) {
	case string:
		if name == "scope" || name == "scp" { // RFC 8693 has spaces between scopes; a user's name can have them too
			return strings.Fields(value)
		}
		return []string{value}
	case []any:
		for _, v := range value {
			if text, ok := v.(string); ok {
				texts = append(texts, text)
			}
		}
	}
	return texts
}

// unverified reports whether a name is the token's email address, and the provider says that it hasn't verified that address.
func (c claims) unverified(name string) bool {
	address, _ := c["email"].(string)
	if address == "" || !strings.EqualFold(name, address) {
		return false
	}
	verified := c["email_verified"]
	return verified == false || verified == "false" // Amazon Cognito sends a string
}

// verifiedEmail returns the token's email address, or "" unless the provider has verified it.
func (c claims) verifiedEmail() string {
	if verified := c["email_verified"]; verified != true && verified != "true" {
		return ""
	}
	address, _ := c["email"].(string)
	return address
}

// Credential returns the credential for a person's claims, as encoding/json decodes them. It verifies nothing, so pass only
// claims that you know to be from this provider. If the user or the tenant is missing, the error is ErrRefused.
func (p IdentityProvider) Credential(verified map[string]any) (service.Credential, error) {
	p = p.withDefaults()
	c := claims(verified)
	result := service.Credential{Caller: pawl.Caller{IdentityProvider: p.Issuer}, Limits: p.Limits}
	for _, field := range []struct {
		claim    string
		optional bool
		into     *string
	}{
		{p.User, false, &result.Caller.Principal},
		{p.Tenant, p.Tenant == "", &result.Caller.Tenant},
		{p.Generation, true, &result.Caller.Generation}, // a program that signs in for itself has no session
	} {
		texts := c.texts(field.claim)
		if texts == nil && field.optional {
			continue
		}
		if len(texts) != 1 || texts[0] == "" {
			return service.Credential{}, driver.Errorf(driver.ErrRefused, "the token needs one text in the claim %q", field.claim)
		}
		*field.into = texts[0]
	}
	result.Subject, _ = c["sub"].(string)
	result.DisplayName, _ = c["name"].(string)
	result.Username, _ = c["preferred_username"].(string)
	result.Email = c.verifiedEmail()
	result.Groups = c.texts(p.Scopes)
	result.Unverified = c.unverified(result.Caller.Principal) || slices.ContainsFunc(result.Groups, c.unverified)
	for _, scope := range result.Groups { // with others, tokens of one user can differ
		if rights, ok := p.Rights[scope]; ok {
			result.Rights, result.Caller.Scopes = append(result.Rights, rights...), append(result.Caller.Scopes, scope)
		}
	}
	if p.Tenant != "" && p.Limits.Tenants == nil {
		result.Limits.Tenants = []string{result.Caller.Tenant}
		result.OwnTenant = true
	}
	return result, nil
}
