package console_test

import (
	"net/url"
	"testing"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/service"
)

func TestReloadAfterAPauseChangesNothing(t *testing.T) {
	s := newSite(t)
	root := s.signIn("root")
	paused := root.get("health/pause").submit("other", "refnd.create", "reason", "incident").wantText(200, "Warning")
	root.get(paused.address).wantText(200, "Warning")
	s.addUser("olga", "", service.Operate)
	s.signIn("olga").get(paused.address).wantText(200, "Pause a kind of action", "!Warning")
	must.Succeed(t, admin.Resume(t.Context(), s.store, "refnd.create"))
	root.get(paused.address).wantText(200, "!is paused")
}

func TestSearchOfTheCancelFormKeepsTicksAndReason(t *testing.T) {
	s := newSite(t)
	must.Succeed(t, admin.Pause(t.Context(), s.store, "refund.create", "incident"))
	for _, name := range []string{"first", "second", "good"} {
		s.hold(name)
	}
	bob := s.signIn("bob")
	token := bob.get(cancelForm).findAll(`name="form" value="([^"]*)"`)[0]
	form := url.Values{"form": {token}, "find": {""}, "q": {"second"}, "id": {s.ids["first"]}, "reason": {"too much"}}
	found := bob.send("POST", cancelForm, form).wantText(200, "first", "second", "too much", "!good", "!You canceled")
	if ticked := found.findAll(`value="([^"]*)"[^>]* checked`); len(ticked) != 1 || ticked[0] != s.ids["first"] {
		t.Errorf("these actions are selected: %q", ticked)
	}
}

func TestLosingRevocationShowsItsReason(t *testing.T) {
	s := newSite(t)
	s.issue("granted", refund("5.00"))
	s.ask("alice", "asked", credit(), "")
	s.addUser("olga", "acme", service.Operate, service.Revoke)
	for _, address := range []string{"operations/{granted}/revoke", "requests/{asked}/revoke"} {
		winner, loser := s.signIn("bob").get(address), s.signIn("olga").get(address)
		winner.submit("reason", "a duplicate").wantText(200, "!Not recorded")
		winner.submit("reason", "a duplicate").wantText(200, "!Not recorded")
		loser.submit("reason", "suspected fraud").wantText(403, "a duplicate", "wasn't saved: suspected fraud")
	}
}

func TestAdviceFitsTheReader(t *testing.T) {
	s := newSite(t)
	s.ask("alice", "asked", credit(), "")
	form := s.signIn("carol").get("requests/{asked}")
	must.Value(s.as("alice").Withdraw(t.Context(), api.Withdrawal{ID: "asked"}))
	form.submit("decision", "approve", "reason", "fine").wantText(409, "was withdrawn", "!revision")

	s.tokens[service.HashToken("shop")] = service.Credential{
		Name: "shop", Rights: []service.Right{service.Execute, service.OnBehalf},
	}
	s.signIn("shop").get("").wantText(400, "personal token", "!header", "!didn't search")
}
