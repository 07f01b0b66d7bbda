package core

import (
	"cmp"
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Under is what a request runs under: a grant of this store by its name, a signed grant, or a key.
type Under struct {
	Type   UnderType
	Tenant string // of a named grant; the default is the caller's
	Name   string // the grant's ID, the token, or the key
}

// UnderType is the type of an Under. The zero value is invalid.
type UnderType uint8

// The types of an Under.
const (
	UnderGrant UnderType = iota + 1
	UnderToken
	UnderKey
)

// Request asks for one operation. Without an intent, its Kind is empty.
type Request struct {
	Under  Under
	Caller driver.Caller
	Intent driver.Intent
}

// verify finds the operation that a request may start. It writes nothing [A9].
func (g *Gate) verify(ctx context.Context, r Request) (rules.Target, error) {
	t, err := g.name(r, func(token string) (driver.SignedGrant, error) { return g.verifier.Verify(ctx, token) })
	if driver.ClassOf(err) == driver.ErrUnavailable {
		err = rules.NotConfirmed(err) // the keys can't be read now
	}
	if err != nil {
		return rules.Target{}, err
	}
	if t.Signed.Issuer != "" {
		if t.Signed.Realm != g.identity.Realm { // [A1]
			return rules.Target{}, rules.Refused(rules.ReasonRealm, "the grant is for the realm %s; this store's realm is %s", rules.Quoted(t.Signed.Realm), rules.Quoted(g.identity.Realm))
		}
		if !t.Signed.For.SameIdentity(t.Caller) {
			return t, rules.NotFor(t.Caller, t.Signed.For, rules.Refused(rules.ReasonCaller, "the grant is for another caller"))
		}
		if r.Intent.Kind != "" && r.Intent != t.Signed.Intent {
			return rules.Target{}, rules.WithTypes(t.Signed.Intent, r.Intent, rules.Refused(rules.ReasonIntent, "what was approved differs from what this request asks for; nothing ran; ask for a new approval of what is wanted now"))
		}
		t.Intent = t.Signed.Intent
	}
	if r.Under.Type == UnderKey && t.Intent.Kind == "" {
		return rules.Target{}, driver.Errorf(driver.ErrInvalid, "a request under a key must have an intent")
	}
	return t, nil
}

// name finds the operation that a request means. read returns what a token says.
func (g *Gate) name(r Request, read func(token string) (driver.SignedGrant, error)) (rules.Target, error) {
	caller, err := rules.NormalCaller(r.Caller)
	if err != nil {
		return rules.Target{}, err
	}
	t := rules.Target{Caller: caller, Intent: r.Intent, Terms: driver.TermsStored}
	switch r.Under.Type {
	case UnderKey:
		t.Terms, t.Use, err = driver.TermsNone, driver.Use{Name: r.Under.Name}, rules.CheckID("the key", r.Under.Name)
	case UnderGrant:
		t.Use, err = g.ownGrant(cmp.Or(r.Under.Tenant, caller.Tenant), r.Under.Name)
	case UnderToken:
		t.Signed, err = g.read(r.Under.Name, read)
		t.Use = driver.Use{Issuer: t.Signed.Issuer, Name: t.Signed.ID}
		if t.Signed.Issuer == g.identity.Realm { // [A5] only this store's own grants have a namespace
			t.Use.Namespace = t.Signed.For.Tenant
		} else {
			t.Terms = driver.TermsSigned
		}
	default:
		err = driver.Errorf(driver.ErrInvalid, "the request must say in Under which grant, token, or key it uses")
	}
	if err != nil {
		return rules.Target{}, err
	}
	t.ID = rules.OperationID(g.identity.Secret, t.Use, t.Caller)
	return t, nil
}

func (g *Gate) ownGrant(tenant, id string) (driver.Use, error) {
	if err := rules.CheckOptionalID("the grant's tenant", tenant); err != nil {
		return driver.Use{}, err
	}
	return driver.Use{Issuer: g.identity.Realm, Namespace: tenant, Name: id}, rules.CheckID("the grant's ID", id)
}

// read returns what a token says, if it is complete.
func (g *Gate) read(token string, read func(string) (driver.SignedGrant, error)) (driver.SignedGrant, error) {
	if g.verifier == nil {
		return driver.SignedGrant{}, driver.Errorf(driver.ErrInvalid, "this gate accepts no signed grants; set Config.Verifier")
	}
	s, err := read(token)
	if err != nil {
		return driver.SignedGrant{}, err
	}
	caller, err := rules.NormalCaller(s.For)
	if err == nil {
		err = cmp.Or(rules.CheckID("the grant's issuer", s.Issuer), rules.CheckID("the grant's ID", s.ID))
	}
	if err == nil {
		s.Intent, err = rules.NewIntent(s.Intent.Kind, []byte(s.Intent.Details))
	}
	if err == nil && !s.ExpiresAt.After(s.IssuedAt) {
		err = driver.Errorf(driver.ErrInvalid, "the grant must expire after it was issued")
	}
	s.For = driver.Caller{IdentityProvider: caller.IdentityProvider, Tenant: caller.Tenant, Principal: caller.Principal}
	return s, err
}
