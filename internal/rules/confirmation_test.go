package rules

import (
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// These tests cover the provider's confirmation of calls that the store has lost.

// confirmAt records the provider's confirmation, and returns the operation and its new log entries.
func confirmAt(op driver.Operation, now time.Time) (driver.Change, error) {
	return Resolve(op, Resolution{Outcome: Outcome{Type: OutcomeFailed}, By: "olga", NoEffect: true}, now)
}

// importLater imports l an hour after importTime. log is the operation's.
func importLater(op driver.Operation, log []driver.Entry, l Listed) ImportDecision {
	l.Log = append(l.Log, log...)
	return Import(&driver.Identity{}, driver.Known{Operation: &op, Now: importTime.Add(time.Hour)}, l, "operator")
}

func exportedDecline(isProven bool) Listed {
	l := exportedAs(driver.Failed)
	l.Reason, l.SettledAt, l.IsProven, l.NotSafe = "stolen_card", importTime.Add(-time.Minute), isProven, !isProven
	return l
}

func invalidatedOperation() *driver.Operation {
	return &driver.Operation{Status: driver.Admitted, Permits: driver.ManyPermits}
}

func TestImportedDeclineIsSafeOnlyIfItsExportIs(t *testing.T) { // [X4]
	for _, isProven := range []bool{true, false} {
		for name, stored := range map[string]*driver.Operation{"added": nil, "merged": invalidatedOperation()} {
			l := exportedDecline(isProven)
			op := importInto(stored, l).Next
			if NewIDSafe(op) != isProven || CanceledUnsent(op) || IsImported(op) != (stored == nil) {
				t.Errorf("%s, proven %t: got %+v", name, isProven, op)
			}
			if isProven && FactsOf(op) != (Facts{DeclineCode: "stolen_card"}) {
				t.Errorf("%s: the facts are %+v", name, FactsOf(op))
			}
			if again := importLater(op, nil, repeated(l)); again.Write {
				t.Errorf("%s, proven %t: a repetition gives %+v", name, isProven, again)
			}
		}
	}
}

func TestExportedDeclineDoesntCoverAnotherImportsCall(t *testing.T) { // [X4]
	earlier := importInto(invalidatedOperation(), exportedAs(driver.Unknown))
	if op := importLater(earlier.Next, earlier.Entries, exportedDecline(true)).Next; NewIDSafe(op) {
		t.Errorf("got %+v", op)
	}
}

func TestConfirmedDeclineStaysADecline(t *testing.T) { // [X6]
	imported := importInto(nil, exportedDecline(false)).Next
	if _, err := confirmAt(imported, importTime.Add(minQuietPeriod-time.Second)); err == nil {
		t.Error("the confirmation is accepted within ten minutes of the import")
	}
	op := must.Value(confirmAt(imported, importTime.Add(minQuietPeriod))).Next
	if NextStep(op, false) != NextCorrect || FactsOf(op) != (Facts{DeclineCode: "stolen_card"}) ||
		op.SettledBy != "" || !op.SettledAt.Equal(imported.SettledAt) || !IsImported(op) {
		t.Errorf("got %+v", op)
	}
}

func TestOnlyALaterImportClearsAConfirmation(t *testing.T) { // [U5, X6]
	otherAction := exportedAs(driver.Unknown)
	otherAction.Intent.Details = `{"n":2}`
	list := exportedAs(driver.Unknown)
	list.CreatedAt = time.Time{}
	for name, c := range map[string]struct {
		stored *driver.Operation
		listed Listed
	}{
		"an added action":       {listed: exportedAs(driver.Unknown)},
		"a provider's list":     {listed: list},
		"an added decline":      {listed: exportedDecline(false)},
		"an invalidated action": {stored: invalidatedOperation(), listed: exportedAs(driver.Admitted)},
	} {
		confirmed := must.Value(confirmAt(importInto(c.stored, c.listed).Next, importTime.Add(minQuietPeriod)))
		for _, l := range []Listed{c.listed, otherAction} {
			if again := importLater(confirmed.Next, confirmed.Entries, repeated(l)); again.Write {
				t.Errorf("%s: a repetition gives %+v", name, again)
			}
			doubted := importLater(confirmed.Next, confirmed.Entries, l).Next
			if NewIDSafe(doubted) || FactsOf(doubted).NoEffect {
				t.Errorf("%s: a later import leaves %+v", name, doubted)
			}
			if _, err := confirmAt(doubted, importTime.Add(time.Hour+time.Minute)); err == nil {
				t.Errorf("%s: the later import doesn't restart the ten minutes", name)
			}
			if again, err := confirmAt(doubted, importTime.Add(2*time.Hour)); err != nil || !NewIDSafe(again.Next) {
				t.Errorf("%s: the second confirmation gives %+v, %v", name, again, err)
			}
		}
		paid := importLater(confirmed.Next, confirmed.Entries, repeated(exportedAs(driver.Succeeded))).Next
		if paid.Status != driver.Succeeded || paid.Marks == 0 {
			t.Errorf("%s: a listed success gives %+v", name, paid)
		}
	}
}

func TestRepetitionDoubtsWhatItsFirstImportHasntReached(t *testing.T) { // [U5, X4]
	l := exportedAs(driver.Unknown)
	l.FirstImportedAt = importTime
	escalated := driver.Operation{
		Use: l.Use, Intent: l.Intent, Caller: l.Caller, Status: driver.NeedsReconciliation,
		Permits: driver.ManyPermits, LeaseUntil: importTime.Add(time.Minute),
	}
	confirmed := must.Value(confirmAt(escalated, importTime.Add(30*time.Minute)))
	if d := importLater(confirmed.Next, confirmed.Entries, l); !d.Write || NewIDSafe(d.Next) {
		t.Errorf("got %+v", d)
	}
}

func TestPendingReportPostponesTheConfirmationOfAnImportedDecline(t *testing.T) { // [X6]
	op, now := importInto(nil, exportedDecline(false)).Next, importTime.Add(time.Hour)
	op = Observe(op, Observation{Outcome: Pending("re_9", "")}, true, now).Next
	if _, err := confirmAt(op, now.Add(time.Minute)); err == nil {
		t.Errorf("it is accepted for %+v", op)
	}
}

func TestImportRestartsTheQuietPeriodOfAnOpenAction(t *testing.T) { // [X6]
	op := importInto(invalidatedOperation(), exportedAs(driver.Admitted)).Next
	if !op.Status.Open() || CheckNoEffect(op, importTime.Add(minQuietPeriod-time.Second)) == nil {
		t.Errorf("got %+v", op)
	}
}

func TestBlockedRevisionNamesTheMissingConfirmation(t *testing.T) { // [A21]
	op := importInto(nil, exportedDecline(false)).Next
	view := View{Store: &driver.Identity{}}
	state := view.stateWithOperation(Target{}, RevisionRecord{Known: driver.Known{Operation: &op}})
	err := CheckRevision("a", 2, []RevisionState{state, RevisionUnused})
	for _, want := range []string{"has lost", "whole order", "--no-effect"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error %v lacks %q", err, want)
		}
	}
}

func TestImportKeepsMaybeDone(t *testing.T) { // [G11]
	l := exportedDecline(false)
	l.SetMaybeDone()
	called := &driver.Operation{Status: driver.Unknown, Permits: 1}
	for name, stored := range map[string]*driver.Operation{
		"added": nil, "invalidated": invalidatedOperation(), "called": called, "unsent": {Status: driver.Admitted},
	} {
		d := importInto(stored, l)
		if !IsMaybeDone(d.Next) || NewIDSafe(d.Next) || d.Next.Reason != l.Reason || d.Problem != "" {
			t.Errorf("%s: got %+v", name, d)
		}
		if again := importLater(d.Next, d.Entries, repeated(l)); again.Write {
			t.Errorf("%s: a repetition gives %+v", name, again)
		}
		paid := importLater(d.Next, d.Entries, exportedAs(driver.Succeeded))
		if paid.Next.Status != driver.Succeeded || paid.Next.Marks != 0 || paid.Problem == OtherOutcome {
			t.Errorf("%s: a listed success gives %+v", name, paid)
		}
	}
	if d := importInto(new(declinedOperation()), l); NewIDSafe(d.Next) || d.Problem != OtherOutcome {
		t.Errorf("beside a decline, got %+v", d)
	}
}

func TestOnlyAnIdleDoubtSkipsItsQuietPeriod(t *testing.T) { // [X6]
	for name, c := range map[string]struct {
		status driver.Status
		lease  time.Duration
		want   bool
	}{
		"an idle doubt":          {status: driver.Unknown, want: true},
		"an attempt in progress": {status: driver.Unknown, lease: time.Second},
		"a success":              {status: driver.Succeeded},
	} {
		op := driver.Operation{Status: c.status, Permits: 1, LeaseUntil: importTime.Add(c.lease)}
		if change := must.Value(SkipQuietPeriod(op, importTime)); change.Write != c.want {
			t.Errorf("%s: got %+v", name, change)
		}
	}
}
