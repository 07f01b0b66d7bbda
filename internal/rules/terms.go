package rules

import (
	"time"

	"github.com/pawl-go/pawl/driver"
)

// This file has the terms of admission. Each store decides by them, and so does the explanation of a refusal. PostgreSQL
// checks the same terms in the statements pgstore/sql/admit_*.sql.
//
// The test of storetest plants mistakes in a copy of this file, so it uses nothing else of this package.

// Term is one condition of an admission.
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

// FailedTerm returns the first term that forbids an admission, or "" if all terms hold. k is what the store knows under
// the operation's ID. guarded says whether the operation's kind is guarded; if it isn't, k.Request isn't read.
func FailedTerm(store *driver.Identity, n *driver.NewOperation, k driver.Known, guarded bool) Term {
	if n.StoreID != store.StoreID { // [A1]
		return termStore
	}
	if k.Operation != nil { // one row, one use [A2]
		return termUnused
	}
	limits := limitsOf(store, k)
	failed := termForm
	switch {
	case n.Terms == driver.TermsNone && n.Use.IsKey():
		failed = ""
	case n.Terms == driver.TermsStored:
		failed = failedStored(n, k, limits)
	case n.Terms == driver.TermsSigned && !n.Use.IsKey():
		failed = failedSigned(n, k, limits)
	}
	if failed == "" && guarded && !FromRequest(n.Terms, k) { // [Q5]
		return termApproved
	}
	return failed
}

func failedStored(n *driver.NewOperation, k driver.Known, limits driver.GrantLimits) Term {
	g := k.Grant
	switch {
	case g == nil || g.Use != n.Use: // [A5]
		return termGrant
	case !g.For.SameIdentity(n.Caller): // [A9]
		return termCaller
	case g.Intent != n.Intent: // [A9]
		return termIntent
	case g.Epoch != k.Epoch.Number: // [A12]
		return termEpoch
	case tooLate(g.ExpiresAt, limits.AdmissionLeeway, k.Now): // [A4]
		return termExpiry
	}
	return ""
}

func failedSigned(n *driver.NewOperation, k driver.Known, limits driver.GrantLimits) Term {
	switch {
	case n.IssuedAt.Before(k.Epoch.Since): // [A12]
		return termEpoch
	case n.IssuedAt.After(k.Now.Add(limits.IssueSkew)): // [A4]
		return termIssued
	case n.ExpiresAt.Sub(n.IssuedAt) > longestLifetime(limits, n.IssuedAt): // [A4, P1]
		return termLifetime
	case tooLate(n.ExpiresAt, limits.AdmissionLeeway, k.Now): // [A4]
		return termExpiry
	}
	return ""
}

// FromRequest reports whether an admission uses a grant that the answers to a request issued.
func FromRequest(terms driver.Terms, k driver.Known) bool {
	if terms != driver.TermsStored || k.Grant == nil {
		return false
	}
	return k.Request != nil && k.Request.ApprovedAt.Equal(k.Grant.IssuedAt)
}

// GrantExpiry returns the expiry of the grant of an admission whose terms hold. Under a key, it is zero.
func GrantExpiry(n *driver.NewOperation, k driver.Known) time.Time {
	switch n.Terms {
	case driver.TermsStored:
		return k.Grant.ExpiresAt
	case driver.TermsSigned:
		return n.ExpiresAt
	}
	return time.Time{}
}

// LimitsWith returns a store's limits for grants, with the lifetimes from before a raise.
func LimitsWith(store *driver.Identity, former ...driver.FormerLifetime) *driver.GrantLimits {
	return &driver.GrantLimits{
		AdmissionLeeway:  store.Timings.AdmissionLeeway,
		IssueSkew:        store.Timings.IssueSkew,
		MaxGrantLifetime: store.Timings.MaxGrantLifetime,
		Former:           former,
	}
}

func limitsOf(store *driver.Identity, k driver.Known) driver.GrantLimits {
	if k.Limits != nil {
		return *k.Limits
	}
	return *LimitsWith(store)
}

// longestLifetime returns how long a signed grant may last that was issued at a time.
func longestLifetime(limits driver.GrantLimits, issued time.Time) time.Duration {
	longest := limits.MaxGrantLifetime
	for _, former := range limits.Former {
		if issued.Before(former.Before) {
			longest = min(longest, former.Max)
		}
	}
	return longest
}

func tooLate(expiry time.Time, leeway time.Duration, now time.Time) bool {
	return !now.Before(expiry.Add(leeway))
}
