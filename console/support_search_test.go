package console_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// These tests search by what a support agent has: an amount, the provider's reference, or a colleague's name.

func payoutInCents(cents int, order string) api.Intent {
	const details = `{"amount":%d,"currency":"USD","order":%q}`
	return api.Intent{Kind: "payout.cents", Details: fmt.Appendf(nil, details, cents, order)}
}

func (s *site) admit(name string, intent api.Intent) api.Task {
	request := api.Request{Under: api.Under{"key": name}, Intent: &intent}
	task, _ := s.as("alice").AdmitTask(s.Context(), api.TaskRequest{Request: request}) // a held one has an error
	s.ids[name] = task.Operation.ID
	return task
}

func (s *site) end(name string, intent api.Intent, outcome api.Outcome) {
	task := s.admit(name, intent)
	report := api.TaskReport{Token: task.Task.Token, Outcome: outcome}
	must.Value(s.as("alice").ReportTask(s.Context(), task.Operation.ID, report))
}

func TestAmountFindsTheRowsThatDisplayIt(t *testing.T) {
	s := newSite(t)
	must.Succeed(t, admin.Pause(t.Context(), s.store, "payout.cents", "incident"))
	for name, cents := range map[string]int{
		"large": 120000, "twelve": 1200, "half": 74250, "tenth": 7425, "five": 500, "fifteen": 1500, "cent": 5,
	} {
		s.admit(name, payoutInCents(cents, "o"))
	}
	s.admit("order", payoutInCents(999, "500123"))
	for words, want := range map[string][]string{
		"$1,200": {"large"}, "1,200.00": {"large"}, "$1200": {"large"}, "12.0": {"twelve"}, "742.5": {"half"},
		"5.00 USD": {"five"}, "-$5": {"five"}, "0.05": {"cent"}, "$9": nil, "5001": {"order"},
	} {
		s.wantRows(s.signIn("bob").search("operations", words), want...)
		s.wantOffered(words, want...)
	}
	s.wantRows(s.signIn("bob").search("operations", "120000"), "large")
	s.wantOffered("1200", "large")
}

// wantOffered checks the actions that the cancel form of payouts lists for a search.
func (s *site) wantOffered(words string, names ...string) {
	s.Helper()
	var want []string
	for _, name := range names {
		want = append(want, s.ids[name])
	}
	got := s.signIn("bob").search("health/cancel?kind=payout.cents", words).findAll(`name="id" value="([^"]*)"`)
	if !slices.Equal(got, want) {
		s.Errorf("for %s, the cancel form has %d actions, want %q", words, len(got), names)
	}
}

func TestAmountOfAKindThatDisplaysNone(t *testing.T) {
	s := newSite(t)
	for name, amount := range map[string]string{
		"major": "1200.5", "minor": "120050", "negative": "-1200.50", "larger": "11200.5", "finer": "1200.55",
		"small": "5.00", "fifteen": "15.00", "fraction": "7.5", "hundredfold": "500.00",
		"time": "2026-01-09T12:05:41Z", "half": "0.50",
	} {
		s.admit(name, refund(amount))
	}
	for words, want := range map[string]int{
		"1,200.50": 3, "$1200.5": 3, "5.00": 1, "$5": 1, "$.50": 1, "12,50": 0,
	} {
		if got := s.signIn("bob").search("operations", words).rowIDs(); len(got) != want {
			t.Errorf("%s finds %d rows, want %d", words, len(got), want)
		}
	}
}

func TestProvidersReferenceFindsItsAction(t *testing.T) {
	s := newSite(t)
	s.end("paid", refund("1.00"), api.Outcome{Status: api.Succeeded, Result: `{"id":"re_A8801"}`})
	s.end("declined", refund("2.00"), api.Outcome{Status: api.Failed, Reason: "card_closed", ProviderID: "re_8802"})
	s.end("pending", refund("3.00"), api.Outcome{Status: "unknown", ProviderID: "re_8803"})
	s.end("message", refund("4.00"), api.Outcome{Status: api.Succeeded, Result: "1712345678.000200"})
	s.end("4711.20260105.3001", refund("6.00"), api.Outcome{Status: api.Failed, ProviderID: "RF/2026/77"})
	s.ask("alice", "asked", credit(), "")
	s.answer("bob", "asked", true, "")
	s.run("grant", "asked", credit(), api.Succeeded)
	for words, want := range map[string][]string{
		"re_a8801": {"paid"}, "re_8802": {"declined"}, "re_8803,": {"pending"}, "cr_8812": {"asked"}, "re_880": nil,
		"1712345678.000200": {"message"},
		"RF/2026/77":        {"4711.20260105.3001"}, "4711.2026": {"4711.20260105.3001"},
		"#3001": {"4711.20260105.3001"},
	} {
		s.wantRows(s.signIn("bob").search("operations", words), want...)
		s.wantRows(s.signIn("gil").search("operations", words)) // [S1]
	}
	s.wantRows(s.signIn("carol").search("requests", "cr_8812"), "asked")
}

func TestDisplayNameFindsEachRowOfItsUser(t *testing.T) {
	s := newSite(t)
	must.Succeed(t, s.desk.SetPeople(approvals.People{List: []approvals.Person{
		{Name: "alice", Tenant: "acme", DisplayName: "Alice Moreau"},
	}}))
	s.run("key", "keyed", refund("1.00"), api.Succeeded)
	s.issue("granted", refund("2.00"))
	s.ask("alice", "asked", credit(), "")
	s.ask("dana", "other", moneyIntent("credit.create", "9.00", "A-9"), "")
	s.wantRows(s.signIn("bob").search("operations", "Alice Moreau"), "keyed", "granted", "asked")
}
