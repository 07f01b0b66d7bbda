package console_test

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/api"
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
