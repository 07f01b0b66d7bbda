package storetest

import (
	"time"

	"github.com/pawl-go/pawl/driver"
)

// grantChecks covers issuing, revoking, and invalidating grants (single-use authorizations).
//
// A revocation inserts the operation's row with the status Revoked, so that the grant can no longer create it. The
// epoch is a counter that an operator raises to invalidate all existing grants, for example after restoring a backup.
func grantChecks() checks {
	return checks{
		"a revocation writes the row":                       checkRevocationWritesRow,
		"C-C2 a used grant can't be revoked":                checkUsedGrantIsNotRevoked,
		"C-A25 a repeated approval returns the same grant":  checkIssueIsIdempotent,
		"a grant isn't issued beside an operation":          checkNoGrantForExistingOperation,
		"C-A23 raising the epoch ends all grants":           checkNewEpochInvalidatesGrants,
		"an equal approval renews a grant of an old epoch":  checkGrantRenewal,
		"C-F9 raising the epoch marks unsettled operations": checkNewEpochFencesOperations,
	}
}

// issue calls Issue, and checks that the grant it returns, if any, matches the stored one.
func (f *fixture) issue(i driver.Issuance) driver.Known {
	f.Helper()
	known, err := f.storeA.Issue(f.Context(), i)
	f.must(err)
	f.wantEqual("what Issue returns, and Find", known.Grant, f.find(i.ID).Grant)
	return known
}

// mustIssue is like issue, but stops the test if no grant exists afterward.
func (f *fixture) mustIssue(i driver.Issuance) driver.Grant {
	f.Helper()
	f.issue(i)
	known := f.find(i.ID)
	if known.Grant == nil {
		f.Fatalf("the grant %q doesn't exist", i.Use.Name)
	}
	return *known.Grant
}

func (f *fixture) newRevocation(n driver.NewOperation) driver.Revocation {
	return driver.Revocation{
		StoreID: n.StoreID, ID: n.ID, Use: n.Use, Intent: n.Intent, For: testCaller(),
		ExpiresAt: n.ExpiresAt, By: "Bob", Reason: "Añá changed her mind",
	}
}

func (f *fixture) revoke(r driver.Revocation) bool {
	f.Helper()
	ok, err := f.storeA.Revoke(f.Context(), r)
	f.must(err)
	return ok
}

func checkRevocationWritesRow(f *fixture) { // [R1]
	since := f.find(driver.OperationID{}).Epoch.Since
	for _, input := range []driver.NewOperation{
		f.storedGrantOp("ticket-1"), f.signedGrantOp("ticket-2", since, since.Add(time.Hour)),
	} {
		r := f.newRevocation(input)
		if !f.revoke(r) {
			f.Fatal("the grant wasn't revoked")
		}
		op := f.findOperation(input.ID)
		f.wantEqual("the revoked row", op, r.At(op.CreatedAt))
		f.wantNotAdmitted("a revoked grant", input)
		r.Reason = "again"
		if f.revoke(r) {
			f.Error("the second revocation wrote something")
		}
		f.wantEqual("the row after a second revocation", f.findOperation(input.ID), op)
	}
}

func checkUsedGrantIsNotRevoked(f *fixture) {
	input := f.storedGrantOp("ticket-1")
	op := f.admit(input)
	if f.revoke(f.newRevocation(input)) {
		f.Error("a used grant was revoked")
	}
	f.wantEqual("the row", f.findOperation(input.ID), op)
}

func checkIssueIsIdempotent(f *fixture) {
	i := f.newIssuance("ticket-42")
	first := f.mustIssue(i)
	f.wantEqual("the grant", first, i.At(first.IssuedAt, f.find(i.ID).Epoch.Number))
	for name, change := range map[string]func(*driver.Issuance){
		"the same again": func(*driver.Issuance) {},
		"by another":     func(i *driver.Issuance) { i.By = "Carol" },
		"for another":    func(i *driver.Issuance) { i.For.Principal = "eve" },
		"another intent": func(i *driver.Issuance) { i.Intent.Details = `{"amount":"9999.00"}` },
		"a longer one":   func(i *driver.Issuance) { i.Lifetime *= 2 },
		"after it expired": func(*driver.Issuance) {
			if f.Advance != nil {
				f.Advance(48 * time.Hour)
			}
		},
	} {
		again := i
		change(&again)
		f.wantEqual(name, f.mustIssue(again), first)
	}
}

func checkNoGrantForExistingOperation(f *fixture) { // [I1]
	since := f.find(driver.OperationID{}).Epoch.Since
	issuance := f.newIssuance("ticket-42")
	input := f.newOp(issuance.Use, driver.TermsSigned) // its grant isn't stored
	input.IssuedAt, input.ExpiresAt = since, since.Add(time.Hour)
	op := f.admit(input)
	known := f.issue(issuance)
	f.wantEqual("the operation", known.Operation, &op)
	if known.Grant != nil {
		f.Error("a grant was issued for an operation that exists")
	}
}

func (f *fixture) raiseEpoch() driver.Epoch {
	f.Helper()
	e, err := f.storeA.RaiseEpoch(f.Context())
	f.must(err)
	return e
}

func checkNewEpochInvalidatesGrants(f *fixture) { // [A12]
	before := f.find(driver.OperationID{}).Epoch
	stored := f.storedGrantOp("ticket-1")
	signed := f.signedGrantOp("ticket-2", before.Since, before.Since.Add(time.Hour))
	if f.Advance != nil {
		f.Advance(time.Minute)
	}
	e := f.raiseEpoch()
	f.wantEqual("the epoch", f.find(stored.ID).Epoch, e)
	f.wantEqual("its number", e.Number, before.Number+1)
	if f.Advance != nil {
		f.wantEqual("its start", e.Since, f.now().Add(f.timings.IssueSkew))
	}
	f.wantNotAdmitted("a stored grant of the old epoch", stored)
	f.wantNotAdmitted("a signed grant of the old epoch", signed)
	f.admit(f.keyedOp("order-17"))
	f.admit(f.storedGrantOp("ticket-3"))
	f.admit(f.signedGrantOp("ticket-4", e.Since, e.Since.Add(time.Hour)))
}

func checkGrantRenewal(f *fixture) {
	same, used := f.newIssuance("ticket-1"), f.newIssuance("ticket-2")
	first := f.mustIssue(same)
	f.issue(used)
	f.admit(f.newOp(used.Use, driver.TermsStored))
	others := map[string]func(*driver.Issuance){
		"use":               func(i *driver.Issuance) { i.Use.Name += " " },
		"intent":            func(i *driver.Issuance) { i.Intent.Details = `{"amount":"9999.00"}` },
		"kind":              func(i *driver.Issuance) { i.Intent.Kind = "credit.delete" },
		"identity provider": func(i *driver.Issuance) { i.For.IdentityProvider = "" },
		"tenant":            func(i *driver.Issuance) { i.For.Tenant = "acme gmbh" },
		"principal":         func(i *driver.Issuance) { i.For.Principal = "eve" },
	}
	if f.Advance != nil {
		f.Advance(time.Minute)
	}
	e := f.raiseEpoch()
	for name, change := range others {
		i := same
		change(&i)
		f.wantEqual("a grant after an approval with another "+name, f.mustIssue(i), first)
	}
	f.wantEqual("the epoch of a used grant", f.mustIssue(used).Epoch, e.Number-1)

	same.By, same.Lifetime = "Carol", 2*time.Hour
	renewed := f.mustIssue(same)
	want := same.At(renewed.IssuedAt, e.Number)
	want.By = first.By
	f.wantEqual("the renewed grant", renewed, want)
	if f.Advance != nil && !renewed.IssuedAt.After(first.IssuedAt) {
		f.Error("the renewed grant has its old times")
	}
	f.admit(f.newOp(same.Use, driver.TermsStored))
}

// checkNewEpochFencesOperations checks that RaiseEpoch ends the lease of each unsettled operation and increments its
// fencing token. It must also add outstanding call permits (Permits), because a restored backup has no record of later
// provider calls.
func checkNewEpochFencesOperations(f *fixture) { // [A12]
	var before []driver.Operation
	for _, status := range []driver.Status{
		driver.Admitted, driver.Unknown, driver.NeedsReconciliation, driver.Conflict,
		driver.Failed, driver.Succeeded, driver.Revoked,
	} {
		op := f.admit(f.keyedOp(status.String()))
		before = append(before, f.change(op.ID, func(op *driver.Operation, _ time.Time) { op.Status = status }))
	}
	if f.Advance != nil {
		f.Advance(time.Second)
	}
	f.raiseEpoch()
	now := f.now()
	for _, want := range before {
		got := f.findOperation(want.ID)
		if !want.Status.Settled() {
			if got.LeaseUntil.After(now) {
				f.Errorf("%v: the lease wasn't ended", want.Status)
			}
			want.Permits += driver.ManyPermits
			want.Fence++
			want.LeaseUntil = got.LeaseUntil
		}
		f.wantEqual(want.Status.String(), got, want)
	}
}
