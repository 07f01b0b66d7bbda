package storetest

import (
	"fmt"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// retentionChecks covers Purge, Erase, and the counts that Check reports. An operation's row is the only record that
// its grant or key was used, so an early purge could run an action twice. Erase removes an operation's personal data
// but keeps the row. An operation is settled once it has a final status.
func retentionChecks() checks {
	return checks{
		"C-C9 an operation is kept from its settlement":  checkKeptFromSettlement,
		"C-C5 an operation is kept as long as its grant": checkKeptAsLongAsGrant,
		"C-C10 an unsettled operation is never deleted":  checkUnsettledIsKept,
		"an unused grant is kept from its expiry":        checkUnusedGrantIsKept,
		"a purge deletes at most so many rows":           checkPurgeInBatches,
		"an erased operation keeps its ID and hashes":    checkErase,
		"an unsettled operation can't be erased":         checkUnsettledIsNotErased,
		"a check counts operations that need attention":  checkHealthCounts,
		"the age of the oldest open operation":           checkOldestOpenAge,
	}
}

// wantPurged runs a purge, and checks how many operations and grants it deletes.
func (f *fixture) wantPurged(when string, operations, grants int) {
	f.Helper()
	r, err := f.storeA.Purge(f.Context(), 1000)
	f.must(err)
	f.wantEqual("what was purged "+when, r, driver.PurgeReport{Operations: operations, Grants: grants})
}

func checkKeptFromSettlement(f *fixture) { // [B3, P1]
	input := f.storedGrantOp("ticket-1")
	f.admit(input)
	f.advanceClock(48 * time.Hour)
	f.change(input.ID, func(op *driver.Operation, now time.Time) { op.Status, op.SettledAt = driver.Failed, now })
	f.must(f.storeA.Change(f.Context(), input.ID, func(op driver.Operation, now time.Time) (driver.Change, error) {
		return driver.Change{Write: true, Next: op, Entries: []driver.Entry{{Number: 1, At: now, Type: "test"}}}, nil
	}))
	f.advanceClock(f.timings.RetainOperations - time.Microsecond)
	f.wantPurged("early", 0, 0)
	f.wantNotAdmitted("a used grant", input)
	f.advanceClock(time.Microsecond)
	f.wantPurged("in time", 1, 0)
	known := f.find(input.ID)
	if known.Operation != nil || known.Grant != nil {
		f.Errorf("the purge left %+v", known)
	}
	entries, err := f.storeA.Entries(f.Context(), input.ID)
	f.must(err)
	f.wantEqual("the log", entries, []driver.Entry{})
}

func checkKeptAsLongAsGrant(f *fixture) { // [P1]
	input := f.signedGrantOp("ticket-1", time.Time{}, f.now().Add(2*f.timings.RetainOperations))
	f.revoke(f.newRevocation(input))
	f.advanceClock(2*f.timings.RetainOperations + f.timings.AdmissionLeeway + f.timings.PurgeMargin)
	f.wantPurged("at the end of the margin", 0, 0)
	f.advanceClock(time.Microsecond)
	f.wantPurged("after the margin", 1, 0)
}

func checkUnsettledIsKept(f *fixture) { // [P3]
	for _, status := range []driver.Status{
		driver.Admitted, driver.Unknown, driver.NeedsReconciliation, driver.Conflict,
	} {
		input := f.storedGrantOp(status.String())
		f.admit(input)
		f.change(input.ID, func(op *driver.Operation, _ time.Time) { op.Status = status })
	}
	f.advanceClock(10 * 365 * 24 * time.Hour)
	f.wantPurged("after ten years", 0, 0)
}

func checkUnusedGrantIsKept(f *fixture) { // [I1]
	input := f.storedGrantOp("ticket-1")
	f.advanceClock(time.Hour + f.timings.RetainOperations - time.Microsecond)
	f.wantPurged("early", 0, 0)
	f.advanceClock(time.Microsecond)
	f.wantPurged("in time", 0, 1)
	if f.find(input.ID).Grant != nil {
		f.Error("the grant is still there")
	}
}

func checkPurgeInBatches(f *fixture) { // [P4]
	for i := range 5 {
		f.createSettled(fmt.Sprint("order-", i))
	}
	for i := range 4 {
		f.storedGrantOp(fmt.Sprint("ticket-", i))
	}
	f.advanceClock(f.timings.RetainOperations + 2*time.Hour)
	if r, err := f.storeA.Purge(f.Context(), 0); err != nil || r.Overdue == 0 || r.Operations+r.Grants > 0 {
		f.Errorf("a purge of no rows returned %+v and the error %v", r, err)
	}
	var all driver.PurgeReport
	for {
		r, err := f.storeA.Purge(f.Context(), 4)
		f.must(err)
		deleted := r.Operations + r.Grants
		all.Operations, all.Grants = all.Operations+r.Operations, all.Grants+r.Grants
		left := 9 - all.Operations - all.Grants
		if deleted == 0 || deleted > 4 || r.More != (left > 0) || (r.Overdue > 0) != (left > 0) {
			f.Fatalf("with %d rows left, a purge of 4 returned %+v", left, r)
		}
		if !r.More {
			break
		}
	}
	f.wantEqual("what was purged in all", all, driver.PurgeReport{Operations: 5, Grants: 4})
}

func checkErase(f *fixture) {
	input := f.storedGrantOp("ticket-1")
	f.admit(input)
	op := f.change(input.ID, func(op *driver.Operation, now time.Time) {
		op.Status, op.Result, op.Reason, op.SettledBy, op.SettledAt = driver.Succeeded, []byte("credit-9"),
			"said Añá", "Bob", now
		op.NoEffect = true
	})
	entry := driver.Entry{
		Number: 1, At: op.CreatedAt, Type: "observation", Source: "webhook",
		Outcome: "failed", Effect: "logged", Reason: "said Añá",
	}
	f.must(f.storeA.Change(f.Context(), input.ID, func(op driver.Operation, _ time.Time) (driver.Change, error) {
		return driver.Change{Write: true, Next: op, Entries: []driver.Entry{entry}}, nil
	}))
	other := f.createSettled("order-17")

	hashes := []byte("hashes\x00")
	f.must(f.storeA.Erase(f.Context(), input.ID, hashes))
	hashes[0] = 'X' // the store must have made its own copy
	want := op
	want.Use, want.Intent.Details, want.Caller, want.Result, want.Reason = driver.Use{}, "", driver.Caller{}, nil, ""
	want.Erased = []byte("hashes\x00")
	entry.Reason = ""
	f.wantEqual("the erased operation", f.findOperation(input.ID), want)
	entries, err := f.storeA.Entries(f.Context(), input.ID)
	f.must(err)
	f.wantEqual("its log", entries, []driver.Entry{entry})
	if f.find(input.ID).Grant != nil {
		f.Error("the grant is still there")
	}
	f.wantNotAdmitted("an erased operation's grant", input)
	f.wantEqual("another operation", f.findOperation(other.ID), other)

	// A second Erase must keep the first hashes. New ones would be computed from the emptied fields, and match nothing.
	f.must(f.storeA.Erase(f.Context(), input.ID, []byte("other hashes")))
	f.wantEqual("the operation after a second Erase", f.findOperation(input.ID), want)
}

func checkUnsettledIsNotErased(f *fixture) {
	for _, status := range []driver.Status{
		driver.Admitted, driver.Unknown, driver.NeedsReconciliation, driver.Conflict,
	} {
		input := f.storedGrantOp(status.String())
		f.admit(input)
		op := f.change(input.ID, func(op *driver.Operation, _ time.Time) { op.Status = status })
		f.wantClass("Erase", f.storeA.Erase(f.Context(), input.ID, []byte("hashes")), driver.ErrRefused)
		known := f.find(input.ID)
		f.wantEqual("the operation", known.Operation, &op)
		if known.Grant == nil {
			f.Error("the grant was deleted")
		}
	}
	f.wantClass("Erase of a missing operation",
		f.storeA.Erase(f.Context(), driver.OperationID{1}, []byte("hashes")), driver.ErrNotFound)
}

func checkHealthCounts(f *fixture) {
	f.admit(f.keyedOp("oldest"))
	stalled := 10 * f.timings.RecoveryInterval
	f.advanceClock(stalled)
	for _, status := range []driver.Status{driver.Unknown, driver.NeedsReconciliation, driver.Conflict, driver.Failed} {
		f.change(f.admit(f.keyedOp(status.String())).ID, func(op *driver.Operation, _ time.Time) {
			if op.Status = status; !status.Open() {
				op.RecoverAt = time.Time{}
			}
		})
	}
	f.advanceClock(f.timings.ExecutionLease)
	facts, err := f.storeA.Check(f.Context())
	f.must(err)
	want := driver.Facts{
		Guarantee: facts.Guarantee, Settings: facts.Settings, Declared: facts.Declared, Warnings: facts.Warnings,
		Unsettled: 4, Waiting: 2, Stalled: 1,
		Oldest: f.timings.ExecutionLease + stalled, OldestWaiting: f.timings.ExecutionLease,
	}
	want.OldestOpen = facts.OldestOpen // covered by checkOldestOpenAge
	want.OldestNotPending = facts.OldestNotPending
	f.wantEqual("the facts", facts, want)
	if facts.Guarantee == "" {
		f.Error("the facts have no Guarantee")
	}
}

func checkOldestOpenAge(f *fixture) {
	age := func() time.Duration {
		facts, err := f.storeA.Check(f.Context())
		f.must(err)
		return facts.OldestOpen
	}
	set := func(op driver.Operation, status driver.Status) {
		f.change(op.ID, func(op *driver.Operation, now time.Time) {
			op.Status, op.RecoverAt = status, time.Time{}
			if status.Open() {
				op.RecoverAt = now.Add(time.Hour)
			}
		})
	}
	var all []driver.Operation
	for _, key := range []string{"waits", "unknown", "admitted"} {
		all = append(all, f.admit(f.keyedOp(key)))
		f.advanceClock(time.Minute)
	}
	set(all[0], driver.NeedsReconciliation)
	set(all[1], driver.Unknown)
	f.wantEqual("the age of an unknown operation", age(), 2*time.Minute)
	set(all[1], driver.Conflict)
	f.wantEqual("the age of an admitted operation", age(), time.Minute)
	set(all[2], driver.Failed)
	f.wantEqual("the age without an open operation", age(), time.Duration(0))
}
