package rules

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
)

func declinedOperation() driver.Operation {
	return driver.Operation{Status: driver.Failed, Permits: 1, SettledAt: importTime.Add(-time.Minute)}
}

func TestNewIDIsSafeOnlyAfterADeclineOrAnEndingWithoutACall(t *testing.T) { // [X4]
	for name, c := range map[string]struct {
		op   driver.Operation
		safe bool
	}{
		"declined":               {op: declinedOperation(), safe: true},
		"declined after a retry": {op: driver.Operation{Status: driver.Failed, Permits: 2}, safe: true},
		"never started":          {op: driver.Operation{Status: driver.Failed}, safe: true},
		"canceled":               {op: canceledOperation(), safe: true},
		"revoked":                {op: driver.Operation{Status: driver.Revoked, SettledBy: "nina"}, safe: true},

		"unsent":                {op: driver.Operation{Status: driver.Admitted}},
		"succeeded":             {op: driver.Operation{Status: driver.Succeeded, Permits: 1}},
		"an operator's failure": {op: driver.Operation{Status: driver.Failed, Permits: 1, SettledBy: "nina"}},
		"marked":                {op: driver.Operation{Status: driver.Failed, Permits: 1, Marks: driver.Mismatched}},
		"in doubt":              {op: InDoubt(declinedOperation())},
		"imported":              {op: importInto(nil, exportedAs(driver.Failed)).Next},
	} {
		if got := NewIDSafe(c.op); got != c.safe {
			t.Errorf("%s: NewIDSafe returns %t", name, got)
		}
	}
}

func TestImportKeepsOnlyTheEndingThatItLists(t *testing.T) { // [X2, X4]
	same := exportedAs(driver.Failed)
	same.SettledAt, same.NotUnsent = declinedOperation().SettledAt, true
	doubted, later, otherAction := same, same, same
	doubted.NotSafe = true
	later.SettledAt = importTime
	otherAction.Intent.Kind = "other"
	otherAction.SettledAt = importTime
	doubtedRevocation := exportedAs(driver.Revoked)
	doubtedRevocation.NotSafe = true
	revoked := driver.Operation{Status: driver.Revoked, SettledBy: "nina", SettledAt: importTime}
	for name, c := range map[string]struct {
		stored driver.Operation
		listed Listed
		keeps  bool
	}{
		"the same decline":       {stored: declinedOperation(), listed: same, keeps: true},
		"a revocation":           {stored: revoked, listed: exportedAs(driver.Revoked), keeps: true},
		"a doubted decline":      {stored: declinedOperation(), listed: doubted},
		"another decline":        {stored: declinedOperation(), listed: later},
		"another action":         {stored: declinedOperation(), listed: otherAction},
		"an unknown outcome":     {stored: declinedOperation(), listed: exportedAs(driver.Unknown)},
		"a doubted revocation":   {stored: revoked, listed: doubtedRevocation},
		"a revoked one that ran": {stored: revoked, listed: exportedAs(driver.Succeeded)},
	} {
		op := c.stored
		op.Use, op.Intent, op.Caller = same.Use, same.Intent, same.Caller
		importOnce := func() bool {
			decision := Import(&driver.Identity{}, driver.Known{Operation: &op, Now: importTime}, c.listed, "olga")
			if decision.Write {
				op = decision.Next
			}
			return decision.Write
		}
		importOnce()
		c.listed = repeated(c.listed)
		if NewIDSafe(op) != c.keeps || op.Status != c.stored.Status || importOnce() {
			t.Errorf("%s: the import leaves %+v", name, op)
		}
	}
}

func TestDeclineDoesntCoverAnImportedFailureThatMayStillRun(t *testing.T) { // [X4]
	doubted, resolved := exportedAs(driver.Failed), exportedAs(driver.Failed)
	doubted.NotSafe, resolved.SettledBy = true, "nina"
	for _, c := range []struct {
		listed Listed
		safe   bool
	}{
		{listed: doubted},
		{listed: resolved},
		{listed: exportedAs(driver.Failed), safe: true},
		{listed: exportedAs(driver.Revoked), safe: true},
	} {
		calling := driver.Operation{Status: driver.Admitted, Fence: 1, Permits: 1, Permitted: 1}
		op := importInto(&calling, c.listed).Next
		if importInto(&op, repeated(c.listed)).Write {
			t.Errorf("a second import of %+v changes the operation", c.listed)
		}
		change, _ := Report(op, OwnerOf(op), Outcome{Type: OutcomeFailed}, 0, importTime)
		if NewIDSafe(change.Next) != c.safe {
			t.Errorf("after the import of %+v and a decline, the operation is %+v", c.listed, change.Next)
		}
	}
}

func TestDeclineDoesntCoverAnotherActionUnderItsID(t *testing.T) { // [X4]
	for status, safe := range map[driver.Status]bool{
		driver.Succeeded: false, driver.Unknown: false, driver.Failed: true,
	} {
		listed := exportedAs(status)
		op := driver.Operation{
			Use: listed.Use, Intent: driver.Intent{Kind: "other"}, Caller: listed.Caller,
			Status: driver.Admitted, Fence: 1, Permits: 1, Permitted: 1,
		}
		unused := driver.Known{Request: &driver.Request{Use: op.Use, Intent: op.Intent, For: op.Caller}}
		if Import(&driver.Identity{}, unused, listed, "olga").Write {
			t.Errorf("%v: the import creates an operation for an unused request", status)
		}
		decision := Import(&driver.Identity{}, driver.Known{Operation: &op, Now: importTime}, listed, "olga")
		if decision.Problem != OtherAction || HasAssumedCalls(decision.Next) == safe || len(decision.Entries) != 1 {
			t.Fatalf("%v: the import decides %+v", status, decision)
		}
		owner := OwnerOf(op)
		if decision.Write {
			op = decision.Next
		}
		if change, _ := Report(op, owner, Outcome{Type: OutcomeFailed}, 0, importTime); NewIDSafe(change.Next) != safe {
			t.Errorf("%v: after a decline, the operation is %+v", status, change.Next)
		}
	}
}

func TestEveryEndingWithoutACallEndsTheCallWindow(t *testing.T) { // [X4, P6]
	held := driver.Operation{Status: driver.Admitted, CallBy: importTime.Add(24 * time.Hour)}
	failed := Outcome{Type: OutcomeFailed}
	reported, _ := ReportOrHold(held, OwnerReport{Owner: OwnerOf(held), Outcome: failed, OfTask: true}, Inputs{},
		importTime)
	resolved, _ := Resolve(held, Resolution{Outcome: failed, By: "nina"}, importTime)
	for name, change := range map[string]driver.Change{
		"a worker's failure": reported,
		"a webhook":          Observe(held, Observation{Outcome: failed}, true, importTime),
		"a cancellation":     resolved,
	} {
		if !NewIDSafe(change.Next) || !change.Next.CallBy.Equal(importTime) {
			t.Errorf("%s leaves %+v", name, change.Next)
		}
	}
}

func TestOnlyAnActionOfTheSameKindIsAnotherForm(t *testing.T) { // [X4]
	alice := driver.Caller{Principal: "alice"}
	use, refund := driver.Use{Issuer: "pawl", Name: "17"}, driver.Intent{Kind: "refund"}
	for _, known := range []driver.Known{
		{Operation: &driver.Operation{Use: use, Intent: refund, Caller: alice, Status: driver.Succeeded}},
		{Request: &driver.Request{Use: use, Intent: refund, For: alice}},
	} {
		if !OtherFormCanTakeEffect("refund", known) || OtherFormCanTakeEffect("mail", known) {
			t.Errorf("the wrong kinds match %+v", known)
		}
	}
}
