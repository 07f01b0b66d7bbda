package console_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// failInDoubt records the open operation name as failed, although its call may still run.
func (s *site) failInDoubt(name string) {
	s.clock.Advance(time.Minute)
	doubt := admin.Resolution{MayStillRun: true, By: "olga", Reason: "the provider can't tell"}
	must.Value(admin.Resolve(s.Context(), s.store, s.ids[name], doubt))
}

func TestDenialHidesNoDuplicateThatMayHaveHappened(t *testing.T) { // [Q13]
	for outcome, want := range map[string]struct{ badge, headline string }{
		api.Succeeded: {"same action succeeded", "has already happened"},
		"unknown":     {"same action failed, in doubt", "recorded the same action as failed"},
	} {
		s := newSite(t)
		s.ask("alice", "first", credit(), "")
		s.answer("bob", "first", true, "")
		s.run("grant", "first", credit(), outcome)
		if outcome != api.Succeeded {
			s.failInDoubt("first")
		}
		s.ask("alice", "second", credit(), "")
		s.answer("bob", "second", false, "a duplicate")
		s.ask("alice", "third", credit(), "")
		s.signIn("bob").get("").wantText(200, want.badge, "!same action denied")
		s.signIn("bob").get("requests/{third}").wantText(200, want.headline)
	}
}

func TestListsTellADeclineFromADoubt(t *testing.T) {
	s := newSite(t)
	for name, outcome := range map[string]string{"declined": api.Failed, "doubtful": "unknown"} {
		intent := moneyIntent("credit.create", "5.00", name)
		s.ask("alice", name, intent, "")
		s.answer("bob", name, true, "")
		s.run("grant", name, intent, outcome)
	}
	s.failInDoubt("doubtful")
	for _, list := range []string{"operations", "requests"} {
		s.signIn("bob").search(list+"?view=failed", "declined").wantText(200, "failed", "!in doubt")
		s.signIn("bob").search(list+"?view=failed", "doubtful").wantText(200, "failed, in doubt")
	}
	s.signIn("carol").get("requests/{declined}").wantText(200, "The action failed, and had no effect")
	s.signIn("carol").get("requests/{doubtful}").wantText(200, "may have had an effect")
}

func TestApprovedByOmitsAnInvalidatedApproval(t *testing.T) {
	s := newSite(t)
	s.ask("alice", "payout", moneyIntent("payout.send", "5.00", "A-1"), "")
	s.answer("bob", "payout", true, "")
	s.wantRows(s.signIn("bob").get("requests?by=bob"), "payout")
	must.Value(s.as("olga").Void(t.Context(), api.Void{Person: "bob"}))
	s.wantRows(s.signIn("bob").get("requests?by=bob"))
}

func TestRequestSaysHowItEnded(t *testing.T) {
	s := newSite(t)
	s.ask("alice", "payout", moneyIntent("payout.send", "5.00", "A-1"), "")
	s.answer("bob", "payout", true, "")
	s.answer("carol", "payout", false, "")
	s.signIn("bob").get("requests/{payout}").wantText(200, "You approved this. carol denied it.")
	s.signIn("carol").get("requests/{payout}").wantText(200, "You denied this.", "!denied it.")

	s.ask("alice", "paid", credit(), "")
	s.answer("bob", "paid", true, "")
	s.signIn("bob").get("requests/{paid}").wantText(200, "!The action succeeded")
	s.run("grant", "paid", credit(), api.Succeeded)
	s.signIn("bob").get("requests/{paid}").wantText(200, "The action succeeded")
}

func TestHeldActionLinksOnlyToALogThatShowsItsPause(t *testing.T) {
	s := newSite(t)
	must.Succeed(t, admin.Pause(t.Context(), s.store, "refund.create", "incident"))
	s.hold("held")
	const step = "Pawl held the action, because an operator had paused its kind"
	s.signIn("root").get("operations/{held}").wantText(200, step).
		follow("The audit log shows why").wantText(200, "incident")
	s.signIn("bob").get("operations/{held}").wantText(200, step, "!audit log shows")
	s.signIn("root").get("admin-log?kind=other").wantText(200, "No entry matches", "!that you may see")
}

func TestPagesRewordADevelopersTerms(t *testing.T) {
	s := newSite(t)
	s.run("key", "conflict", refund("1.00"), "")
	s.observe("conflict", refund("2.00"), api.Outcome{Status: api.Succeeded})
	s.signIn("bob").get("operations/{conflict}").wantText(200, "other details", "!another intent")

	const stored = "a call may have reached the provider, and the handler has no Find"
	s.end("lost", refund("3.00"), api.Outcome{Status: "unknown", Reason: stored})
	s.signIn("bob").get("operations/{lost}").wantText(200, "no way to look it up", "!has no Find")
}

func TestRepeatedPauseIsLoggedOnce(t *testing.T) {
	s := newSite(t)
	form := s.signIn("root").get("health/pause")
	for i, step := range []struct {
		after  time.Duration
		reason string
		want   int
	}{
		{0, "incident", 1},
		{time.Second, "incident", 1},
		{0, "another incident", 2},
		{time.Hour, "another incident", 3},
	} {
		s.clock.Advance(step.after + time.Millisecond)
		form.submit("other", "refund.create", "reason", step.reason)
		log, _, err := admin.Log(t.Context(), s.store, admin.LogFilter{})
		if err != nil || len(log) != step.want {
			t.Errorf("after submission %d, the log has %d entries, want %d: %v", i, len(log), step.want, err)
		}
	}
}

func TestOnlyTheSameResolutionCountsAsRepeated(t *testing.T) {
	s := newSite(t)
	s.run("key", "lost", refund("1.00"), "unknown")
	s.clock.Advance(time.Minute)
	succeeded := s.signIn("bob").get("operations/{lost}/succeeded")
	failed := s.signIn("bob").get("operations/{lost}/failed")
	for range 2 {
		succeeded.submit("reason", "checked").wantText(200, "!Not recorded")
	}
	failed.submit("reason", "checked", "may_still_run", "yes").wantText(409, "Not recorded")
}

func TestDeclinesHideNoFailureInDoubt(t *testing.T) { // [Q13]
	s := newSite(t)
	for n := range 12 {
		name, outcome := fmt.Sprint("attempt-", n), api.Failed
		if n == 0 {
			outcome = "unknown"
		}
		s.ask("alice", name, credit(), "")
		s.answer("bob", name, true, "")
		s.run("grant", name, credit(), outcome)
	}
	s.failInDoubt("attempt-0")
	s.ask("alice", "next", credit(), "")
	s.signIn("bob").get("").wantText(200, "same action failed, in doubt")
}
