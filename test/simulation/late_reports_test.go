package simulation

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// sendLateReports sends false and contradictory outcomes for a settled operation, which it sometimes erases first. The
// operation can disagree with the ledger afterward, so this happens only at the end of a history.
func (w *simulation) sendLateReports(gate *pawl.Gate, o *order) {
	ctx := context.Background()
	w.withLock(func() { o.falseReports = true })
	if w.rng.chance(40) {
		w.logf(o.name, "the operation is erased")
		panicOnError(admin.Erase(ctx, gate.Store(), o.id.String()))
	}
	reports := 3
	if w.rng.chance(2) {
		reports = 2 * rules.MaxEntries // some are rejected without a log entry
	}
	// Check the log's growth, because a simulated restore rewinds the count in the row, but can't delete entries.
	logLimit := len(w.readLog(o)) + max(0, rules.MaxEntries-w.readRecords(o.id).Operation.Entries)
	for range reports {
		before := w.readRecords(o.id).Operation
		amount, user := pick(w.rng, o.amount, o.amount, "other"), pick(w.rng, o.name, o.name, "other")
		outcome, succeeded := pick(w.rng, pawl.Failed(providerText), pawl.Absent(), pawl.Outcome{}), w.rng.chance(25)
		if succeeded {
			outcome = pawl.Succeeded("other")
		}
		err := gate.Observe(ctx, pawl.Observation{
			OperationID: o.id.String(),
			Intent:      o.intent(amount),
			For:         pawl.ObservedCaller{Principal: &user},
			Outcome:     outcome,
			Source:      "webhook",
		})
		w.logf(o.name, "a late report of %s for %s returns %s", amount, user, describeError(err))
		matches := amount == o.amount && user == o.name
		w.checkLateReport(o, before, matches)
		if err == nil && succeeded && matches && w.readRecords(o.id).Operation.Status == driver.Failed { // [M3]
			w.violatef(o, "a late success doesn't correct a failure")
		}
	}
	before := w.readRecords(o.id).Operation
	_, err := admin.Resolve(ctx, gate.Store(), o.id.String(), admin.Resolution{
		Succeeded: w.rng.chance(50), MayStillRun: true, By: "operator", Reason: "a correction",
	})
	w.logf(o.name, "a late resolution returns %s", describeError(err))
	w.checkLateReport(o, before, true)
	if n := len(w.readLog(o)); n > logLimit+5 { // [M6] only the few entries that change something can exceed the limit
		w.violatef(o, "the log has %d entries, and its limit is %d", n, logLimit)
	}
}

func (w *simulation) readLog(o *order) []driver.Entry {
	entries, err := w.store.Entries(context.Background(), o.id)
	panicOnError(err)
	return entries
}

const providerText = "the card is closed"

// checkLateReport checks what a report has changed in the settled operation before. matches is whether the report had
// the operation's details and caller.
func (w *simulation) checkLateReport(o *order, before *driver.Operation, matches bool) {
	op := w.readRecords(o.id).Operation
	hasText := slices.ContainsFunc(w.readLog(o), func(e driver.Entry) bool {
		return strings.Contains(e.Reason, providerText)
	})
	corrected := matches && before.Status == driver.Failed && op.Status == driver.Succeeded &&
		(op.Marks != 0 || isMaybeDone(before))
	switch {
	case op.Status != before.Status && !corrected: // [M2, M10]
		w.violatef(o, "a late report changes the status from %v to %v", before.Status, op.Status)
	case len(before.Result) > 0 && !bytes.Equal(op.Result, before.Result): // [M4]
		w.violatef(o, "a late report replaces the result")
	case op.Marks&before.Marks != before.Marks: // [M7]
		w.violatef(o, "a late report clears the mark of a suspected duplicate")
	case op.Erased != nil && (hasText || len(op.Result) > 0):
		w.violatef(o, "a late report restores erased data")
	}
}
