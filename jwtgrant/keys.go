package jwtgrant

import (
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/pawl-go/pawl/driver"
)

// Keys is a file of Ed25519 keys that sign and verify grants. Open one with [OpenKeys], and pass it to [NewVerifier].
//
// The file is read on every use, so changes take effect immediately in every process. If instances run on several
// hosts, each host needs a copy of the same file. [Keys.Rotate] and [Keys.Withdraw] replace the file, so call them as
// the operating system user that the instances run as.
type Keys struct {
	path  string
	cache atomic.Pointer[parsedFile]
}

// Key describes one key in a key file.
type Key struct {
	ID    string
	State string    // "next" (signs after the next rotation), "signing", or "old" (only verifies)
	Since time.Time // when the key entered this state
}

var _ driver.Signer = (*Keys)(nil)

// OpenKeys opens a key file, and creates it if it doesn't exist. Only its owner may write to it, and
// only the owner and the group may read it.
//
// If the file can't be used, the error is ErrMisconfigured or ErrUnavailable.
func OpenKeys(path string) (*Keys, error) {
	k := &Keys{path: path}
	if err := k.createFile(); err != nil {
		return nil, err
	}
	if _, err := k.readKeys(); err != nil {
		return nil, err
	}
	return k, nil
}

// List returns the keys, oldest first.
func (k *Keys) List() ([]Key, error) {
	stored, err := k.readKeys()
	if err != nil {
		return nil, err
	}
	keys := make([]Key, len(stored))
	for i, s := range stored {
		keys[i] = Key{ID: s.JWK.KeyID, State: s.State, Since: s.Since}
	}
	return keys, nil
}

// Rotate promotes the next key to signing key, and generates a new next key. Grants signed with the previous key stay
// valid. If other hosts have copies of the file, update them before you rotate again.
func (k *Keys) Rotate() error {
	return k.updateKeys(func(keys []storedKey) ([]storedKey, error) {
		return append(keys, newKey()), nil
	})
}

// Withdraw deletes a key, so that all tokens signed with it are rejected. If it was the signing key or the next key,
// another key replaces it.
//
// That includes the retry of a grant that has already run its action, so check a rejected token with Gate.Status, which
// needs no key. Withdraw an old key only when callers no longer retry its grants, which can be long after they expire.
// Withdraw a key that may be compromised at once. If the file may have leaked, withdraw all of its keys.
//
// Withdraw returns ErrNotFound if the ID is unknown.
func (k *Keys) Withdraw(id string) error {
	return k.updateKeys(func(keys []storedKey) ([]storedKey, error) {
		rest := slices.DeleteFunc(keys, func(s storedKey) bool { return s.JWK.KeyID == id })
		if len(rest) == len(keys) {
			return nil, driver.Errorf(driver.ErrNotFound, "%s has no key %q; List returns its keys", k.path, id)
		}
		return rest, nil
	})
}

// PublicSet returns the public keys as a JWK set in JSON. Publish it for services that verify these
// grants and don't have the file.
func (k *Keys) PublicSet() ([]byte, error) {
	set, err := k.publicKeys()
	if err != nil {
		return nil, err
	}
	return json.Marshal(set)
}

func (k *Keys) publicKeys() (jose.JSONWebKeySet, error) {
	stored, err := k.readKeys()
	set := jose.JSONWebKeySet{Keys: make([]jose.JSONWebKey, len(stored))}
	for i, s := range stored {
		set.Keys[i] = s.JWK.Public()
	}
	return set, err
}

func (k *Keys) findKey(_ context.Context, id string) ([]jose.JSONWebKey, error) {
	set, err := k.publicKeys()
	return set.Key(id), err
}

// Sign returns g as a signed token. pawl.Gate.IssueToken calls it for you. An external issuer calls it directly, with
// its own name as g.Issuer, and an ID that it never uses for another grant.
//
// Sign rounds times down to whole seconds. It returns ErrInvalid if no verifier would accept the token.
func (k *Keys) Sign(_ context.Context, g driver.SignedGrant) (string, error) {
	keys, err := k.readKeys()
	if err != nil {
		return "", err
	}
	payload, err := json.Marshal(claims{
		Issuer: g.Issuer, Realm: audienceClaim(g.Realm), ID: g.ID,
		Principal: g.For.Principal, Tenant: g.For.Tenant, IdentityProvider: g.For.IdentityProvider,
		Kind: g.Intent.Kind, Details: json.RawMessage(g.Intent.Details),
		IssuedAt: unixTime(g.IssuedAt.Unix()), ExpiresAt: unixTime(g.ExpiresAt.Unix()),
	})
	if err != nil {
		return "", invalidf("the details of the grant must be a JSON object")
	}
	text, err := signPayload(keys[len(keys)-2].JWK, payload)
	if err != nil {
		return "", err
	}
	// Parse the token back, and check that it represents g exactly, apart from canonicalization and rounding.
	t, err := parseToken(text)
	if err != nil {
		return "", err
	}
	g.Intent.Details, g.IssuedAt, g.ExpiresAt = t.grant.Intent.Details, t.grant.IssuedAt, t.grant.ExpiresAt
	if !reflect.DeepEqual(t.grant, g) { // for example, json.Marshal replaces invalid UTF-8
		return "", invalidf("a signed grant must be valid UTF-8, without scopes and generation")
	}
	return text, nil
}

func signPayload(key jose.JSONWebKey, payload []byte) (string, error) {
	signer, err := jose.NewSigner(
		jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, new(jose.SignerOptions).WithType(tokenType))
	if err != nil {
		return "", err
	}
	jws, err := signer.Sign(payload)
	if err != nil {
		return "", err
	}
	return jws.CompactSerialize()
}
