package rules_test

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// calledTwice returns a refund with two outstanding permits, whose second owner has a lease.
func calledTwice(status driver.Status, reason string) driver.Operation {
	return driver.Operation{
		Intent: refundOf("25"), Status: status, Reason: reason, CreatedAt: begin,
		Fence: 2, OwnedSince: second.Since, LeaseUntil: begin.Add(time.Hour), Standing: 2, Permitted: 2,
	}
}

func showing(amount string) func(driver.Intent) driver.Intent {
	return func(driver.Intent) driver.Intent { return refundOf(amount) }
}

func TestFailureAfterTwoCallsCountsOnlyIfItsRecordIsTheirs(t *testing.T) { // [M3, G8]
	earlier, later := begin.Add(-time.Second), begin.Add(time.Second)
	named := calledTwice(driver.Unknown, rules.WithProviderID(rules.Pending(""), "re_1"))
	unnamed := calledTwice(driver.Unknown, "timeout")
	for name, c := range map[string]struct {
		op     driver.Operation
		record rules.Record
		fails  bool
	}{
		"the named record":            {named, rules.Record{ID: "re_1"}, true},
		"the named record, backdated": {named, rules.Record{ID: "re_1", LatestCreation: earlier}, true},
		"not the named record":        {named, rules.Record{ID: "re_2", LatestCreation: later}, false},
		"a new record":                {unnamed, rules.Record{ID: "re_1", LatestCreation: later}, true},
		"an old record":               {unnamed, rules.Record{ID: "re_1", LatestCreation: earlier}, false},
		"a record without a time":     {unnamed, rules.Record{ID: "re_1"}, false},
		"a record without an ID":      {unnamed, rules.Record{LatestCreation: later}, false},
		"one of several pending": {
			calledTwice(driver.Unknown, rules.Pending("")), rules.Record{ID: "re_1", LatestCreation: later}, false,
		},
		"a conflict": {calledTwice(driver.Conflict, ""), rules.Record{ID: "re_1", LatestCreation: later}, false},
	} {
		if got := c.record.CoversAllCalls(c.op); got != c.fails {
			t.Errorf("%s: the failure counts: %v, want %v", name, got, c.fails)
		}
	}
}

func TestObservationSettlesOnlyWithTheOperationsRecordAndDetails(t *testing.T) { // [G8, M10]
	const unchanged = driver.Unknown
	succeeded, failed := rules.OutcomeSucceeded, rules.OutcomeFailed
	named := rules.Record{ID: "re_1"}
	for name, c := range map[string]struct {
		intent  driver.Intent
		outcome rules.OutcomeType
		record  rules.Record
		want    driver.Status
	}{
		"the same amount":     {refundOf("25"), succeeded, rules.Record{}, driver.Succeeded},
		"a purged action's":   {refundOf("25"), succeeded, rules.Record{LatestCreation: begin.Add(-1)}, unchanged},
		"a converted amount":  {refundOf("2500"), succeeded, rules.Record{Intent: showing("25")}, driver.Succeeded},
		"another amount":      {refundOf("25"), succeeded, rules.Record{Intent: showing("26")}, driver.Conflict},
		"another kind":        {driver.Intent{Kind: "x"}, succeeded, rules.Record{Intent: showing("25")}, driver.Conflict},
		"null, in any record": {refundOf("null"), failed, rules.Record{ID: "re_2"}, unchanged},
		"null, in the named":  {refundOf("null"), failed, named, driver.Failed},
	} {
		op := calledTwice(unchanged, rules.WithProviderID(rules.Pending(""), named.ID))
		op.Standing = 1
		observed := rules.Observation{Intent: c.intent, Outcome: rules.Outcome{Type: c.outcome, Record: c.record}}
		if got := rules.CompareAndObserve([32]byte{}, op, observed, second.Since).Next.Status; got != c.want {
			t.Errorf("%s: the operation is %v, want %v", name, got, c.want)
		}
	}
}

func TestResponseWithOtherDetailsIsAConflict(t *testing.T) { // [G8]
	op, now := calledTwice(driver.Unknown, ""), second.Since
	for name, c := range map[string]struct {
		owner      rules.Owner
		outcome    rules.OutcomeType
		amount     string
		want       driver.Status
		leaseUntil time.Time
	}{
		"the approved amount": {second, rules.OutcomeSucceeded, "25", driver.Succeeded, now},
		"another amount":      {second, rules.OutcomeSucceeded, "26", driver.Conflict, now},
		"from a former owner": {first, rules.OutcomeSucceeded, "26", driver.Conflict, op.LeaseUntil},
		"a failure":           {second, rules.OutcomeFailed, "26", driver.NeedsReconciliation, now},
	} {
		outcome := rules.Outcome{Type: c.outcome, Record: rules.Record{Intent: showing(c.amount)}}
		change, err := rules.Report(op, c.owner, outcome, 0, now)
		if got := change.Next; err != nil || got.Status != c.want || !got.LeaseUntil.Equal(c.leaseUntil) {
			t.Errorf("%s: got %v with a lease until %v, and the error %v", name, got.Status, got.LeaseUntil, err)
		}
	}
}

func TestFormerOwnerSavesTheProviderIDOnlyOnce(t *testing.T) { // [G7, M2]
	for name, c := range map[string]struct {
		op     driver.Operation
		status driver.Status // zero if nothing may be written
	}{
		"admitted":       {calledTwice(driver.Admitted, ""), driver.Unknown},
		"escalated":      {calledTwice(driver.NeedsReconciliation, ""), driver.NeedsReconciliation},
		"with an ID":     {op: calledTwice(driver.Unknown, rules.WithProviderID("pending", "re_1"))},
		"already failed": {op: calledTwice(driver.Failed, "declined")},
	} {
		change, _ := rules.Report(c.op, first, rules.Outcome{ProviderID: "re_2"}, 0, second.Since)
		saved := rules.ProviderID(change.Next.Reason) == "re_2"
		if change.Next.Status != c.status || saved != change.Write {
			t.Errorf("%s: got %v with the reason %q", name, change.Next.Status, change.Next.Reason)
		}
	}
}
