// Package granttest signs grants as another service does.
package granttest

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/jwtgrant"
	"github.com/pawl-go/pawl/timings"
)

// An Issuer is a service that signs grants.
type Issuer struct {
	Name       string
	PublicKeys string // the path of its JWK set
	keys       *jwtgrant.Keys
}

// NewIssuer returns an issuer with new keys, which it saves in an empty directory.
func NewIssuer(name, dir string) (*Issuer, error) {
	keys, err := jwtgrant.OpenKeys(filepath.Join(dir, "issuer.keys"))
	if err != nil {
		return nil, err
	}
	public, err := keys.PublicSet()
	if err != nil {
		return nil, err
	}
	i := &Issuer{Name: name, PublicKeys: filepath.Join(dir, "jwks.json"), keys: keys}
	return i, os.WriteFile(i.PublicKeys, public, 0o600)
}

// Sign returns g as a token of this issuer. Without an expiry, the grant lasts for an hour after g.IssuedAt.
func (i *Issuer) Sign(ctx context.Context, g driver.SignedGrant) (string, error) {
	g.Issuer = i.Name
	if g.ExpiresAt.IsZero() {
		g.ExpiresAt = g.IssuedAt.Add(time.Hour)
	}
	return i.keys.Sign(ctx, g)
}

// FirstIssueTime returns an issue time that a store with the default IssueSkew accepts, if it existed at created. Such
// a store rejects grants from its first seconds, and those from too far in the future, so this can block for a second.
func FirstIssueTime(created time.Time) time.Time {
	nextSecond := created.Truncate(time.Second).Add(time.Second) // a token's times are whole seconds
	time.Sleep(time.Until(nextSecond))
	return nextSecond.Add(timings.Timings{}.Filled().IssueSkew)
}
