package jwtgrant

import (
	"context"
	"maps"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/keyset"
	"github.com/pawl-go/pawl/internal/text/audience"
)

// Issuer is an external service whose signed grants a [Verifier] accepts.
type Issuer struct {
	Name string // must equal the token's iss claim, byte for byte

	// Keys is the location of the issuer's public keys, as a JWK set: an https URL or a file path.
	//
	// A file is read on every use. Keys from a URL are cached for five minutes. If the URL doesn't respond within ten
	// seconds, the cached keys are used for up to a day. An unknown key ID triggers a refresh, at most once every five
	// seconds.
	Keys string
}

// Verifier verifies signed grants for one store. Create one with [NewVerifier], and set it as pawl.Config.Verifier.
type Verifier struct {
	realm   string
	sources map[string]keyset.Source // by issuer
}

var _ driver.Verifier = (*Verifier)(nil)

// NewVerifier returns a verifier for the store named realm, which is store.Identity().Realm. It accepts grants that the
// store issued and signed with own, and grants from the other issuers.
//
// If another process issues the store's grants, own can be nil. Pass that process as an [Issuer] whose Name is realm.
//
// NewVerifier returns ErrMisconfigured if realm is empty, there are no keys or issuers, or an issuer has an empty or
// duplicate name or an invalid key location.
func NewVerifier(realm string, own *Keys, others ...Issuer) (*Verifier, error) {
	v := &Verifier{realm: realm, sources: map[string]keyset.Source{}}
	if own != nil {
		v.sources[realm] = own.findKey
	}
	for _, i := range others { // names must be unique, so that no issuer can impersonate the store [A5]
		if _, duplicate := v.sources[i.Name]; duplicate || i.Name == "" {
			return nil, driver.Errorf(driver.ErrMisconfigured,
				"each issuer must have a unique name that differs from the realm; one is named %q", i.Name)
		}
		source, err := keyset.Open(i.Keys)
		if err != nil {
			return nil, driver.Errorf(driver.ErrMisconfigured,
				"the keys of the issuer %q can't be used: %w", i.Name, err)
		}
		v.sources[i.Name] = source
	}
	if realm == "" || len(v.sources) == 0 {
		return nil, driver.Errorf(driver.ErrMisconfigured,
			"a verifier needs the store's realm, and keys or at least one issuer")
	}
	return v, nil
}

// Issuers returns the sorted names of the other services whose grants the verifier accepts. A server uses them to find
// an operation by the ID of such a grant.
func (v *Verifier) Issuers() []string {
	if v == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v.sources)), func(name string) bool { return name == v.realm })
}

// Read returns a token's claims without verifying its signature, so the result is untrusted. It returns ErrInvalid for
// a malformed token.
func (v *Verifier) Read(token string) (driver.SignedGrant, error) {
	t, err := parseToken(token)
	return t.grant, err
}

// Verify returns a token's claims if it is a grant for this store, signed by a trusted issuer. It doesn't check expiry,
// which the store does on its own clock.
//
// Errors:
//   - ErrInvalid: the token isn't a complete grant.
//   - ErrRefused: the token is for another store, or none of the issuers signed it.
//   - ErrUnavailable: the issuer's keys can't be read now.
func (v *Verifier) Verify(ctx context.Context, token string) (driver.SignedGrant, error) {
	if v == nil || v.realm == "" {
		return driver.SignedGrant{}, driver.Errorf(driver.ErrMisconfigured,
			"this verifier accepts nothing; create one with jwtgrant.NewVerifier")
	}
	t, err := parseToken(token)
	if err != nil {
		return driver.SignedGrant{}, err
	}
	if t.grant.Realm != v.realm { // otherwise, one grant could be used once in each store [A1]
		return driver.SignedGrant{}, driver.Errorf(driver.ErrRefused,
			"the grant is for the realm %q; this store's realm is %q", t.grant.Realm, v.realm)
	}
	source, ok := v.sources[t.grant.Issuer]
	if !ok {
		option := audience.Text{Go: "jwtgrant.NewVerifier", Command: "grant_issuers in the server's configuration"}
		return driver.SignedGrant{}, driver.Errorf(driver.ErrRefused,
			"grants of the issuer %q aren't accepted; add it to %s", t.grant.Issuer, option.For(audience.Of(ctx)))
	}
	if err := source.Verify(ctx, t.grant.Issuer, token, t.jws); err != nil {
		return driver.SignedGrant{}, err
	}
	return t.grant, nil
}
