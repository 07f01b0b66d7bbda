package rules

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/pawl-go/pawl/driver"
)

// OperationID computes the ID of the operation that uses a grant or key [A2]. For a grant, it depends on
// nothing but the grant; for a key, on the caller's identity and the key.
func OperationID(secret [32]byte, u driver.Use, c driver.Caller) driver.OperationID {
	var sum [sha256.Size]byte
	if u.IsKey() {
		sum = KeyedHash(secret, "key", c.IdentityProvider, c.Tenant, c.Principal, u.Name)
	} else {
		sum = KeyedHash(secret, "grant", u.Issuer, u.Namespace, u.Name)
	}
	id := driver.OperationID(sum[:16])
	id[6] = id[6]&0x0f | 0x40 // the form of a random UUID, version 4
	id[8] = id[8]&0x3f | 0x80
	return id
}

// GrantOperationID returns the ID of the operation that uses a grant which the store issued.
func GrantOperationID(store driver.Identity, tenant, id string) driver.OperationID {
	return OperationID(store.Secret, driver.Use{Issuer: store.Realm, Namespace: tenant, Name: id}, driver.Caller{})
}

// KeyedHash is an HMAC-SHA-256 over fields, each after its length, so that ("ab", "c") and ("a", "bc")
// differ [A5].
//
// It is written out, because crypto/hmac allocates as much as a fifth of an operation.
func KeyedHash(secret [32]byte, fields ...string) [sha256.Size]byte {
	inner, outer := make([]byte, sha256.BlockSize, 512), [sha256.BlockSize + sha256.Size]byte{}
	copy(inner, secret[:])
	for i := range inner {
		inner[i], outer[i] = inner[i]^0x36, inner[i]^0x5c
	}
	for _, f := range fields {
		inner = append(binary.BigEndian.AppendUint64(inner, uint64(len(f))), f...)
	}
	sum := sha256.Sum256(inner)
	copy(outer[sha256.BlockSize:], sum[:])
	return sha256.Sum256(outer[:])
}

// The hashes of an erased operation, 32 bytes each, in this order.
const (
	erasedUse = iota
	erasedIntent
	erasedIdentity
	erasedCaller
)

// RequestHashes returns what remains of an operation that is erased: enough to recognize the same
// request.
func RequestHashes(secret [32]byte, u driver.Use, i driver.Intent, c driver.Caller) []byte {
	var all []byte
	for _, fields := range [][]string{
		{"use", u.Issuer, u.Namespace, u.Name},
		{"intent", i.Kind, i.Details},
		{"identity", c.IdentityProvider, c.Tenant, c.Principal},
		append([]string{"caller", c.Generation}, c.Scopes...),
	} {
		h := KeyedHash(secret, fields...)
		all = append(all, h[:]...)
	}
	return all
}

// Match says in which respects an operation equals a request.
type Match struct{ Use, Intent, Identity, Session bool }

// Compare compares an operation with a request, also after the operation was erased.
func Compare(secret [32]byte, o driver.Operation, u driver.Use, i driver.Intent, c driver.Caller) Match {
	if o.Erased != nil {
		given := RequestHashes(secret, u, i, c)
		same := func(part int) bool {
			from, to := part*sha256.Size, (part+1)*sha256.Size
			return len(o.Erased) >= to && hmac.Equal(o.Erased[from:to], given[from:to])
		}
		return Match{same(erasedUse), same(erasedIntent), same(erasedIdentity), same(erasedCaller)}
	}
	return Match{
		Use:      o.Use == u,
		Intent:   o.Intent == i,
		Identity: o.Caller.SameIdentity(c),
		Session:  sameSession(o.Caller, c),
	}
}

// sameSession reports whether two callers have the same scopes and generation.
func sameSession(a, b driver.Caller) bool {
	return a.Generation == b.Generation && slices.Equal(a.Scopes, b.Scopes)
}
