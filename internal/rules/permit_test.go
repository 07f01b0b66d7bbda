package rules_test

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var secondOwner = rules.Owner{Fence: 2, Since: startTime.Add(time.Second)}

func secondGetsPermit(r *row) error {
	return r.apply(rules.Permit(r.Operation, secondOwner, 0, r.now))
}

func TestFormerOwnersFailureNeedsThePermit(t *testing.T) { // [C3, M3]
	for name, c := range map[string]struct {
		firstPermits int
		before       []report
		want         finalState
	}{
		"no permit is outstanding":                        {0, nil, finalState{Status: driver.Failed}},
		"it holds the permit":                             {1, nil, finalState{Status: driver.Failed}},
		"it holds the permit, and a lookup found nothing": {1, []report{reportByOwner2(unknown, "")}, finalState{Status: driver.Failed}},
		"the next owner's call is in flight":              {0, []report{secondGetsPermit}, finalState{Status: driver.Admitted}},
		"the next owner's outcome is unknown":             {0, []report{secondGetsPermit, reportByOwner2(unknown, "")}, finalState{Status: driver.Unknown}},
		"the next owner has released its permit": {
			0, []report{secondGetsPermit, reportByOwner2(rules.OutcomeNotSent, "")}, finalState{Status: driver.Failed},
		},
		"the next owner has succeeded": {
			0,
			[]report{secondGetsPermit, reportByOwner2(succeeded, "cr_1")},
			finalState{Status: driver.Succeeded, Result: "cr_1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := takenOverRow(c.firstPermits)
			for _, report := range append(c.before, reportByOwner1(failed, "gave up")) {
				if err := report(r); err != nil {
					t.Fatal(err)
				}
			}
			if got := r.finalState(); got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestLookupDoesNotSettleAConflict(t *testing.T) { // [M10]
	task := func(by rules.Owner, t rules.OutcomeType) report {
		return func(r *row) error { return r.apply(rules.ReportTask(r.Operation, by, outcome(t, "cr_1"), 0, r.now)) }
	}
	lookup := func(t rules.OutcomeType) report {
		ob := rules.Observation{Outcome: outcome(t, "cr_8"), Source: rules.SourceLookup}
		return func(r *row) error { return r.apply(rules.Observe(r.Operation, ob, true, r.now), nil) }
	}
	for name, c := range map[string]struct {
		report report
		want   driver.Status
	}{
		"a gate's lookup finds a success":   {lookup(succeeded), driver.Conflict},
		"a gate's lookup finds a failure":   {lookup(failed), driver.Conflict},
		"a worker's lookup finds a success": {task(secondOwner, succeeded), driver.Conflict},
		"a worker's lookup finds a failure": {task(secondOwner, failed), driver.Conflict},
		"the worker's own call succeeds":    {task(firstOwner, succeeded), driver.Succeeded},
		"a webhook names the right caller":  {webhookFor("", succeeded, "cr_1"), driver.Succeeded},
	} {
		t.Run(name, func(t *testing.T) {
			r := takenOverRow(1)
			for _, report := range []report{webhookFor("8", succeeded, "cr_8"), c.report} {
				if err := report(r); err != nil {
					t.Fatal(err)
				}
			}
			if r.Status != c.want || string(r.Result) == "cr_8" {
				t.Errorf("got %v with the result %q, want %v", r.Status, r.Result, c.want)
			}
		})
	}
}
