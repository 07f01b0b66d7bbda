package console_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// payTwice adds an operation with two different successes.
func (s *site) payTwice(name string) {
	s.run("key", name, refund("77.00"), api.Succeeded)
	s.observe(name, refund("77.00"), api.Outcome{Status: api.Succeeded, Result: "another"})
}

// correct adds failures that an operator has corrected to successes.
func (s *site) correct(count int) {
	for n := range count {
		name := fmt.Sprint("corrected-", n)
		s.run("key", name, refund("1.00"), api.Failed)
		must.Value(s.as("olga").Resolve(s.Context(), s.ids[name],
			api.Resolution{Outcome: api.Outcome{Status: api.Succeeded}, Reason: "it is in the dashboard"}))
	}
}

// follow opens the first link whose text matches a pattern.
func (p page) follow(pattern string) page {
	p.Helper()
	links := p.findAll(`href="([^"]*)"[^>]*>(?:<b>)?` + pattern)
	if len(links) == 0 {
		p.Fatalf("%s has no link %q: %.1500s", p.address, pattern, p.text())
	}
	return p.client.get(links[0])
}

func (s *site) wantRows(p page, names ...string) {
	s.Helper()
	var want []string
	for _, name := range names {
		want = append(want, s.ids[name])
	}
	if got := p.rowIDs(); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		s.Errorf("%s has %d rows, want those of %q: %.1500s", p.address, len(got), names, p.text())
	}
}

func TestClosedDisputesHideNoOpenOne(t *testing.T) {
	s := newSite(t)
	s.payTwice("old")
	s.clock.Advance(8 * 24 * time.Hour)
	s.payTwice("twice")
	s.correct(100)
	bob := s.signIn("bob")
	bob.get("").wantText(200, "May have happened twice", "Reports disagree about 1 operation")
	s.wantRows(bob.get("health").follow("Reports disagree about 1 operation"), "twice")
}

func TestUncheckedDisputesDontLookHealthy(t *testing.T) {
	s := newSite(t)
	s.payTwice("twice")
	s.correct(500)
	for _, address := range []string{"", "health"} {
		shown := s.signIn("bob").get(address).wantText(200, "couldn't check everything", "!Nothing needs")
		s.wantRows(shown.follow("Check older ones"), "twice")
	}
}

func TestCancellationsHideNoFailure(t *testing.T) {
	s := newSite(t)
	approve := func(name string) {
		s.ask("alice", name, moneyIntent("credit.create", "1.00", name), "")
		s.answer("bob", name, true, "")
	}
	approve("declined")
	s.run("grant", "declined", moneyIntent("credit.create", "1.00", "declined"), api.Failed)
	for n := range 10 {
		name := fmt.Sprint("wrong-", n)
		approve(name)
		s.run("grant", name, moneyIntent("credit.create", "1.00", name), "not_sent")
		must.Value(s.as("olga").Cancel(t.Context(), s.ids[name], api.Cancellation{Reason: "wrong"}))
	}
	s.signIn("bob").get("health").
		wantText(200, "1 approved action failed", "account declined", "approved, failed 1", "approved, canceled 10")
	s.signIn("bob").get("").wantText(200, "1 approved action failed", "!wrong-9")
}

func TestHealthLinksToTheRequestsThatItCounts(t *testing.T) {
	s := newSite(t)
	s.ask("alice", "expired long ago", credit(), "")
	s.clock.Advance(48 * time.Hour)
	s.ask("alice", "expired", credit(), "")
	s.clock.Advance(2 * time.Hour)
	s.ask("alice", "expiring", credit(), "")
	s.clock.Advance(50 * time.Minute)
	s.ask("alice", "waiting", credit(), "")
	health := s.signIn("root").get("health")
	s.wantRows(health.follow("1 request expires soon"), "expiring")
	s.wantRows(health.follow("Expire soon"), "expiring")
	s.wantRows(health.follow("Expired"), "expired")
	s.wantRows(health.follow("Awaiting a decision"), "expiring", "waiting")
}

// withBothDisputedStatuses adds a success and a failure for which the provider reports other details. Each is named
// after its status.
func (s *site) withBothDisputedStatuses() *site {
	for _, status := range []string{api.Succeeded, api.Failed} {
		s.ask("alice", status, credit(), "")
		s.answer("bob", status, true, "")
		s.run("grant", status, credit(), status)
		s.observe(status, moneyIntent("credit.create", "9.00", "A-1"), api.Outcome{Status: api.Succeeded})
	}
	return s
}

func TestStatusComesBeforeAWarning(t *testing.T) {
	s := newSite(t).withBothDisputedStatuses()
	for _, status := range []string{api.Succeeded, api.Failed} {
		badges := status + " reports disagree: other details"
		heading := "Recorded as " + status + ", but reports disagree"
		bob := s.signIn("bob")
		bob.get("operations").wantText(200, badges)
		bob.get("requests").wantText(200, badges)
		bob.get("operations/{"+status+"}").wantText(200, badges, heading)
		bob.get("requests/{"+status+"}").wantText(200, badges, heading)
	}
}

func TestFilteredPageReadsNoBacklog(t *testing.T) {
	s := newSite(t)
	must.Succeed(t, admin.Pause(t.Context(), s.store, "refund.create", "incident"))
	for n := range 1500 {
		s.hold(fmt.Sprint("order-", n))
	}
	for _, address := range []string{"operations?kind=refund.create", "operations?q=order"} {
		bob, read := s.signIn("bob"), 0
		s.store.onScan = func(rows int) error { read += rows; return nil }
		if bob.get(address).wantText(200, "order-1499", "held"); read > 1000 {
			t.Errorf("%s read %d rows", address, read)
		}
	}
}
