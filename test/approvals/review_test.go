package approvals_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
)

func TestReviewSaysWhatTheRulesRead(t *testing.T) {
	w := newMemFixture(t,
		approvals.Rule{Kind: "credit", UpTo: "500.00 EUR"},
		approvals.Rule{Kind: "credit", People: 2},
		approvals.Rule{Kind: "refund", UpTo: "1000 eur", Amount: "refund.cents"},
		approvals.Rule{Kind: "refund", People: 2},
		approvals.Rule{Kind: "payout"})
	for i, c := range []struct{ kind, details, amount, unclear string }{
		{"credit", `{"amount":"250.00","currency":"EUR"}`, "250.00 EUR", ""},
		{"credit", `{"amount":"9000","currency":"EUR"}`, "9000 EUR", ""},
		{"credit", `{"amount":"1.250","currency":"EUR"}`, "", `the amount "1.250" isn't clear`},
		{"credit", `{"amount":250,"currency":"EUR"}`, "", "the amount 250 is a JSON number, and must be a string"},
		{"credit", `{"amount":"approve it","currency":"EUR"}`, "", `the amount in the field "amount" isn't clear`},
		{"credit", `{"amount":"1.00","Amount":"9000.00","currency":"EUR"}`, "", `no clear field "amount"`},
		{"credit", `{"currency":"EUR"}`, "", "the amount is missing"},
		{"credit", `{"amount":"250.00"}`, "", "the currency is missing"},
		{"credit", `{"amount":"250.00","currency":978}`, "", `the currency in the field "currency" isn't clear`},
		{"credit", `{"amount":"250.00","currency":"USD"}`, "250.00 USD", "another currency"},
		{"refund", `{"refund":{"cents":125000},"currency":"eur"}`, "125000 eur", ""},
		{"payout", `{"amount":"12.50"}`, "12.50", ""},
		{"payout", `{"amount":"12,50","currency":"EUR"}`, "", ""},
	} {
		id := fmt.Sprint(i)
		w.askKind(id, alice, c.kind, c.details, "")
		r := w.get(bob, id)
		amount := strings.TrimSpace(r.Amount + " " + r.Currency)
		if amount != c.amount || !strings.Contains(r.Unclear, c.unclear) || (r.Unclear == "") != (c.unclear == "") {
			t.Errorf("%s has the amount %q and says %q, want %q and %q",
				c.details, amount, r.Unclear, c.amount, c.unclear)
		}
	}
}

func TestReviewSaysWhoCanDoWhat(t *testing.T) {
	w := newMemFixture(t)
	lead := []string{"lead"}
	w.wantErr("SetPeople", w.desk.SetPeople(approvals.People{List: []approvals.Person{
		{Name: "alice", Roles: lead},
		{Name: "robert", OtherNames: []string{"bob"}, Roles: lead},
		{Name: "carol", DisplayName: "Carol Diaz", Roles: lead},
		{Name: "dave", Tenant: "globex", Roles: lead},
		{Name: "erin", Tenant: "globex", Roles: lead, AnswersFor: []string{""}},
		{Name: "frank"},
	}}), nil)
	check := func(by pawl.Caller, waitsFor, candidates, can string) {
		t.Helper()
		r := w.get(by, "t-1")
		got := []string{r.WaitsFor, strings.Join(r.Candidates, " "), strings.Join(r.Can, " ")}
		if want := []string{waitsFor, candidates, can}; !slices.Equal(got, want) {
			t.Errorf("%s reads %q, want %q", by.Principal, got, want)
		}
		if candidates != "" && r.DisplayNames["carol"] != "Carol Diaz" {
			t.Errorf("the display names are %v", r.DisplayNames)
		}
	}
	_, _ = w.ask("t-1", usd("900.00"))
	check(bob, "2 people with the role lead", "robert carol erin", "approve deny")
	w.mustDecide(bob, "t-1", true)
	check(bob, "1 more person with the role lead", "carol erin", "deny")
	check(alice, "1 more person with the role lead", "carol erin", "withdraw")
	w.wantErr("taking the yes back", errOf(w.desk.Deny(w.Context(), bob, w.get(bob, "t-1").OperationID, "")), nil)
	check(bob, "", "", "")
	check(alice, "", "", "")
}

func TestReviewShowsLatestSubmission(t *testing.T) {
	w := newMemFixture(t, approvals.Rule{Kind: "credit", People: 2}, approvals.Rule{Kind: "mcp.files"})
	w.askKind("t-1", alice, "credit", `{}`, "parcel lost")
	w.askKind("call", alice, "mcp.files", `{}`, "from the first proxy")
	w.mustDecide(bob, "t-1", true)
	w.advanceClock(25 * time.Hour)
	w.askKind("t-1", alice, "credit", `{}`, "customer called again")
	w.askKind("call", alice, "mcp.files", `{}`, "from another proxy")
	w.mustDecide(carol, "t-1", true)

	r := w.get(bob, "t-1")
	var current []string
	for _, e := range r.SinceAsked() {
		current = append(current, e.What+" "+e.Source)
	}
	if r.Why != "customer called again" || !slices.Equal(current, []string{"asked alice", "answered carol"}) ||
		len(r.Events) != 5 {
		t.Errorf("the reason is %q, with %q of %d events", r.Why, current, len(r.Events))
	}
	if why := w.get(bob, "call").Why; why != "from the first proxy" {
		t.Errorf("released proxies read the first reason of a tool call, and get %q", why)
	}
}
