package console_test

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/endingtest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestOperatorRecordsTheProvidersConfirmation(t *testing.T) { // [X6]
	s := newSite(t)
	s.run("key", "lost", refund("19.40"), api.NeedsReconciliation)
	bob := s.signIn("bob")
	form := bob.get("operations/{lost}/failed").wantText(200, "You can't choose this now", "ask the provider again in")
	form.submit("reason", "ticket 7", "may_still_run", "no").wantText(409, "Not recorded", "a call can still arrive")

	s.clock.Advance(10 * time.Minute)
	form = bob.get("operations/{lost}/failed").wantText(200, "The provider confirms", "!You can't choose this now")
	form.submit("reason", "ticket 7").wantText(409, "Not recorded") // neither answer is preselected
	form.submit("reason", "ticket 7", "may_still_run", "no").
		wantText(200, "This didn't happen", "bob recorded it as failed.", "the provider confirmed no effect: ticket 7")
}

func TestFormShowsWhenTheActionWasLastPending(t *testing.T) { // [X6]
	s := newSite(t)
	s.run("key", "dropped", refund("19.40"), api.NeedsReconciliation)
	s.clock.Advance(time.Hour)
	s.observe("dropped", refund("19.40"), api.Outcome{Status: api.Unknown, ProviderID: "re_7"})
	reportedAt := s.clock.Now().UTC().Format("15:04")
	bob := s.signIn("bob")
	bob.get("operations/{dropped}/failed").wantText(200, "You can't choose this now", "is pending at its provider")

	s.clock.Advance(10 * time.Minute)
	form := bob.get("operations/{dropped}/failed").
		wantText(200, "last reported this action as pending at or before", reportedAt, "with the ID re_7")
	form.submit("reason", "ticket 7", "may_still_run", "no").wantText(200, "This didn't happen", "re_7")
}

func TestMaybeDoneIsNoFailure(t *testing.T) { // [G11]
	s := newSite(t)
	s.run("key", "lost", refund("19.40"), api.Unknown)
	s.run("key", "declined", refund("27.00"), api.Failed)
	endingtest.EndAsMaybeDone(t, s.store, s.ids["lost"])
	bob := s.signIn("bob")
	bob.get("").wantText(200, "!19.40")
	bob.get("operations?view=failed").wantText(200, "27.00", "!19.40")
	bob.get("operations?view=maybe_done").wantText(200, "19.40", "!27.00")
	if counts := bob.get("health").findAll(`class="(maybe_done)"`); len(counts) == 0 {
		t.Error("Health's chart has no series for it")
	}
	bob.get("operations/{lost}").wantText(200, "This may or may not have happened", "didn't respond in time", "!failed")

	s.clock.Advance(10 * time.Minute)
	bob.get("operations/{lost}/failed").wantText(200, "!a call may still arrive").
		submit("reason", "ticket 7", "may_still_run", "no").wantText(200, "This didn't happen", "until an outcome")
}

func TestOperatorConfirmsADeclineAfterARestore(t *testing.T) { // [X6]
	s := newSite(t)
	s.run("key", "declined", refund("27.00"), api.Failed)
	id := must.Value(rules.ParseID(s.ids["declined"]))
	must.Succeed(t, s.store.Change(t.Context(), id, func(op driver.Operation, _ time.Time) (driver.Change, error) {
		op.Permits += driver.ManyPermits
		return driver.Change{Write: true, Next: op}, nil
	}))
	s.clock.Advance(10 * time.Minute)
	bob := s.signIn("bob")
	bob.get("operations/{declined}").wantText(200, "calls that this store has lost", "It had no effect")
	bob.get("operations/{declined}/failed").wantText(200, "Ask about the whole order", "!a call may still arrive").
		submit("reason", "ticket 7", "may_still_run", "no").
		wantText(200, "This didn't happen", "didn't respond in time", "the provider confirmed no effect: ticket 7")
}
