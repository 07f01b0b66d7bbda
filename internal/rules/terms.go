package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
)

// This file defines the conditions (terms) for admission: the insert that creates an operation and consumes its grant
// or idempotency key. Stores check them atomically with the insert, and View.Explain uses them to explain a rejection.
// PostgreSQL checks the same conditions in pgstore/sql/admit.sql.
//
// storetest/mutants_test.go plants bugs in a copy of this file, so the file must not depend on the rest of the package.

// A Term is one condition for admission.
type Term string

// The terms, in the order in which they are checked.
const (
	termStore    Term = "the request is for this store"
	termUnused   Term = "no operation has the ID"
	termForm     Term = "a key has no terms, and a grant has some"
	termGrant    Term = "the store has issued the grant"
	termCaller   Term = "the grant is for the caller"
	termIntent   Term = "the grant is for the intent"
	termEpoch    Term = "the grant wasn't invalidated"
	termIssued   Term = "the grant wasn't issued in the future"
	termLifetime Term = "the grant doesn't last too long"
	termExpiry   Term = "the grant hasn't expired"
	termApproved Term = "a guarded kind has the grant of a request"
)

// FailedTerm returns the first condition that op violates, or "" if op can be admitted. known is a snapshot of the
// records under op's ID. guarded is whether the store requires an approval request for op's kind. If it and op.Guarded
// are false, known.Request isn't read.
func FailedTerm(store *driver.Identity, op *driver.NewOperation, known driver.Known, guarded bool) Term {
	if op.StoreID != store.StoreID { // [A1]
		return termStore
	}
	if known.Operation != nil { // already used or revoked [A2]
		return termUnused
	}
	limits := effectiveLimits(store, known)
	failed := termForm
	switch {
	case op.Terms == driver.TermsNone && op.Use.IsKey():
		failed = ""
	case op.Terms == driver.TermsStored:
		failed = checkStoredGrant(op, known, limits)
	case op.Terms == driver.TermsSigned && !op.Use.IsKey():
		failed = checkSignedGrant(op, known, limits)
	}
	guarded = guarded || op.Guarded
	if failed == "" && guarded && !FromRequest(op.Terms, known) { // [Q5]
		return termApproved
	}
	return failed
}

// checkStoredGrant checks op against a grant that this store issued. The epoch's number increases whenever an operator
// invalidates all grants.
func checkStoredGrant(op *driver.NewOperation, known driver.Known, limits driver.GrantLimits) Term {
	grant := known.Grant
	switch {
	case grant == nil || grant.Use != op.Use: // [A5]
		return termGrant
	case !grant.For.SameIdentity(op.Caller): // [A9]
		return termCaller
	case grant.Intent != op.Intent: // [A9]
		return termIntent
	case grant.Epoch != known.Epoch.Number: // [A12]
		return termEpoch
	case isPastDeadline(grant.ExpiresAt, limits.AdmissionLeeway, known.Now): // [A4]
		return termExpiry
	}
	return ""
}

// checkSignedGrant checks the times of an external issuer's grant, which need the store's clock. The gate has already
// verified the signature, the caller, and the intent.
func checkSignedGrant(op *driver.NewOperation, known driver.Known, limits driver.GrantLimits) Term {
	switch {
	case op.IssuedAt.Before(known.Epoch.Since): // [A12]
		return termEpoch
	case op.IssuedAt.After(known.Now.Add(limits.IssueSkew)): // [A4]
		return termIssued
	case op.ExpiresAt.Sub(op.IssuedAt) > maxLifetimeAt(limits, op.IssuedAt): // [A4, P1]
		return termLifetime
	case isPastDeadline(op.ExpiresAt, limits.AdmissionLeeway, known.Now): // [A4]
		return termExpiry
	}
	return ""
}

// FromRequest reports whether an admission uses a stored grant that was created by approving an approval request.
func FromRequest(terms driver.Terms, known driver.Known) bool {
	if terms != driver.TermsStored || known.Grant == nil {
		return false
	}
	return known.Request != nil && known.Request.ApprovedAt.Equal(known.Grant.IssuedAt)
}

// GrantExpiry returns the expiry of op's grant, or zero for an idempotency key. op must have passed [FailedTerm].
func GrantExpiry(op *driver.NewOperation, known driver.Known) time.Time {
	switch op.Terms {
	case driver.TermsStored:
		return known.Grant.ExpiresAt
	case driver.TermsSigned:
		return op.ExpiresAt
	}
	return time.Time{}
}

// GrantLimitsOf returns the grant limits from a store's timings. former lists the values that MaxGrantLifetime had
// before it was increased.
func GrantLimitsOf(store *driver.Identity, former ...driver.FormerLifetime) *driver.GrantLimits {
	return &driver.GrantLimits{
		AdmissionLeeway:  store.Timings.AdmissionLeeway,
		IssueSkew:        store.Timings.IssueSkew,
		MaxGrantLifetime: store.Timings.MaxGrantLifetime,
		Former:           former,
	}
}

func effectiveLimits(store *driver.Identity, known driver.Known) driver.GrantLimits {
	if known.Limits != nil {
		return *known.Limits
	}
	return *GrantLimitsOf(store)
}

// maxLifetimeAt returns the maximum lifetime of a signed grant with the given issue time. An increase of the limit
// doesn't apply to earlier grants, because their operations may already have been purged.
func maxLifetimeAt(limits driver.GrantLimits, issued time.Time) time.Duration {
	longest := limits.MaxGrantLifetime
	for _, former := range limits.Former {
		if issued.Before(former.Before) {
			longest = min(longest, former.Max)
		}
	}
	return longest
}

func isPastDeadline(expiry time.Time, leeway time.Duration, now time.Time) bool {
	return !now.Before(expiry.Add(leeway))
}
