package driver

import (
	"context"
	"time"
)

// SignedGrant holds the claims of a signed grant: a token that authorizes one caller to run one action.
type SignedGrant struct {
	Issuer    string
	ID        string
	Realm     string // the name of the only store that may accept it
	For       Caller // without scopes and generation
	Intent    Intent
	IssuedAt  time.Time
	ExpiresAt time.Time
}

// Verifier verifies signed grants. Package jwtgrant implements it for JSON Web Tokens.
type Verifier interface {
	// Verify checks the token's format, signature, and realm, and returns its claims. It doesn't check expiry, which
	// the store does on its own clock.
	//
	// Errors:
	//   - ErrInvalid: the token is malformed or incomplete.
	//   - ErrRefused: its signature, issuer, or realm isn't accepted.
	//   - ErrUnavailable: the keys can't be read now.
	Verify(ctx context.Context, token string) (SignedGrant, error)

	// Read returns the token's claims without verifying its signature, or ErrInvalid for a malformed token. Use the
	// result only to identify an operation, never to authorize one.
	Read(token string) (SignedGrant, error)
}

// Signer encodes a grant as a signed token. Package jwtgrant implements it for JSON Web Tokens.
type Signer interface {
	Sign(ctx context.Context, g SignedGrant) (string, error)
}
