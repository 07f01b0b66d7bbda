package rules_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

func TestRecoveryChoosesTheNextStep(t *testing.T) { // [E2, E5, G3, G5, G7]
	type situation = rules.Situation
	refusal := func(reason string) error { return &driver.Error{Class: driver.ErrNotOwner, Reason: reason} }
	absent, paid := rules.Outcome{Type: rules.OutcomeAbsent}, rules.Outcome{Type: rules.OutcomeSucceeded}
	locked := rules.Outcome{Reason: "status 401"}
	pending := rules.WithProviderID(rules.Pending("its status is queued"), "SM1")
	unanswered := rules.WithProviderID("the provider didn't answer a lookup", "SM1")
	for name, c := range map[string]struct {
		got     rules.Step
		move    rules.Move
		outcome rules.OutcomeType
		reason  string
	}{
		"no call has left":       {got: rules.FirstStep(situation{Finds: true}), move: rules.MoveCall},
		"a lookup comes first":   {got: rules.FirstStep(situation{Called: true, Finds: true, Promise: true}), move: rules.MoveLookUp},
		"only a promise":         {got: rules.FirstStep(situation{Called: true, Promise: true}), move: rules.MoveCall},
		"neither of them":        {got: rules.FirstStep(situation{Called: true}), move: rules.MoveHandOver, reason: "no Find"},
		"found":                  {got: rules.AfterLookup(situation{}, paid, false), move: rules.MoveObserve, outcome: rules.OutcomeSucceeded},
		"found, and an error":    {got: rules.AfterLookup(situation{}, paid, true), move: rules.MoveReport},
		"absent, and a promise":  {got: rules.AfterLookup(situation{Promise: true}, absent, false), move: rules.MoveCall},
		"absent, and young":      {got: rules.AfterLookup(situation{Young: true}, absent, false), move: rules.MoveReport},
		"absent":                 {got: rules.AfterLookup(situation{}, absent, false), move: rules.MoveHandOver, reason: "can still arrive"},
		"a lookup fails":         {got: rules.AfterLookup(situation{}, locked, true), move: rules.MoveReport, reason: "401"},
		"it fails when overdue":  {got: rules.AfterLookup(situation{Overdue: true}, locked, true), move: rules.MoveHandOver, reason: "401"},
		"pending when overdue":   {got: rules.AfterLookup(situation{Overdue: true}, rules.Outcome{}, false), move: rules.MoveReport},
		"an answer that settled": {got: rules.AfterObservation(driver.Failed, rules.Outcome{}), move: rules.MoveLeave},
		"an answer that didn't":  {got: rules.AfterObservation(driver.Unknown, rules.Outcome{Reason: "closed"}), move: rules.MoveHandOver, reason: "closed"},
		"pending, and only a webhook can tell": {
			got:  rules.FirstStep(situation{Called: true, Promise: true, Reason: pending}),
			move: rules.MoveReport, reason: "queued",
		},
		"pending, and no webhook in time": {
			got:  rules.FirstStep(situation{Called: true, Promise: true, Overdue: true, Reason: pending}),
			move: rules.MoveHandOver,
		},
		"pending, and then absent": {
			got:  rules.AfterLookup(situation{Promise: true, Reason: pending}, absent, false),
			move: rules.MoveReport, reason: "doesn't find",
		},
		"pending for long, and one lookup fails": {
			got:  rules.AfterLookup(situation{Overdue: true, Reason: pending}, locked, true),
			move: rules.MoveReport, reason: "401",
		},
		"pending for long, and the next lookup fails too": {
			got:  rules.AfterLookup(situation{Overdue: true, Reason: unanswered}, locked, true),
			move: rules.MoveHandOver, reason: "401",
		},
		"turned away until the end": {
			got:  rules.WithoutPermission(situation{Reason: "status 429"}, refusal(rules.ReasonCallWindow)),
			move: rules.MoveReport, outcome: rules.OutcomeFailed, reason: "status 429",
		},
		"too late for a first call": {
			got:  rules.WithoutPermission(situation{}, refusal(rules.ReasonCallWindow)),
			move: rules.MoveReport, outcome: rules.OutcomeFailed,
		},
		"too late for another call": {
			got:  rules.WithoutPermission(situation{Called: true}, refusal(rules.ReasonCallWindow)),
			move: rules.MoveHandOver,
		},
		"no promise":    {got: rules.WithoutPermission(situation{Called: true}, refusal(rules.ReasonNoPromise)), move: rules.MoveHandOver},
		"another owner": {got: rules.WithoutPermission(situation{}, refusal(rules.ReasonNotOwner)), move: rules.MoveLeave},
		"another owner, and an unused permission": {
			got:  rules.WithoutPermission(situation{Holds: true}, refusal(rules.ReasonNotOwner)),
			move: rules.MoveReport, outcome: rules.OutcomeNotSent,
		},
		"no answer": {
			got:  rules.WithoutPermission(situation{Called: true, Holds: true}, errors.New("lost")),
			move: rules.MoveReport, outcome: rules.OutcomeNotSent,
		},
	} {
		if c.got.Move != c.move || c.got.Outcome.Type != c.outcome ||
			!strings.Contains(c.got.Outcome.Reason, c.reason) {
			t.Errorf("%s: got %+v", name, c.got)
		}
	}
}
