package storetest

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// claimChecks covers NewOperation.Claim and Claimer.Holders, which keep a key's name to one caller [A19].
func claimChecks() checks {
	return checks{
		"a name has one holder for each tenant and kind": checkNameHasOneHolder,
		"of racing callers, one gets a name":             checkCallersRaceForName,
		"a rejected key claims nothing":                  checkRejectedKeyClaimsNothing,
		"a claim outlasts an erasure, but not the purge": checkClaimLastsUntilPurge,
		"Holders answers for each claim":                 checkHoldersAnswersEachClaim,
	}
}

// claimedOp returns the input to Admit for a caller's key with its claim, after edit has changed it.
func (f *fixture) claimedOp(name, principal string, edits ...func(*driver.NewOperation)) driver.NewOperation {
	n := f.keyedOp(name)
	n.Caller.Principal = principal
	for _, edit := range edits {
		edit(&n)
	}
	n.Claim = rules.ClaimOf(f.storeA.Identity().Secret, n.Caller, n.Intent.Kind, name)
	n.ID = n.Claim.Own
	return n
}

func (f *fixture) wantHolders(what string, c driver.Claim, want ...driver.OperationID) {
	f.Helper()
	holders, err := f.storeB.Holders(f.Context(), []driver.Claim{c})
	f.must(err)
	f.wantEqual(what, holders, [][]driver.OperationID{want})
}

func checkNameHasOneHolder(f *fixture) {
	first := f.admit(f.claimedOp("order-17 é", "alice"))
	second := f.claimedOp("order-17 é", "bob")
	f.wantNotAdmitted("another principal", second)
	f.wantHolders("the holders for another caller", second.Claim, first.ID)
	f.wantNotAdmitted("another identity provider", f.claimedOp("order-17 é", "alice", func(n *driver.NewOperation) {
		n.Caller.IdentityProvider = ""
	}))
	f.admit(f.claimedOp("Order-17 é", "bob"))
	f.admit(f.claimedOp("order-17 é", "bob", func(n *driver.NewOperation) { n.Caller.Tenant += " " }))
	f.admit(f.claimedOp("order-17 é", "bob", func(n *driver.NewOperation) { n.Intent.Kind = "receipt.send" }))
	for _, principal := range []string{"carol", "dave"} {
		f.admit(f.claimedOp("order-17 é", principal, func(n *driver.NewOperation) {
			n.Intent.Kind = rules.KindHTTPRequest
		}))
	}
}

func checkCallersRaceForName(f *fixture) {
	const names, callers = 10, 8
	var admitted [names]atomic.Int32
	race(names*callers, func(i int) {
		name, caller := i/callers, i%callers
		store := []driver.Store{f.storeA, f.storeB}[caller%2]
		_, ok, err := store.Admit(f.Context(), f.claimedOp(fmt.Sprint("order-", name), fmt.Sprint("user-", caller)))
		if err != nil {
			f.Error(err)
		}
		if ok {
			admitted[name].Add(1)
		}
	})
	for name := range admitted {
		f.wantEqual(fmt.Sprint("the admissions of order-", name), admitted[name].Load(), int32(1))
	}
}

func checkRejectedKeyClaimsNothing(f *fixture) {
	store := f.requireApproval()
	f.wantNotAdmitted("a key of a kind that requires approval", f.claimedOp("order-17", "alice"))
	f.must(store.Release(f.Context(), testIntent().Kind))
	f.wantHolders("the holders after a rejection", f.claimedOp("order-17", "bob").Claim)
	f.admit(f.claimedOp("order-17", "bob"))
}

func checkClaimLastsUntilPurge(f *fixture) {
	op := f.change(f.admit(f.claimedOp("order-17", "alice")).ID, func(op *driver.Operation, now time.Time) {
		op.Status, op.SettledAt, op.RecoverAt = driver.Failed, now, time.Time{}
	})
	f.must(f.storeA.Erase(f.Context(), op.ID,
		rules.RequestHashes(f.storeA.Identity().Secret, op.Use, op.Intent, op.Caller)))
	other := f.claimedOp("order-17", "bob")
	f.advanceClock(time.Hour)
	f.wantNotAdmitted("another caller after the erasure", other)
	f.wantHolders("the holders after the erasure", other.Claim, op.ID)

	f.advanceClock(f.timings.RetainOperations)
	_, err := f.storeA.Purge(f.Context(), 100)
	f.must(err)
	f.wantHolders("the holders after the purge", other.Claim)
	f.admit(other)
}

func checkHoldersAnswersEachClaim(f *fixture) {
	own := f.admit(f.claimedOp("own", "alice"))
	ofOtherKind := f.admit(f.claimedOp("other kind", "alice", func(n *driver.NewOperation) {
		n.Intent.Kind = "receipt.send"
	}))
	others := f.admit(f.claimedOp(`bob's "name" \\`, "bob"))
	granted := f.storedGrantOp("granted")
	f.requireLinkedRequests(func() { f.writeRequest(0, "requested") })
	want := map[string][]driver.OperationID{
		"own":           {own.ID},
		"other kind":    {ofOtherKind.ID},
		others.Use.Name: {others.ID},
		"granted":       {granted.ID},
		"requested":     {f.requestOp("requested").ID},
	}
	var claims []driver.Claim
	for name := range want {
		c := f.claimedOp(name, "alice").Claim
		c.Request = f.newIssuance(name).ID
		claims = append(claims, c)
	}
	for len(claims) < driver.MaxClaims {
		claims = slices.Insert(claims, 1, f.claimedOp(fmt.Sprint("unused-", len(claims)), "alice").Claim)
	}
	holders, err := f.storeB.Holders(f.Context(), claims)
	f.must(err)
	if len(holders) != len(claims) {
		f.Fatalf("%d claims have %d results", len(claims), len(holders))
	}
	for i, c := range claims {
		f.wantEqual("the holders of "+c.Name, holders[i], want[c.Name])
	}
}
