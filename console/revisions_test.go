package console_test

import (
	"net/http"
	"slices"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/service"
)

func creditOf(amount string) api.Intent { return moneyIntent("credit.create", amount, "A-1187") }

// askRevision submits a revision of Alice's request.
func (s *site) askRevision(id string, n int, i api.Intent) {
	w, err := s.as("alice").Ask(s.Context(), api.Ask{ID: id, Revision: n, Intent: i})
	if w.OperationID == "" {
		s.Fatal(err)
	}
	s.ids[rules.RevisionName(id, n)] = w.OperationID
}

// withDeclinedCredit adds a credit of 700.00 that was approved, and that its provider has declined.
func (s *site) withDeclinedCredit() *site {
	s.addUser("alice", "acme", service.Execute) // the browser's test corrects it through the API
	s.askRevision("ticket", 1, creditOf("700.00"))
	s.answer("carol", "ticket", true, "")
	s.run("grant", "ticket", creditOf("700.00"), api.Failed)
	return s
}

func (s *site) page(user, section, name string) page {
	return s.signIn(user).get(section + "/" + s.ids[name])
}

func TestApproverSeesWhatACorrectionChanges(t *testing.T) { // [A24]
	s := newSite(t).withDeclinedCredit()
	s.askRevision("ticket", 2, creditOf("7000.00"))
	correction := s.page("carol", "requests", "ticket/2").wantText(http.StatusOK,
		"This corrects revision 1, ticket, which has the status failed", `"700.00"`, `"7000.00"`)
	if links := correction.findAll(`href="(https://support[^"]*)"`); !slices.Equal(links, []string{
		"https://support.example/tickets/ticket",
	}) {
		t.Errorf("the links are %q", links)
	}
	correction.follow("revision 1").wantText(http.StatusOK, "See revision 2", "!This didn't happen", "!new ID")

	s.askRevision("ticket", 3, creditOf("7000.00"))
	s.page("carol", "requests", "ticket/3").wantText(http.StatusOK, "No detail has changed", "!same action")
}

func TestLinkOfAnUnrelatedNameKeepsItsNumber(t *testing.T) {
	s := newSite(t)
	s.ask("alice", "orders/17", credit(), "")
	links := s.page("carol", "requests", "orders/17").findAll(`href="(https://support[^"]*)"`)
	if !slices.Equal(links, []string{"https://support.example/tickets/orders%2F17"}) {
		t.Errorf("the links are %q", links)
	}
}

func TestApproverLearnsNothingOfARevisionThatTheyCannotRead(t *testing.T) { // [A24, S1]
	s := newSite(t)
	s.askRevision("a", 1, moneyIntent("limit.raise", "999.00", "A-1"))
	must.Value(s.as("alice").Withdraw(s.Context(), api.Withdrawal{ID: "a"}))
	s.askRevision("a", 2, credit())
	s.page("carol", "requests", "a/2").wantText(http.StatusOK, "!corrects", "!999")

	s.askRevision("b", 1, credit())
	must.Value(s.as("alice").Withdraw(s.Context(), api.Withdrawal{ID: "b"}))
	s.askRevision("b", 2, moneyIntent("limit.raise", "999.00", "A-1"))
	s.page("carol", "requests", "b").wantText(http.StatusOK, "!revision 2")
}

func TestAuditorsLimitsHideARevisionOfAnotherKind(t *testing.T) { // [A24, S1]
	s := newSite(t).withDeclinedCredit()
	s.askRevision("ticket", 2, moneyIntent("limit.raise", "999.00", "A-1"))
	limited := s.tokens[service.HashToken("audrey")]
	limited.Limits.Kinds = []string{"credit.create"}
	s.tokens[service.HashToken("audrey")] = limited
	s.page("audrey", "operations", "ticket").wantText(http.StatusOK, "revision 2, which you can't open", "!ticket/2")
}

func TestCorrectedFailureLeavesTheInbox(t *testing.T) { // [A24]
	s := newSite(t).withDeclinedCredit()
	s.signIn("carol").get("").wantText(http.StatusOK, "1 approved action failed")
	s.askRevision("ticket", 2, creditOf("70.00"))
	s.signIn("carol").get("").wantText(http.StatusOK, "!approved action failed")
}

func TestTwoSucceededRevisionsStayInTheInboxUntilTheirRepair(t *testing.T) { // [A24]
	s := newSite(t)
	s.run("key", "r", refund("40.00"), api.Failed)
	s.run("key", "r/2", refund("40.00"), api.Succeeded)
	wantInInbox := func(want bool) {
		t.Helper()
		ids := s.signIn("bob").get("").findAll(`operations/([0-9a-f-]{36})"`)
		if slices.Contains(ids, s.ids["r"]) != want || slices.Contains(ids, s.ids["r/2"]) {
			t.Errorf("the inbox has %q, and the revisions are %v", ids, s.ids)
		}
	}
	first := s.page("bob", "operations", "r").wantText(http.StatusOK, "See revision 2", "!didn't happen", "!new ID")
	first.follow("It happened after all").wantText(http.StatusOK, "it happens twice", "r/2").submit("reason", "found")
	wantInInbox(true)
	for _, name := range []string{"r", "r/2"} {
		s.page("bob", "operations", name).wantText(http.StatusOK, "it may have happened twice", "!Done, once")
	}
	s.page("audrey", "operations", "r").wantText(http.StatusOK, "!It is repaired")

	form := s.page("bob", "operations", "r").follow("It is repaired")
	form.submit("reason", "").wantText(http.StatusBadRequest, "what you did")
	form.submit("reason", "undid the second")
	wantInInbox(false)
	s.page("bob", "operations", "r").wantText(http.StatusOK, "undid the second", "!It is repaired", "!followed")
	s.page("bob", "operations", "r/2").wantText(http.StatusOK, "don't undo anything again", "!Undo one")

	s.observe("r", refund("40.00"), api.Outcome{Status: api.Failed, Reason: "reversed"})
	wantInInbox(true)
	s.page("bob", "operations", "r").wantText(http.StatusOK, "Don't undo or pay anything", "!Undo one")
}

func TestCorrectedOutcomeWithoutARevisionIsNoDoublePayment(t *testing.T) {
	s := newSite(t)
	s.correct(1)
	s.page("bob", "operations", "corrected-0").wantText(http.StatusOK, "also reported as failed", "!two revisions")
}

func TestAuditorSeesTheKeyThatARequestCorrects(t *testing.T) { // [A24, S1]
	s := newSite(t)
	s.release("olga", "credit.create")
	s.run("key", "a", creditOf("700.00"), api.Failed)
	s.askRevision("a", 2, creditOf("70.00"))
	s.page("audrey", "requests", "a/2").wantText(http.StatusOK, "This corrects revision 1")
	s.page("carol", "requests", "a/2").wantText(http.StatusOK, "!corrects", "!700")
}

func TestCancellationNamesTheOpenCorrection(t *testing.T) { // [A24]
	s := newSite(t).withDeclinedCredit()
	s.askRevision("ticket", 2, creditOf("70.00"))
	s.askRevision("ticket", 3, creditOf("7.00"))
	canceled := must.Value(s.as("olga").Cancel(s.Context(), s.ids["ticket/2"], api.Cancellation{Reason: "wrong"}))
	if other := canceled.OtherRevision; canceled.Changed || other == nil || other.OperationID != s.ids["ticket/3"] {
		t.Errorf("got %+v", canceled)
	}
}

func TestResultHasOnlyTheNamedCallersAction(t *testing.T) { // [S1]
	s := newSite(t)
	s.ask("alice", "request", credit(), "")
	s.run("key", "key", refund("1.00"), api.Succeeded)
	as := func(name string) api.From { return api.FromCaller(pawl.Caller{Principal: name, Tenant: "acme"}) }
	for name, c := range map[string]struct {
		query   api.ResultQuery
		isFound bool
	}{
		"a request":         {api.ResultQuery{ID: "request", From: as("alice")}, true},
		"another's request": {api.ResultQuery{ID: "request", From: as("dave")}, false},
		"another kind":      {api.ResultQuery{ID: "request", Kind: "refund.create", From: as("alice")}, false},
		"a key":             {api.ResultQuery{ID: "key", Intent: new(refund("1.00")), From: as("alice")}, true},
		"other details":     {api.ResultQuery{ID: "key", Intent: new(refund("2.00")), From: as("alice")}, false},
		"only a name":       {api.ResultQuery{ID: "key", From: as("alice")}, false},
	} {
		got := must.Value(s.as("auditor").Result(s.Context(), c.query))
		if isFound := got.Request != nil || got.Operation != nil; isFound != c.isFound {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
