// Package keyset finds the public keys of those who sign tokens, and verifies signatures with them.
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
	"github.com/pawl-go/pawl/internal/spelling"
)

const (
	// MaxToken is the size of the longest token that Parse reads.
	MaxToken = 32 << 10

	// ed25519Name is the name that RFC 9864 gives to EdDSA with the only curve that Pawl accepts.
	ed25519Name = "Ed25519"

	usableKeys = "a key must be Ed25519, P-256, or RSA of 2048 to 4096 bits, and its set must not contain a private key"
)

// Source finds the public keys of one issuer by their ID. It returns none if the issuer has no such key, and
// an error if that can't be found out now.
type Source func(ctx context.Context, id string) ([]jose.JSONWebKey, error)

// Open returns the keys of a JWK set, which is in a file or behind an https URL. A file is read at each use.
func Open(location string) (Source, error) {
	if !strings.Contains(location, "://") {
		if location == "" {
			return nil, errors.New("the keys must be an https URL or the path of a file")
		}
		return keyFile(location).find, nil
	}
	u, err := url.Parse(location)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, spelling.Hint(location))
	}
	ip := net.ParseIP(u.Hostname())
	local := u.Hostname() == "localhost" || ip != nil && ip.IsLoopback()
	if u.Hostname() == "" || u.Scheme != "https" && !(u.Scheme == "http" && local) {
		return nil, fmt.Errorf("%s must be an https URL, because who can change the keys can sign anything", u.Redacted())
	}
	return newKeyURL(location).find, nil
}

// Parse reads a token in compact form. Nothing in it is trusted until Verify returned nil.
func Parse(token string) (*jose.JSONWebSignature, error) { return ParseUpTo(token, MaxToken) }

// ParseUpTo is Parse with another limit for the token's size.
func ParseUpTo(token string, limit int) (*jose.JSONWebSignature, error) {
	if len(token) > limit {
		return nil, driver.Errorf(driver.ErrInvalid, "the token has %d bytes; at most %d are allowed", len(token), limit)
	}
	jws, err := jose.ParseSignedCompact(token, []jose.SignatureAlgorithm{jose.EdDSA, ed25519Name, jose.ES256, jose.PS256, jose.RS256})
	if err != nil { // its text can quote the token
		return nil, driver.Errorf(driver.ErrInvalid, "the token must be a JWT in compact form, signed with EdDSA (Ed25519), ES256, PS256, or RS256")
	}
	return jws, nil
}

// Verify returns nil if the issuer signed the token. Otherwise, the error is ErrRefused, or ErrUnavailable if
// the keys can't be read now.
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
		if signedBy(k, token, jws) {
			return nil
		}
	}
	if len(keys) == 0 && id == "" {
		return driver.Errorf(driver.ErrRefused, "the token has no kid, so the issuer %q must have exactly one usable key; %s", issuer, usableKeys)
	}
	if len(keys) == 0 {
		return driver.Errorf(driver.ErrRefused, "the issuer %q has no usable key %.80q; %s", issuer, id, usableKeys)
	}
	return driver.Errorf(driver.ErrRefused, "the token's signature isn't from the issuer %q", issuer)
}

// signedBy verifies a signature. A key that names an algorithm is only for that one.
func signedBy(k jose.JSONWebKey, token string, jws *jose.JSONWebSignature) bool {
	algorithm := jws.Signatures[0].Protected.Algorithm
	if k.Algorithm != "" && k.Algorithm != algorithm && !(edwards(k.Algorithm) && edwards(algorithm)) {
		return false
	}
	if public, ok := k.Key.(ed25519.PublicKey); ok && algorithm == ed25519Name {
		k.Key = edwardsKey(public)
	}
	if _, err := jws.Verify(k.Key); err != nil {
		return false
	}
	public, ok := k.Key.(*rsa.PublicKey)
	if !ok || algorithm != string(jose.PS256) {
		return true
	}
	// go-jose accepts any length of the salt. RFC 7518 requires that of the hash.
	digest := sha256.Sum256([]byte(token[:strings.LastIndexByte(token, '.')]))
	salt := &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash}
	return rsa.VerifyPSS(public, crypto.SHA256, digest[:], jws.Signatures[0].Signature, salt) == nil
}

func edwards(algorithm string) bool {
	return algorithm == string(jose.EdDSA) || algorithm == ed25519Name
}

// edwardsKey verifies the algorithm Ed25519, which go-jose knows only as EdDSA.
type edwardsKey ed25519.PublicKey

// VerifyPayload implements jose.OpaqueVerifier.
func (k edwardsKey) VerifyPayload(payload, signature []byte, _ jose.SignatureAlgorithm) error {
	return ed25519.VerifyWithOptions(ed25519.PublicKey(k), payload, signature, &ed25519.Options{})
}

// named returns the keys with an ID. A token needn't name the only key of a set (OpenID Connect Core 10.1).
func named(set jose.JSONWebKeySet, id string) []jose.JSONWebKey {
	if id == "" && len(set.Keys) == 1 {
		return set.Keys
	}
	return set.Key(id)
}

// parse returns the usable keys of a JWK set. An error means that raw isn't a JWK set, for example
// because it is incomplete. A set without usable keys isn't an error: the issuer withdrew its keys, and
// that must take effect.
func parse(raw []byte) (jose.JSONWebKeySet, error) {
	var document map[string]json.RawMessage
	var members []json.RawMessage
	if json.Unmarshal(raw, &document) != nil || json.Unmarshal(document["keys"], &members) != nil {
		return jose.JSONWebKeySet{}, errors.New("it must be a JWK set: a JSON object with a list of keys")
	}
	var set jose.JSONWebKeySet
	for _, member := range members {
		var private struct {
			D json.RawMessage `json:"d"`
		}
		if json.Unmarshal(member, &private) == nil && private.D != nil {
			return jose.JSONWebKeySet{}, nil // anybody can sign with it
		}
		if k, err := parseKey(member); err == nil && usable(k) {
			set.Keys = append(set.Keys, k)
		}
	}
	return set, nil
}

// parseKey reads only the members that a signature needs. go-jose would refuse a good key for a flaw in its certificate or
// thumbprint, and for numbers in ordinary base64.
func parseKey(raw []byte) (k jose.JSONWebKey, err error) {
	var members map[string]any
	if err := strictjson.Unmarshal(raw, &members); err != nil { // it refuses repeated names
		return k, err
	}
	needed := map[string]any{}
	for _, name := range []string{"kty", "kid", "use", "alg", "crv"} {
		needed[name] = members[name]
	}
	base64URL := strings.NewReplacer("+", "-", "/", "_")
	for _, name := range []string{"n", "e", "x", "y"} {
		if number, ok := members[name].(string); ok {
			needed[name] = base64URL.Replace(strings.TrimRight(number, "="))
		}
	}
	if raw, err = json.Marshal(needed); err == nil {
		err = k.UnmarshalJSON(raw)
	}
	return k, err
}

func usable(k jose.JSONWebKey) bool {
	if k.Use != "" && k.Use != "sig" {
		return false
	}
	switch key := k.Key.(type) {
	case ed25519.PublicKey:
		return true
	case *ecdsa.PublicKey:
		return key.Curve == elliptic.P256()
	case *rsa.PublicKey:
		return key.N.BitLen() >= 2048 && !factorable(key.N) // go-jose refuses more than 4096 bits
	}
	return false
}

// factorable reports whether a modulus has the fingerprint of ROCA (CVE-2017-15361): some chips made
// primes that are powers of 65537 modulo each small prime, and such keys can be factored. Of other
// moduli, one in 200 million looks the same.
func factorable(n *big.Int) bool {
	for _, p := range []int64{11, 13, 17, 19, 37, 53, 61, 71, 73, 79, 97, 103, 107, 109, 127, 151, 157} {
		rest := new(big.Int).Mod(n, big.NewInt(p)).Int64()
		power := int64(1)
		for power != rest {
			power = power * 65537 % p
			if power == 1 {
				return false // these are all powers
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
	set, err := parse(raw)
	return named(set, id), err
}

// ClockLeeway is how far an identity provider's clock may differ from this process's clock when a token is verified.
const ClockLeeway = 30 * time.Second
