// Package jwtgrant signs and verifies grants as JSON Web Tokens. A grant authorizes one caller to run one action once.
//
// To issue and accept signed grants in one application, open a key file and use it for both signing and verification:
//
//	keys, err := jwtgrant.OpenKeys("grants.keys")
//	verifier, err := jwtgrant.NewVerifier(store.Identity().Realm, keys)
//	gate, err := pawl.New(ctx, store, &pawl.Config{Verifier: verifier}, handlers...)
//	token, err := gate.IssueToken(ctx, keys, approval)
//
// You can revoke such a grant without its token: pass a pawl.Grant with its ID and its Tenant to gate.Revoke.
//
// # Grants from other issuers
//
// Another service, written in any language, can also issue grants. Pass it to [NewVerifier] as an [Issuer]. In Go, that
// service signs with [Keys.Sign] and publishes [Keys.PublicSet].
//
// The token is a signed JWT. Its header has alg (EdDSA, Ed25519, ES256, PS256, or RS256), typ (pawl-grant+jwt or
// application/pawl-grant+jwt), and kid (the key ID; optional if the issuer has only one key). Pawl ignores x5t and
// x5t#S256, and rejects other headers. Only the following claims are allowed, because an unknown claim could restrict
// the grant in a way that Pawl doesn't enforce:
//
//	iss                the issuer's name, as in Issuer.Name
//	aud                the name (realm) of the only store that may accept the grant
//	jti                the grant's ID; the issuer never uses it for another grant
//	sub                the principal that may use the grant
//	tenant             the principal's tenant; optional
//	identity_provider  the principal's identity provider; optional
//	kind, details      the approved intent; details is a JSON object
//	iat, exp           the times of issue and expiry, in whole seconds
//	nbf                optional, and not later than iat
package jwtgrant
