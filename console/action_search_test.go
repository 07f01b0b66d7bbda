package console_test

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func (r webClient) search(list, words string) page {
	separator := "?"
	if strings.Contains(list, "?") {
		separator = "&"
	}
	return r.get(list + separator + "q=" + url.QueryEscape(words))
}

// withActionsInEachStage adds actions for the account 3001, each named after its stage.
func (s *site) withActionsInEachStage() *site {
	intent := moneyIntent("credit.create", "5.00", "3001")
	s.ask("alice", "expired", intent, "")
	s.clock.Advance(2 * time.Hour)
	for _, name := range []string{"waiting", "approved", "denied", "paid"} {
		s.ask("alice", name, intent, "the parcel of "+name+" was lost")
	}
	s.answer("bob", "approved", true, "")
	s.answer("bob", "denied", false, "refunded at the counter")
	s.answer("bob", "paid", true, "")
	s.run("grant", "paid", intent, api.Succeeded)
	s.issue("unused", moneyIntent("refund.create", "5.00", "3001"))
	s.run("key", "key", moneyIntent("refund.create", "6.00", "3001"), api.Succeeded)
	s.run("key", "other", refund("7.00"), api.Succeeded)
	return s
}

func TestSearchListsEachActionOnce(t *testing.T) {
	s := newSite(t).withActionsInEachStage()
	bob := s.signIn("bob")
	all := bob.search("operations", "3001").wantText(200, "!Nothing matches", "!can still run")
	s.wantRows(all, "expired", "waiting", "approved", "denied", "paid", "unused", "key")
	for _, link := range all.findAll(`<td class="what"><a href="([^"]*)"`) {
		bob.get(link).wantText(200, "3001")
	}
	s.wantRows(bob.search("operations", "parcel"), "waiting", "approved", "denied", "paid")
	s.wantRows(bob.search("operations?kind=refund.create", "3001"), "unused", "key")
	s.wantRows(s.signIn("gil").search("operations", "3001").wantText(200, "Nothing matches")) // [S1]

	for n := range 30 { // the next page has the oldest operations
		s.run("key", fmt.Sprint("newer-", n), moneyIntent("refund.create", "1.00", "3001"), api.Succeeded)
	}
	first := bob.search("operations", "3001")
	if got := len(first.rowIDs()); got != 34 {
		t.Errorf("the first page has %d rows", got)
	}
	s.wantRows(first.next(), "denied", "paid", "key")
}

func TestSearchFindsARequestWhoseActionRanAfterThePeriod(t *testing.T) {
	s := newSite(t)
	s.ask("alice", "ticket", credit(), "")
	s.answer("bob", "ticket", true, "")
	until := s.clock.Now().Add(time.Second).UTC().Format(time.RFC3339)
	s.clock.Advance(time.Minute)
	s.run("grant", "ticket", credit(), api.Succeeded)
	s.wantRows(s.signIn("bob").search("operations?to="+until, "A-1187").wantText(200, "succeeded"), "ticket")
}

func TestEmptySearchLinksToAllActions(t *testing.T) {
	s := newSite(t).withActionsInEachStage()
	for _, list := range []string{"operations?view=failed", "requests", "requests?view=denied", "grants"} {
		empty := s.signIn("bob").search(list, "6.00 3001").wantText(200, "!Nothing matches")
		s.wantRows(empty.follow("Search all actions"), "key")
	}
	empty := s.signIn("carol").search("requests?view=denied", "waiting").wantText(200, "!Search all actions")
	s.wantRows(empty.follow("Search all requests"), "waiting")
}

func TestCopiedTextFindsOnlyItsAction(t *testing.T) {
	s := newSite(t)
	must.Succeed(t, admin.Pause(t.Context(), s.store, "refund.create", "incident"))
	hold := func(name string, intent api.Intent) {
		task, _ := s.as("alice").AdmitTask(t.Context(), api.TaskRequest{
			Request: api.Request{Under: api.Under{"key": name}, Intent: &intent},
		})
		s.ids[name] = task.Operation.ID
	}
	hold("wanted", moneyIntent("refund.create", "50.00", "3001"))
	hold("longer", moneyIntent("refund.create", "150.00", "30012"))
	hold("suffix", moneyIntent("refund.create", "1.00", "3001-2"))
	hold("number", api.Intent{Kind: "refund.create", Details: []byte(`{"account":13001,"z":1}`)})
	hold("fraction", moneyIntent("refund.create", "3001.50", "1"))
	plain := api.Intent{Kind: "refund.create", Details: []byte(`{"a":1,"b":"two words","c":true,"d":4}`)}
	hold("plain", plain)
	for words, want := range map[string][]string{
		"Refund 50.00 USD to account 3001":   {"wanted"},
		"“Refund 50.00 USD to account 3001”": {"wanted"},
		"3001,":                              {"wanted"},
		"#3001":                              {"wanted"},
		"#3001,":                             {"wanted"},
		"(3001)":                             {"wanted"},
		"account 3001?":                      {"wanted"},
		`"3001"`:                             {"wanted"},
		`"two words"`:                        {"plain"},
		"wan…ed":                             {"wanted"},
		s.ids["wanted"] + ",":                {"wanted"},
		"refund.create with a 1, b “two words”, c true, and 1 more": {"plain"},

		"Refund 50.00 USD to account 300": nil,
		`"300"`:                           nil,
		"???":                             nil,
		"#":                               nil,
		"…":                               nil,
		"…ed":                             nil,
	} {
		s.wantRows(s.signIn("bob").search("operations", words), want...)
		got := s.signIn("bob").search(cancelForm, words).findAll(`name="id" value="([^"]*)"`)
		if len(got) != len(want) {
			t.Errorf("for %s, the cancel form has %d actions, want %q", words, len(got), want)
		}
	}
}

func TestCopiedReasonFindsItsRequest(t *testing.T) {
	s := newSite(t)
	reason := strings.Repeat("It was refunded by hand, at the counter. ", 9) + "See #77."
	s.ask("alice", "denied", credit(), "")
	s.answer("bob", "denied", false, reason)
	s.ask("alice", "other", moneyIntent("credit.create", "9.00", "A-9"), "refunded")
	shortened := s.signIn("bob").get("requests").findAll(`<q><bdi[^>]*>([^<]*)`)[0]
	for _, list := range []string{"requests", "operations"} {
		for _, words := range []string{
			"“" + reason + "”", `"` + reason + `"`, "“" + shortened + "”", "Credit 250.00 USD to account A-1187",
		} {
			s.wantRows(s.signIn("bob").search(list, words), "denied")
		}
	}
}

func TestRejectedSearchKeepsTheForm(t *testing.T) {
	s := newSite(t)
	must.Succeed(t, admin.Pause(t.Context(), s.store, "refund.create", "incident"))
	for _, list := range []string{"", "requests", "operations", "grants", "health/cancel"} {
		tooLong := strings.Repeat("a ", 200) + "b"
		for words, filters := range map[string]string{"3001": "&from=2026-03-02&to=2026-03-01", tooLong: ""} {
			shown := s.signIn("bob").search(list+"?kind=refund.create"+filters, words).wantText(400, "didn't search")
			if typed := shown.findAll(`name="q"[^>]* value="([^"]*)"`); len(typed) != 1 || typed[0] != words {
				t.Errorf("%s has the search %q", shown.address, typed)
			}
		}
	}
	if len(s.signIn("root").get("admin-log?from=2026-03-02&to=2026-03-01").findAll(`(value="2026-03-02")`)) != 1 {
		t.Error("the audit log has lost its period")
	}
}

func TestApprovedByOmitsOnlyARetractedApproval(t *testing.T) {
	s := newSite(t)
	for name, denier := range map[string]string{"retracted": "bob", "overruled": "carol"} {
		s.ask("alice", name, moneyIntent("payout.send", "5.00", name), "")
		s.answer("bob", name, true, "")
		seen := cmp.Or(must.Value(s.as(denier).Review(t.Context(), name, nil)).Seen, s.ids[name])
		must.Value(s.as(denier).Answer(t.Context(), api.Answer{Seen: seen, Approve: new(false)}))
	}
	s.wantRows(s.signIn("bob").get("requests?by=bob"), "overruled")
	s.signIn("bob").get("requests.csv?by=bob").wantText(200, "overruled", "!retracted")
}
