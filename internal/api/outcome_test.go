package api

import (
	"testing"

	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/rules/reasons"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/reasontest"
)

func TestClientsSendFactsAsFields(t *testing.T) {
	pending := OutcomeOf(rules.Pending("", ""))
	if !pending.IsPending() || pending.Reason != "" {
		t.Errorf("a pending outcome is sent as %+v", pending)
	}
	late := OutcomeOf(rules.OutcomeWith(rules.OutcomeFailed, reasons.Reason{Cause: reasons.NeverStarted}))
	if !late.ClaimsNeverStarted() || late.Reason != "" {
		t.Errorf("an action that never started is sent as %+v", late)
	}
}

func TestReasonHasACauseOnlyWithoutItsField(t *testing.T) {
	pending := reasontest.PendingReason("")
	for name, c := range map[string]struct {
		body Outcome
		want reasons.Cause
	}{
		"the previous client's pending":       {Outcome{Status: Unknown, Reason: pending}, reasons.Pending},
		"the previous client's never started": {Outcome{Status: Failed, Reason: reasontest.NeverStarted}, reasons.NeverStarted},
		"a tool's error":                      {OutcomeWith(NeedsReconciliation, reasons.Reason{Cause: reasons.ToolError}), reasons.ToolError},
		"not pending":                         {Outcome{Status: Unknown, Reason: pending, Pending: new(false)}, reasons.Other},
		"not never started":                   {Outcome{Status: Failed, Reason: reasontest.NeverStarted, NeverStarted: new(false)}, reasons.Other},
		"an escalation's text":                {OutcomeWith(NeedsReconciliation, reasons.Reason{Text: reasontest.ToolOverdue}), reasons.Other},
		"pending with another status":         {Outcome{Status: Failed, Reason: pending}, reasons.Other},
		"never started with another status":   {Outcome{Status: Unknown, Reason: reasontest.NeverStarted}, reasons.Other},
		"a hold":                              {Outcome{Status: Unknown, Reason: reasontest.PausedReason}, reasons.Other},
		"an unsent call":                      {Outcome{Status: NotSent, Reason: reasontest.ToolError}, reasons.Other},
	} {
		if got := must.Value(c.body.Parse(c.body.Status)); got.Cause != c.want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
