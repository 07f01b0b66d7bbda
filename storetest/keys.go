package storetest

import (
	"fmt"
	"time"

	"github.com/pawl-go/pawl/driver"
)

func keyChecks() checks {
	return checks{
		"each kind keeps its keys for its own time":   ownRetentions,
		"a kind's retention is only for plain keys":   onlyPlainKeys,
		"a key is kept from its settlement":           keyKeptFromSettlement,
		"a key is kept for its call window":           keyKeptForCallWindow,
		"a kind's retention can change":               changedRetention,
		"each change of a retention is recorded":      recordedRetentions,
		"keys are deleted in parts, among other rows": keysInParts,
	}
}

// retain sets the retention of a kind through the store that doesn't purge, or skips the test.
func (w *world) retain(kind string, retention time.Duration) {
	w.Helper()
	r, ok := w.b.(driver.Retainer)
	if !ok {
		w.Skip("the store isn't a driver.Retainer")
	}
	w.must(r.RetainKeys(w.Context(), kind, retention))
}

// end gives an operation a final outcome now.
func (w *world) end(id driver.OperationID, status driver.Status) {
	w.Helper()
	w.change(id, func(o *driver.Operation, now time.Time) {
		o.Status, o.SettledAt, o.RecoverAt = status, now, time.Time{}
	})
}

// ended admits an operation of a kind under a key, and lets it succeed.
func (w *world) ended(kind, key string) driver.NewOperation {
	w.Helper()
	n := w.keyed(key)
	n.Intent.Kind = kind
	w.end(w.admit(n).ID, driver.Succeeded)
	return n
}

// forgotten checks how many operations a purge deletes, in calls with a limit.
func (w *world) forgotten(when string, limit, want int) {
	w.Helper()
	deleted := 0
	for more, calls := true, 0; more; calls++ {
		r, err := w.a.Purge(w.Context(), limit)
		w.must(err)
		if r.Operations > limit || calls > 100 {
			w.Fatalf("%s, call %d of a purge of %d rows returned %+v", when, calls, limit, r)
		}
		deleted, more = deleted+r.Operations, r.More
	}
	w.equal("the operations that were purged "+when, deleted, want)
}

func ownRetentions(w *world) { // [B3, P6]
	w.retain("mail.send", day)
	w.retain("order.create", 7*day)
	got, err := w.a.(driver.Retainer).KeyRetentions(w.Context())
	w.must(err)
	w.equal("the retentions", got, map[string]time.Duration{"mail.send": day, "order.create": 7 * day})
	mail := w.ended("mail.send", "mail")
	w.must(w.a.Change(w.Context(), mail.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
		return driver.Change{Write: true, Next: o, Entries: []driver.Entry{{Number: 1, At: now, Type: "test"}}}, nil
	}))
	start := w.now()
	for i, c := range []struct {
		n    driver.NewOperation
		kept time.Duration
	}{{mail, day}, {w.ended("order.create", "order"), 7 * day}, {w.ended("credit.create", "credit"), w.tm.RetainOperations}} {
		w.pass(start.Add(c.kept - time.Microsecond).Sub(w.now()))
		w.forgotten(fmt.Sprint("before time ", i), 1000, 0)
		w.notAdmitted("a used key", c.n)
		w.pass(time.Microsecond)
		w.forgotten(fmt.Sprint("at time ", i), 1000, 1)
		if w.find(c.n.ID).Operation != nil {
			w.Errorf("the operation of the kind %s is still there", c.n.Intent.Kind)
		}
	}
	w.end(w.admit(mail).ID, driver.Failed)
	entries, err := w.a.Entries(w.Context(), mail.ID)
	w.must(err)
	w.equal("the log of the key's next operation", entries, []driver.Entry{})
	w.pass(day)
	w.forgotten("after the key's next operation", 1000, 1)
}

func onlyPlainKeys(w *world) { // [P3, P6, R3]
	w.retain(credit().Kind, day)
	w.pass(time.Minute) // a new store refuses other issuers
	w.end(w.admit(w.signed("signed", w.now(), w.now().Add(time.Hour))).ID, driver.Succeeded)
	w.end(w.admit(w.issued("stored")).ID, driver.Failed)
	w.revoke(w.revocation(w.issued("revoked")))
	erased, bare := w.admit(w.issued("erased")), w.revocation(w.issued("revoked without an expiry"))
	w.end(erased.ID, driver.Succeeded)
	bare.ExpiresAt = time.Time{}
	w.revoke(bare)
	for _, id := range []driver.OperationID{erased.ID, bare.ID, w.ended(credit().Kind, "erased key").ID} {
		w.must(w.a.Erase(w.Context(), id, []byte("hashes")))
	}
	w.change(w.ended(credit().Kind, "marked").ID, func(o *driver.Operation, _ time.Time) { o.Marks = driver.Diverged })
	for _, status := range []driver.Status{driver.Admitted, driver.Unknown, driver.NeedsReconciliation, driver.Conflict} {
		w.change(w.admit(w.keyed(status.String())).ID, func(o *driver.Operation, _ time.Time) { o.Status = status })
	}
	w.pass(2 * day)
	w.forgotten("of which only the erased key is due", 1000, 1)
	w.pass(2 * day)
	w.forgotten("later", 1000, 0)
}

func keyKeptFromSettlement(w *world) { // [P3, P6]
	w.retain(credit().Kind, day)
	late, marked := w.admit(w.keyed("late")), w.admit(w.keyed("marked late"))
	w.pass(time.Hour)
	w.ended(credit().Kind, "prompt")
	w.pass(3 * day)
	w.forgotten("past the unsettled ones", 1000, 1)
	w.pass(time.Hour)
	w.end(late.ID, driver.Failed)
	w.end(marked.ID, driver.Succeeded)
	w.pass(day - time.Microsecond)
	w.forgotten("early", 1000, 0)
	w.change(marked.ID, func(o *driver.Operation, _ time.Time) { o.Marks = driver.Mismatched })
	w.pass(time.Microsecond)
	w.forgotten("in time", 1000, 1)
	w.operation(marked.ID)
}

func keyKeptForCallWindow(w *world) { // [P6]
	w.retain(credit().Kind, day)
	n := w.keyed("order-17")
	n.CallWindow = 7 * day
	w.end(w.admit(n).ID, driver.Succeeded)
	w.pass(7*day + w.tm.PurgeMargin - time.Microsecond)
	w.forgotten("within the margin", 1000, 0)
	w.pass(time.Microsecond)
	w.forgotten("after the margin", 1000, 1)
}

func changedRetention(w *world) { // [P6]
	w.ended(credit().Kind, "first")
	w.pass(2 * day)
	w.forgotten("without a retention", 1000, 0)
	w.retain(credit().Kind, day)
	w.forgotten("after the kind got one", 1000, 1)

	second := w.admit(w.keyed("second"))
	w.pass(day + time.Hour)
	w.end(second.ID, driver.Succeeded)
	w.forgotten("just after a late settlement", 1000, 0)
	w.retain(credit().Kind, 7*day)
	w.pass(2 * day)
	w.forgotten("under a longer retention", 1000, 0)
	w.retain(credit().Kind, day)
	w.forgotten("under a shorter retention", 1000, 1)

	w.ended(credit().Kind, "third")
	w.retain(credit().Kind, 0)
	w.pass(30 * day)
	w.forgotten("after the retention was removed", 1000, 0)
	got, err := w.a.(driver.Retainer).KeyRetentions(w.Context())
	w.must(err)
	w.equal("the retentions", got, map[string]time.Duration{})
}

func recordedRetentions(w *world) { // [L1]
	for _, retention := range []time.Duration{0, day, day, time.Hour, 0} {
		w.retain("mail.send", retention)
		w.pass(time.Second)
	}
	log, ok := w.a.(driver.AdminLogger)
	if !ok {
		w.Skip("the store isn't a driver.AdminLogger")
	}
	page, err := log.AdminLog(w.Context(), driver.AdminFilter{})
	w.must(err)
	var types []string
	for _, e := range page.Items {
		types = append(types, e.Type)
	}
	w.equal("the entries of three changes", types, []string{"change-timings", "change-timings", "change-timings"})
}

func keysInParts(w *world) { // [P4]
	w.retain("mail.send", day)
	w.retain("sms.send", day)
	for i := range 12 {
		w.ended([]string{"mail.send", "sms.send", "credit.create"}[i%3], fmt.Sprint("order-", i))
		w.pass(time.Duration(i/6) * time.Second) // some are settled at the same time
	}
	w.pass(2 * day)
	r, err := w.a.Purge(w.Context(), 3)
	w.must(err)
	if r.Operations == 0 || r.Operations > 3 || !r.More {
		w.Errorf("a purge of 3 rows returned %+v", r)
	}
	if r, err := w.a.Purge(w.Context(), 0); err != nil || r.Overdue < time.Hour || r.Operations > 0 {
		w.Errorf("a purge of no rows returned %+v and the error %v", r, err)
	}
	w.forgotten("in the other calls", 3, 8-r.Operations)
}
