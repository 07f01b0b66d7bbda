package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/spelling"
)

// This file decides what a request hears if it starts no operation.

// View is a store as one gate can see it.
type View struct {
	Store  *driver.Identity
	Limits Limits
}

// Target is a request whose operation is known by its ID.
type Target struct {
	ID     driver.OperationID
	Use    driver.Use
	Caller driver.Caller
	Intent driver.Intent // Kind is empty if the request names no intent, and its grant wasn't read yet
	Terms  driver.Terms
	Signed driver.SignedGrant // of a signed grant
}

// Explain says why a request was not admitted, from what the store knows now [A7]. If the same caller
// made the same request before, it returns that operation. It doesn't know which kinds are guarded: if the error is
// ErrNotConfirmed and [FromRequest] is false, find that out next.
func (v View) Explain(t Target, k driver.Known) (driver.Operation, error) {
	if k.Operation != nil {
		return v.ExplainUsed(t, *k.Operation)
	}
	if t.Terms == driver.TermsStored && k.Grant != nil && !v.Limits.Allow(t.Caller.Tenant, k.Grant.Intent.Kind, t.Use.Issuer) { // [S1]
		return driver.Operation{}, NotFor(t.Caller, k.Grant.For, NotGranted(t.Use))
	}
	n := driver.NewOperation{
		StoreID: v.Store.StoreID, ID: t.ID, Use: t.Use, Intent: t.Intent, Caller: t.Caller,
		Terms: t.Terms, IssuedAt: t.Signed.IssuedAt, ExpiresAt: t.Signed.ExpiresAt,
	}
	failed := FailedTerm(v.Store, &n, k, false)
	if failed == "" { // the store has changed since it refused
		return driver.Operation{}, NotConfirmed(nil)
	}
	return driver.Operation{}, v.explainTerm(failed, t, k)
}

// explainTerm returns the refusal of a request that fails a term.
func (v View) explainTerm(failed Term, t Target, k driver.Known) error {
	limits := limitsOf(v.Store, k)
	switch failed {
	case termGrant:
		return v.WithoutGrant(t, k)
	case termCaller:
		return NotFor(t.Caller, k.Grant.For, NotGranted(t.Use))
	case termIntent:
		return WithTypes(k.Grant.Intent, t.Intent, Refused(ReasonIntent,
			"what was approved as %s differs from what this request asks for; nothing ran; ask for a new approval of what is wanted now",
			Quoted(t.Use.Name)))
	case termEpoch:
		return invalidated(t, k)
	case termIssued:
		return Refused(ReasonFuture,
			"the grant's issue time is more than %v ahead of the store's clock; check the issuer's clock", limits.IssueSkew)
	case termLifetime:
		return lastsTooLong(t.Signed, limits)
	case termExpiry:
		return expired(t.Use)
	}
	return NotGranted(t.Use)
}

func invalidated(t Target, k driver.Known) error {
	if t.Terms == driver.TermsStored {
		return Refused(ReasonEpoch,
			"grant %s was invalidated by an operator; issue the same approval again, or ask for it again", Quoted(t.Use.Name))
	}
	advice := "sign it again with the same ID"
	if t.Signed.ExpiresAt.Before(k.Now) { // its operation can have been deleted, and a new token would then run it again [P5]
		advice = "it has also expired, and may have been used; find out whether the action happened before you approve it again"
	}
	return Refused(ReasonEpoch, "the grant was issued at %s, and this store accepts none from before %s; %s",
		t.Signed.IssuedAt.Format(time.RFC3339), k.Epoch.Since.Format(time.RFC3339), advice)
}

func lastsTooLong(s driver.SignedGrant, limits driver.GrantLimits) error {
	lifetime := s.ExpiresAt.Sub(s.IssuedAt)
	if lifetime > limits.MaxGrantLifetime {
		return Refused(ReasonLifetime, "the grant lasts for %v; at most %v are allowed", lifetime, limits.MaxGrantLifetime)
	}
	return Refused(ReasonLifetime,
		"the grant lasts for %v, and at most %v were allowed when it was issued; sign it again with the same ID",
		lifetime, longestLifetime(limits, s.IssuedAt))
}

// ExplainUsed returns the operation under a request's ID if it is that request's, and otherwise the refusal.
func (v View) ExplainUsed(t Target, o driver.Operation) (driver.Operation, error) {
	same := Compare(v.Store.Secret, o, t.Use, t.Intent, t.Caller)
	switch {
	case !same.Use:
		return driver.Operation{}, driver.Errorf("", "operation %s has the ID of another grant or key; the store's rows are damaged", o.ID)
	case !same.Identity: // [S1]
		return driver.Operation{}, NotFor(t.Caller, o.Caller, NotGranted(t.Use))
	case !v.Limits.Allow(t.Caller.Tenant, o.Intent.Kind, t.Use.Issuer): // [S1]
		return driver.Operation{}, NotGranted(t.Use)
	case o.Status == driver.Revoked:
		return driver.Operation{}, revoked(o)
	case !same.Intent && t.Intent.Kind != "":
		return driver.Operation{}, WithTypes(o.Intent, t.Intent, KeyReused(t.Use)) // [B1]
	case !same.Session: // [M5]
		return driver.Operation{}, Refused(ReasonSession, "the caller's session changed since operation %s was started; read it with Status", o.ID)
	}
	return o, nil // [A8] also after the grant expired
}

// WithoutGrant returns the refusal of a request whose grant doesn't exist. Only its asker learns of a request for approval [S1].
func (v View) WithoutGrant(t Target, k driver.Known) error {
	if q := k.Request; q == nil || !q.For.SameIdentity(t.Caller) || !v.Limits.Allow(q.For.Tenant, q.Intent.Kind, q.Use.Issuer) {
		return NotGranted(t.Use)
	}
	return Refused(ReasonUnapproved, "%s isn't approved, and nothing ran; ask with the same ID until you get its grant", Quoted(t.Use.Name))
}

// Visible reports whether a caller may read an operation. An erased one is visible to the same identity.
func (v View) Visible(o driver.Operation, c driver.Caller) bool {
	return Compare(v.Store.Secret, o, o.Use, o.Intent, c).Identity && v.Limits.Allow(c.Tenant, o.Intent.Kind, o.Use.Issuer)
}

// OtherCaller is the cause of a refusal if the grant is for another caller. Only the log tells that [S1].
type OtherCaller struct {
	Refusal error // for the caller
	Alike   bool  // the names differ only by case, spaces, or invisible characters
}

// Error implements error.
func (OtherCaller) Error() string { return "the grant is for another caller" }

// NotFor adds its cause to a refusal, if the approved caller isn't the one who asks.
func NotFor(asks, approved driver.Caller, refusal error) error {
	if asks.SameIdentity(approved) {
		return refusal
	}
	return &driver.Error{Class: driver.ErrRefused, Reason: ReasonCaller, Text: refusal.Error(), Cause: OtherCaller{
		Refusal: refusal,
		Alike: spelling.Alike(asks.Principal, approved.Principal) && spelling.Alike(asks.Tenant, approved.Tenant) &&
			spelling.Alike(asks.IdentityProvider, approved.IdentityProvider),
	}}
}

// IsRefusal reports whether an error says that no admission would succeed now.
func IsRefusal(err error) bool {
	class := driver.ClassOf(err)
	return class == driver.ErrRefused || class == driver.ErrExpired || class == driver.ErrKeyReused
}
