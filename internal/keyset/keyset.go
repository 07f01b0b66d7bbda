// Package keyset loads a token issuer's public keys from a JWK set, and verifies JWT signatures with them. It doesn't
// check claims such as the expiry or the audience; its callers do.
//
// Start with keyset.go: [Open] returns an issuer's [Source], [Parse] parses a token, and [Source.Verify] checks its
// signature. remote.go fetches and caches a set from a URL.
package keyset

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	strictjson "github.com/go-jose/go-jose/v4/json"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/secret"
	"github.com/pawl-go/pawl/internal/text/lookalike"
)

const (
	// MaxToken is the maximum size, in bytes, of a token that Parse accepts.
	MaxToken = 32 << 10

	// ed25519Name is the name that RFC 9864 gives to EdDSA with the only curve that Pawl accepts.
	ed25519Name = "Ed25519"

	keyRequirements = "a key must be Ed25519, P-256, or RSA of 2048 to 4096 bits, " +
		"and its set must not contain a private key"
)

// Source looks up one issuer's public keys by key ID (kid). It returns no keys and a nil error if the issuer has no
// such key. An error means that it currently can't determine whether the key exists.
type Source func(ctx context.Context, id string) ([]jose.JSONWebKey, error)

// Open returns a Source for the JWK set at location, which is a file path or an https URL. Plain http is allowed only
// for loopback hosts. Open doesn't read the set: a file is read on every lookup, and a URL is fetched on demand and
// cached.
func Open(location string) (Source, error) {
	if !strings.Contains(location, "://") {
		if location == "" {
			return nil, errors.New("the keys must be an https URL or the path of a file")
		}
		return keyFile(location).find, nil
	}
	u, err := url.Parse(location)
	if err != nil {
		return nil, fmt.Errorf("%q isn't a valid URL%s", secret.RedactURL(location), lookalike.Hint(location))
	}
	ip := net.ParseIP(u.Hostname())
	local := u.Hostname() == "localhost" || ip != nil && ip.IsLoopback()
	if u.Hostname() == "" || u.Scheme != "https" && !(u.Scheme == "http" && local) {
		return nil, fmt.Errorf("%s must be an https URL, because anyone who can alter the keys can forge tokens",
			secret.RedactURL(location))
	}
	return newRemoteKeySet(location).find, nil
}

// Parse parses a JWT in compact form, without verifying it. Don't trust its content until [Source.Verify] returns nil.
// The error is ErrInvalid if the token is too large, is malformed, or uses an unsupported algorithm.
func Parse(token string) (*jose.JSONWebSignature, error) { return ParseUpTo(token, MaxToken) }

// ParseUpTo is like Parse, but accepts tokens of up to limit bytes.
func ParseUpTo(token string, limit int) (*jose.JSONWebSignature, error) {
	if len(token) > limit {
		return nil, driver.Errorf(driver.ErrInvalid,
			"the token has %d bytes; at most %d are allowed", len(token), limit)
	}
	jws, err := jose.ParseSignedCompact(token,
		[]jose.SignatureAlgorithm{jose.EdDSA, ed25519Name, jose.ES256, jose.PS256, jose.RS256})
	if err != nil { // don't wrap err, because its message can quote the token
		return nil, driver.Errorf(driver.ErrInvalid,
			"the token must be a JWT in compact form, signed with EdDSA (Ed25519), ES256, PS256, or RS256")
	}
	return jws, nil
}

// Verify returns nil if one of the source's keys signed the token. Otherwise, it returns ErrRefused, or ErrUnavailable
// if the keys can't be read. jws must be the result of parsing token. issuer is used only in error messages.
func (s Source) Verify(ctx context.Context, issuer, token string, jws *jose.JSONWebSignature) error {
	id := jws.Signatures[0].Protected.KeyID
	keys, err := s(ctx, id)
	if err != nil {
		return &driver.Error{
			Class: driver.ErrUnavailable, Cause: err,
			Text: fmt.Sprintf("the keys of the issuer %q can't be read now; try again in a few seconds", issuer),
		}
	}
	for _, k := range keys {
		if isSignedBy(k, token, jws) {
			return nil
		}
	}
	if len(keys) == 0 && id == "" {
		return driver.Errorf(driver.ErrRefused,
			"the token has no kid, so the issuer %q must have exactly one usable key; %s", issuer, keyRequirements)
	}
	if len(keys) == 0 {
		return driver.Errorf(driver.ErrRefused, "the issuer %q has no usable key %.80q; %s",
			issuer, id, keyRequirements)
	}
	return driver.Errorf(driver.ErrRefused, "the token's signature isn't from the issuer %q", issuer)
}

// isSignedBy reports whether k verifies the token's signature. A key that specifies an algorithm is valid only for that
// algorithm, with EdDSA and Ed25519 counting as the same.
func isSignedBy(k jose.JSONWebKey, token string, jws *jose.JSONWebSignature) bool {
	algorithm := jws.Signatures[0].Protected.Algorithm
	if k.Algorithm != "" && k.Algorithm != algorithm &&
		!(isEd25519Algorithm(k.Algorithm) && isEd25519Algorithm(algorithm)) {
		return false
	}
	if public, ok := k.Key.(ed25519.PublicKey); ok && algorithm == ed25519Name {
		k.Key = ed25519Verifier(public)
	}
	if _, err := jws.Verify(k.Key); err != nil {
		return false
	}
	public, ok := k.Key.(*rsa.PublicKey)
	if !ok || algorithm != string(jose.PS256) {
		return true
	}
	// go-jose accepts any PSS salt length, but RFC 7518 requires it to equal the hash length, so verify again.
	digest := sha256.Sum256([]byte(token[:strings.LastIndexByte(token, '.')]))
	salt := &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash}
	return rsa.VerifyPSS(public, crypto.SHA256, digest[:], jws.Signatures[0].Signature, salt) == nil
}

func isEd25519Algorithm(algorithm string) bool {
	return algorithm == string(jose.EdDSA) || algorithm == ed25519Name
}

// An ed25519Verifier verifies tokens whose algorithm is "Ed25519". go-jose supports it only under the name "EdDSA".
type ed25519Verifier ed25519.PublicKey

// VerifyPayload implements jose.OpaqueVerifier.
func (k ed25519Verifier) VerifyPayload(payload, signature []byte, _ jose.SignatureAlgorithm) error {
	return ed25519.VerifyWithOptions(ed25519.PublicKey(k), payload, signature, &ed25519.Options{})
}

// selectKeys returns the keys with the given ID. A token can omit the ID if the set has only one key (OpenID Connect
// Core, section 10.1).
func selectKeys(set jose.JSONWebKeySet, id string) []jose.JSONWebKey {
	if id == "" && len(set.Keys) == 1 {
		return set.Keys
	}
	return set.Key(id)
}

// parseKeySet returns the usable keys of a JWK set, or no keys at all if the set contains a private key. It returns an
// error only if raw isn't a JWK set, for example because it is truncated.
//
// A set without usable keys isn't an error. It means that the issuer has withdrawn its keys, and an error would leave
// the cached keys in use.
func parseKeySet(raw []byte) (jose.JSONWebKeySet, error) {
	var document map[string]json.RawMessage
	var rawKeys []json.RawMessage
	if json.Unmarshal(raw, &document) != nil || json.Unmarshal(document["keys"], &rawKeys) != nil {
		return jose.JSONWebKeySet{}, errors.New("it must be a JWK set: a JSON object with a list of keys")
	}
	var set jose.JSONWebKeySet
	for _, rawKey := range rawKeys {
		var private struct {
			D json.RawMessage `json:"d"`
		}
		if json.Unmarshal(rawKey, &private) == nil && private.D != nil {
			return jose.JSONWebKeySet{}, nil // anyone who can read the set can sign with this private key
		}
		if k, err := parseKey(rawKey); err == nil && isUsable(k) {
			set.Keys = append(set.Keys, k)
		}
	}
	return set, nil
}

// parseKey parses a JWK, using only the fields needed to verify a signature. go-jose would otherwise reject a valid key
// because of a malformed certificate or thumbprint, or because its numbers use standard base64 instead of base64url.
func parseKey(raw []byte) (k jose.JSONWebKey, err error) {
	var fields map[string]any
	if err := strictjson.Unmarshal(raw, &fields); err != nil { // rejects duplicate field names
		return k, err
	}
	needed := map[string]any{}
	for _, name := range []string{"kty", "kid", "use", "alg", "crv"} {
		needed[name] = fields[name]
	}
	base64URL := strings.NewReplacer("+", "-", "/", "_")
	for _, name := range []string{"n", "e", "x", "y"} {
		if number, ok := fields[name].(string); ok {
			needed[name] = base64URL.Replace(strings.TrimRight(number, "="))
		}
	}
	if raw, err = json.Marshal(needed); err == nil {
		err = k.UnmarshalJSON(raw)
	}
	return k, err
}

// isUsable reports whether k is a signature key of a supported type and strength.
func isUsable(k jose.JSONWebKey) bool {
	if k.Use != "" && k.Use != "sig" {
		return false
	}
	switch key := k.Key.(type) {
	case ed25519.PublicKey:
		return true
	case *ecdsa.PublicKey:
		return key.Curve == elliptic.P256()
	case *rsa.PublicKey:
		return key.N.BitLen() >= 2048 && !hasROCAFingerprint(key.N) // go-jose rejects more than 4096 bits
	}
	return false
}

// hasROCAFingerprint reports whether the RSA modulus n appears vulnerable to ROCA (CVE-2017-15361). The affected chips
// generated primes that are powers of 65537 modulo each small prime, and such keys can be factored. The false positive
// rate is one in 200 million.
func hasROCAFingerprint(n *big.Int) bool {
	for _, p := range []int64{11, 13, 17, 19, 37, 53, 61, 71, 73, 79, 97, 103, 107, 109, 127, 151, 157} {
		remainder := new(big.Int).Mod(n, big.NewInt(p)).Int64()
		power := int64(1)
		for power != remainder {
			power = power * 65537 % p
			if power == 1 {
				return false // the powers have cycled without matching the remainder
			}
		}
	}
	return true
}

// keyFile is the path of a JWK set.
type keyFile string

func (f keyFile) find(_ context.Context, id string) ([]jose.JSONWebKey, error) {
	raw, err := secret.ReadText(string(f))
	if err != nil {
		return nil, err
	}
	set, err := parseKeySet(raw)
	return selectKeys(set, id), err
}

// ClockLeeway is how far an identity provider's clock may differ from this process's clock when a token is verified.
const ClockLeeway = 30 * time.Second
