package rules_test

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestCallStateTellsACallsAnswerFromOtherOutcomes(t *testing.T) { // [G9]
	succeeded := rules.Outcome{Type: rules.OutcomeSucceeded}
	reports := func(out rules.Outcome) report {
		return func(r *row) error {
			return r.apply(rules.Report(r.Operation, rules.OwnerOf(r.Operation), out, time.Second, r.now))
		}
	}
	success, failure := reports(succeeded), reports(rules.Outcome{Type: rules.OutcomeFailed})
	unknown, notSent := reports(rules.Outcome{}), reports(rules.Outcome{Type: rules.OutcomeNotSent})
	pending := reports(rules.Pending("re_1", ""))
	takeover := func(r *row) error {
		r.now = r.now.Add(time.Minute)
		return r.apply(rules.TakeOver(r.Operation, time.Minute, "recovery", r.now))
	}
	permit := func(r *row) error {
		return r.apply(rules.Permit(r.Operation, rules.OwnerOf(r.Operation), unlimitedRetries, r.now))
	}
	webhook := func(r *row) error {
		return r.apply(rules.Observe(r.Operation, rules.Observation{Outcome: succeeded}, true, r.now), nil)
	}
	resolution := func(r *row) error {
		r.now = r.now.Add(time.Minute)
		return r.apply(rules.Resolve(r.Operation, rules.Resolution{Outcome: succeeded, By: "olga"}, r.now))
	}
	hold := func(r *row) error {
		in := rules.Inputs{HoldDelay: time.Second, BreakerHolds: func() bool { return true }}
		return r.apply(rules.HoldAdmitted(r.Operation, rules.OwnerOf(r.Operation), in, r.now), nil)
	}

	for want, histories := range map[rules.CallState][][]report{
		rules.CallInProgress: {{}, {permit}},
		rules.CallFailed:     {{permit, unknown}, {permit, notSent}, {permit, takeover}},
		rules.CallAnswered: {
			{permit, success},
			{permit, failure},
			{permit, pending},
			{hold, takeover, permit, success},
			{permit, unknown, takeover, permit, success},
		},
		rules.CallAnsweredLater: {
			{permit, webhook},
			{permit, unknown, webhook},
			{permit, takeover, success},
			{permit, unknown, takeover, success},
			{permit, unknown, takeover, pending},
		},
		rules.CallInconclusive: {{hold}, {hold, takeover, failure}, {permit, resolution}},
	} {
		for i, history := range histories {
			leaseEnd := startTime.Add(time.Minute)
			r := &row{now: startTime, Operation: driver.Operation{
				Status: driver.Admitted, Fence: 1, CreatedAt: startTime, OwnedSince: startTime,
				LeaseUntil: leaseEnd, RecoverAt: leaseEnd, CallBy: startTime.Add(time.Hour),
			}}
			for _, step := range history {
				r.now = r.now.Add(time.Second)
				must.Succeed(t, step(r))
			}
			if got := rules.CallStateOf(&r.Operation); got != want {
				t.Errorf("history %d of the state %d has the state %d", i, want, got)
			}
		}
	}
}
