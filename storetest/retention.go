package storetest

import (
	"fmt"
	"time"

	"github.com/pawl-go/pawl/driver"
)

func retentionChecks() checks {
	return checks{
		"C-C9 an operation is kept from its settlement":  keptFromSettlement,
		"C-C5 an operation is kept as long as its grant": keptAsLongAsGrant,
		"C-C10 an unsettled operation is never deleted":  unsettledIsKept,
		"an unused grant is kept from its expiry":        unusedGrantIsKept,
		"a purge deletes at most so many rows":           purgeInParts,
		"an erased operation keeps its ID and hashes":    erase,
		"an unsettled operation can't be erased":         eraseUnsettled,
		"a check counts operations that need attention":  counts,
		"the age of the oldest open operation":           oldestOpen,
	}
}

// purged checks how many operations and grants a purge deletes.
func (w *world) purged(when string, operations, grants int) {
	w.Helper()
	r, err := w.a.Purge(w.Context(), 1000)
	w.must(err)
	w.equal("what was purged "+when, r, driver.PurgeReport{Operations: operations, Grants: grants})
}

func keptFromSettlement(w *world) { // [B3, P1]
	n := w.issued("ticket-1")
	w.admit(n)
	w.pass(48 * time.Hour)
	w.change(n.ID, func(o *driver.Operation, now time.Time) { o.Status, o.SettledAt = driver.Failed, now })
	w.must(w.a.Change(w.Context(), n.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
		return driver.Change{Write: true, Next: o, Entries: []driver.Entry{{Number: 1, At: now, Type: "test"}}}, nil
	}))
	w.pass(w.tm.RetainOperations - time.Microsecond)
	w.purged("early", 0, 0)
	w.notAdmitted("a used grant", n)
	w.pass(time.Microsecond)
	w.purged("in time", 1, 0)
	k := w.find(n.ID)
	if k.Operation != nil || k.Grant != nil {
		w.Errorf("the purge left %+v", k)
	}
	entries, err := w.a.Entries(w.Context(), n.ID)
	w.must(err)
	w.equal("the log", entries, []driver.Entry{})
}

func keptAsLongAsGrant(w *world) { // [P1]
	n := w.signed("ticket-1", time.Time{}, w.now().Add(2*w.tm.RetainOperations))
	w.revoke(w.revocation(n))
	w.pass(2*w.tm.RetainOperations + w.tm.AdmissionLeeway + w.tm.PurgeMargin)
	w.purged("at the end of the margin", 0, 0)
	w.pass(time.Microsecond)
	w.purged("after the margin", 1, 0)
}

func unsettledIsKept(w *world) { // [P3]
	for _, status := range []driver.Status{driver.Admitted, driver.Unknown, driver.NeedsReconciliation, driver.Conflict} {
		n := w.issued(status.String())
		w.admit(n)
		w.change(n.ID, func(o *driver.Operation, _ time.Time) { o.Status = status })
	}
	w.pass(10 * 365 * 24 * time.Hour)
	w.purged("after ten years", 0, 0)
}

func unusedGrantIsKept(w *world) { // [I1]
	n := w.issued("ticket-1")
	w.pass(time.Hour + w.tm.RetainOperations - time.Microsecond)
	w.purged("early", 0, 0)
	w.pass(time.Microsecond)
	w.purged("in time", 0, 1)
	if w.find(n.ID).Grant != nil {
		w.Error("the grant is still there")
	}
}

func purgeInParts(w *world) { // [P4]
	for i := range 5 {
		w.settled(fmt.Sprint("order-", i))
	}
	for i := range 4 {
		w.issued(fmt.Sprint("ticket-", i))
	}
	w.pass(w.tm.RetainOperations + 2*time.Hour)
	if r, err := w.a.Purge(w.Context(), 0); err != nil || r.Overdue == 0 || r.Operations+r.Grants > 0 {
		w.Errorf("a purge of no rows returned %+v and the error %v", r, err)
	}
	var all driver.PurgeReport
	for {
		r, err := w.a.Purge(w.Context(), 4)
		w.must(err)
		deleted := r.Operations + r.Grants
		all.Operations, all.Grants = all.Operations+r.Operations, all.Grants+r.Grants
		left := 9 - all.Operations - all.Grants
		if deleted == 0 || deleted > 4 || r.More != (left > 0) || (r.Overdue > 0) != (left > 0) {
			w.Fatalf("with %d rows left, a purge of 4 returned %+v", left, r)
		}
		if !r.More {
			break
		}
	}
	w.equal("what was purged in all", all, driver.PurgeReport{Operations: 5, Grants: 4})
}

func erase(w *world) {
	n := w.issued("ticket-1")
	w.admit(n)
	o := w.change(n.ID, func(o *driver.Operation, now time.Time) {
		o.Status, o.Result, o.Reason, o.SettledBy, o.SettledAt = driver.Succeeded, []byte("credit-9"), "said Añá", "Bob", now
	})
	entry := driver.Entry{Number: 1, At: o.CreatedAt, Type: "observation", Source: "webhook", Outcome: "failed", Effect: "logged", Reason: "said Añá"}
	w.must(w.a.Change(w.Context(), n.ID, func(o driver.Operation, _ time.Time) (driver.Change, error) {
		return driver.Change{Write: true, Next: o, Entries: []driver.Entry{entry}}, nil
	}))
	other := w.settled("order-17")

	hashes := []byte("hashes\x00")
	w.must(w.a.Erase(w.Context(), n.ID, hashes))
	hashes[0] = 'X' // the store has its own copy
	want := o
	want.Use, want.Intent.Details, want.Caller, want.Result, want.Reason = driver.Use{}, "", driver.Caller{}, nil, ""
	want.Erased = []byte("hashes\x00")
	entry.Reason = ""
	w.equal("the erased operation", w.operation(n.ID), want)
	entries, err := w.a.Entries(w.Context(), n.ID)
	w.must(err)
	w.equal("its log", entries, []driver.Entry{entry})
	if w.find(n.ID).Grant != nil {
		w.Error("the grant is still there")
	}
	w.notAdmitted("an erased operation's grant", n)
	w.equal("another operation", w.operation(other.ID), other)

	// Hashes of the emptied fields would recognize nothing.
	w.must(w.a.Erase(w.Context(), n.ID, []byte("other hashes")))
	w.equal("the operation after a second Erase", w.operation(n.ID), want)
}

func eraseUnsettled(w *world) {
	for _, status := range []driver.Status{driver.Admitted, driver.Unknown, driver.NeedsReconciliation, driver.Conflict} {
		n := w.issued(status.String())
		w.admit(n)
		o := w.change(n.ID, func(o *driver.Operation, _ time.Time) { o.Status = status })
		w.class("Erase", w.a.Erase(w.Context(), n.ID, []byte("hashes")), driver.ErrRefused)
		k := w.find(n.ID)
		w.equal("the operation", k.Operation, &o)
		if k.Grant == nil {
			w.Error("the grant was deleted")
		}
	}
	w.class("Erase of nothing", w.a.Erase(w.Context(), driver.OperationID{1}, []byte("hashes")), driver.ErrNotFound)
}

func counts(w *world) {
	w.admit(w.keyed("oldest"))
	stalled := 10 * w.tm.RecoveryInterval
	w.pass(stalled)
	for _, status := range []driver.Status{driver.Unknown, driver.NeedsReconciliation, driver.Conflict, driver.Failed} {
		w.change(w.admit(w.keyed(status.String())).ID, func(o *driver.Operation, _ time.Time) {
			if o.Status = status; !status.Open() {
				o.RecoverAt = time.Time{}
			}
		})
	}
	w.pass(w.tm.ExecutionLease)
	facts, err := w.a.Check(w.Context())
	w.must(err)
	want := driver.Facts{
		Guarantee: facts.Guarantee, Settings: facts.Settings, Declared: facts.Declared, Warnings: facts.Warnings,
		Unsettled: 4, Waiting: 2, Stalled: 1, Oldest: w.tm.ExecutionLease + stalled, OldestWaiting: w.tm.ExecutionLease,
	}
	want.OldestOpen = facts.OldestOpen // see oldestOpen
	w.equal("the facts", facts, want)
	if facts.Guarantee == "" {
		w.Error("the facts have no Guarantee")
	}
}

func oldestOpen(w *world) {
	age := func() time.Duration {
		facts, err := w.a.Check(w.Context())
		w.must(err)
		return facts.OldestOpen
	}
	set := func(o driver.Operation, status driver.Status) {
		w.change(o.ID, func(o *driver.Operation, now time.Time) {
			o.Status, o.RecoverAt = status, time.Time{}
			if status.Open() {
				o.RecoverAt = now.Add(time.Hour)
			}
		})
	}
	var all []driver.Operation
	for _, key := range []string{"waits", "unknown", "admitted"} {
		all = append(all, w.admit(w.keyed(key)))
		w.pass(time.Minute)
	}
	if age() == 0 {
		w.Skip("the store doesn't report Facts.OldestOpen")
	}
	set(all[0], driver.NeedsReconciliation)
	set(all[1], driver.Unknown)
	w.equal("the age of an unknown operation", age(), 2*time.Minute)
	set(all[1], driver.Conflict)
	w.equal("the age of an admitted operation", age(), time.Minute)
	set(all[2], driver.Failed)
	w.equal("the age without an open operation", age(), time.Duration(0))
}
