package console_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/console"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/service"
)

// requestIDs returns the IDs in a list of requests.
func (p page) requestIDs() []string {
	return p.findAll(`<td class="ticket"><code><bdi dir="ltr">([^<]*)`)
}

func TestInboxOfABusyDay(t *testing.T) {
	s := newSite(t).withBusyDay()
	carol := s.signIn("carol") // who can't audit
	p := carol.get("").wantText(200, "300 requests are waiting for you", "25 of 300",
		"1,250.00 EUR", "Jonas Weber", "1 of 2", "same action denied")
	if marks := p.findAll(`<mark>([^<]*)`); marks != nil {
		t.Errorf("ordinary text has the marks %q", marks)
	}
	all := p.requestIDs()
	for p.findAll(`(rel="next")`) != nil {
		p = p.next()
		all = append(all, p.requestIDs()...)
	}
	if all[0] != "SUP-4101" || len(all) != 300 || len(slices.Compact(slices.Sorted(slices.Values(all)))) != 300 {
		t.Errorf("the pages have %d requests, and begin with %v", len(all), all[:3])
	}
	for query, want := range map[string]string{
		"q=sup-4399": "1 of 1 that match", "q=Priya": "15 of 15", "kind=credit.create": "25 of 100", "q=parcel&kind=card.refund": "25 of 34",
		"for=" + requesterID(3): "15 of 15", "q=SUP-3977": "No waiting request matches",
	} {
		carol.get("?"+query).wantText(200, "300 requests are waiting for you", want)
	}
	carol.get("requests?q=SUP-3977").wantText(200, "denied", "Tomás Ortega")
	if got := carol.get("requests?view=denied").wantText(200, "Waiting 300").
		requestIDs(); !slices.Equal(got, []string{"SUP-3977"}) {
		t.Errorf("the denied requests are %v", got)
	}
	for query, status := range map[string]int{
		"view=x": 404, "after=x": 400, "kind=A": 400, "q=" + strings.Repeat("x", 1025): 400,
	} {
		carol.get("requests?" + query).wantText(status)
	}
	s.signIn("dana").get("").
		wantText(200, "250 requests are waiting for you", "50 requests are waiting for another approver")
	s.signIn("root").get("health").wantText(200, "Awaiting a decision", "300", "Undelivered notifications0")
	s.signIn("bob").get("health").wantText(200, "!Awaiting a decision")

	text := carol.get("requests/{SUP-4105}").wantText(200, "Refund 1,250.00 EUR", "items 2 items",
		"Mei Chen at acme "+requesterID(5), "!Check the amount").text()
	above, _, _ := strings.Cut(text, "Approve this")
	for _, want := range []string{
		"SUP-4105", "1 of 2 approved", "Dana Whitfield approved", "Matches the return slip", "Needs you or Bob Lindqvist",
	} {
		if !strings.Contains(above, want) {
			t.Errorf("%q isn't above the buttons: %s", want, text)
		}
	}
	carol.get("?q=SUP-4144").wantText(200, "unclear amount")
	carol.get("requests/{SUP-4144}").wantText(200, "Check the amount", "1.250 minor units of eur")
	carol.get("requests/{SUP-4110}").wantText(200, "The same action was denied before",
		"SUP-3977 for Tomás Ortega", "Dana Whitfield denied it: “The card was reported as stolen”")
}

func TestDecisionOpensNextRequest(t *testing.T) {
	s := newSite(t)
	for _, name := range []string{"a-1", "a-2", "b-1", "a-3"} {
		s.ask("alice", name, moneyIntent("credit.create", "1.00", "for "+name), "")
	}
	carol := s.signIn("carol")
	carol.get("requests/{a-2}?previous="+s.ids["a-1"]).wantText(200, "!You approved", "!You denied")
	second := carol.get("requests/{a-1}/skip?q=a-").wantText(200, "for a-2", "I have read", "!You approved")
	third := second.submit("decision", "deny", "read", "yes").
		wantText(200, "You denied a-2", "Next, alice asks for your approval of a-3 2 requests left",
			"left Credit 1.00 USD to account “for a-3”")
	third.submit("decision", "approve").wantText(400, "Confirm that you have read")
	first := third.submit("decision", "approve", "read", "yes").wantText(200, "You approved a-3", "for a-1")
	first.submit("decision", "approve", "read", "yes").wantText(200, "You approved this", "!Approve this")
	carol.get("").wantText(200, "1 request is waiting for you", "b-1")
	carol.get("requests/{b-1}/skip").wantText(200, "1 request is waiting for you")
}

func TestApproverCanRetractApproval(t *testing.T) {
	s := newSite(t)
	for _, name := range []string{"early", "late"} {
		s.ask("alice", name, moneyIntent("payout.send", "9.00", name), "")
		s.answer("carol", name, true, "")
	}
	carol := s.signIn("carol")
	s.signIn("bob").get("requests/{early}").wantText(200, "!Retract").
		submit("seen", s.ids["early"], "decision", "deny").wantText(410, "Not recorded")
	form := carol.get("requests/{early}").wantText(200, "You approved this", "Retract your approval")
	for range 2 {
		form.submit("decision", "deny", "reason", "wrong account").
			wantText(200, "You denied this", "wrong account", "!Retract")
	}
	form = carol.get("requests/{late}")
	s.answer("dana", "late", true, "")
	form.submit("decision", "deny").wantText(409, "Not recorded", "approved before your denial arrived", "!Retract")
}

func TestWithdrawAndStop(t *testing.T) {
	for _, c := range []struct{ who, link, page, other string }{
		{"alice", "Withdraw the request", "withdraw", "bob"},
		{"bob", "Stop the request", "revoke", "alice"},
	} {
		t.Run(c.page, func(t *testing.T) {
			s := newSite(t)
			s.addUser("alice", "acme", service.Execute)
			s.addUser("erin", "acme", service.Execute, service.Audit)
			for _, name := range []string{"waiting", "approved", "started"} {
				s.ask("alice", name, moneyIntent("credit.create", "1.00", name), "")
			}
			s.answer("dana", "approved", true, "")
			s.answer("dana", "started", true, "")
			who := s.signIn(c.who)
			for _, other := range []string{c.other, "erin", "carol"} {
				s.signIn(other).get("requests/{waiting}").wantText(200, "!"+c.link)
			}
			s.signIn("gil").get("requests/{waiting}/revoke").wantText(404)
			for _, name := range []string{"{waiting}", "{approved}"} {
				who.get("requests/"+name).wantText(200, c.link)
				form := who.get("requests/" + name + "/" + c.page)
				for range 2 {
					form.submit("reason", "a mistake").
						wantText(200, "Nothing ran, and nothing will", "a mistake", "!Not recorded", "!"+c.link)
				}
			}
			form := who.get("requests/{started}/" + c.page)
			s.run("grant", "started", moneyIntent("credit.create", "1.00", "started"), api.Succeeded)
			form.submit("reason", "too late").wantText(409, "Not recorded", "The action happened")
		})
	}
}

func TestEarlierSubmissionsAppearOnlyInHistory(t *testing.T) {
	s := newSite(t)
	payout := moneyIntent("payout.send", "9.00", "A")
	s.ask("alice", "payout", payout, "first reason")
	s.answer("dana", "payout", true, "old yes")
	s.clock.Advance(25 * time.Hour)
	s.ask("alice", "payout", payout, "second reason")
	above, below, _ := strings.Cut(s.signIn("carol").get("requests/{payout}").
		wantText(200, "second reason", "0 of 2").text(), "Approve this")
	if strings.Contains(above, "first reason") || strings.Contains(above, "old yes") ||
		!strings.Contains(below, "old yes") {
		t.Errorf("the earlier submission belongs only in the history: %s | %s", above, below)
	}
}

func TestTicketLink(t *testing.T) {
	s := newSite(t)
	s.ask("alice", "a/b?c#d@e f", credit(), "")
	s.ids["odd"] = s.ids["a/b?c#d@e f"]
	want := []string{"https://support.example/tickets/a%2Fb%3Fc%23d%40e%20f"}
	bob := s.signIn("bob")
	if got := bob.get("requests/{odd}").findAll(`href="(http[^"]*)"`); !slices.Equal(got, want) {
		t.Errorf("the request links to %q", got)
	}
	s.answer("dana", "a/b?c#d@e f", true, "")
	if got := bob.get("operations/{odd}").findAll(`href="(http[^"]*)"`); !slices.Equal(got, want) {
		t.Errorf("the grant links to %q", got)
	}
	if _, err := console.New(s.api, console.Options{
		URL: prefix, Tokens: true, Links: map[string]string{"a": "https://{host}/"},
	}); err == nil {
		t.Error("a link whose host the requester chooses was accepted")
	}
	must.Value(console.New(s.api, console.Options{
		URL: prefix, Tokens: true, Sentences: map[string]string{"a": "Pay {cents(amount)}"},
	}))
	if !strings.Contains(s.log.String(), "placeholder={cents(amount)}") {
		t.Errorf("the log doesn't warn of a wrong sentence: %s", &s.log)
	}
}

func TestStoppedIsNotWithdrawn(t *testing.T) {
	s := newSite(t)
	s.addUser("alice", "acme", service.Execute)
	s.ask("alice", "first", credit(), "")
	s.ask("alice", "second", credit(), "")
	alice := s.signIn("alice")
	s.signIn("bob").get("requests/{first}/revoke").submit("reason", "a mistake").
		wantText(200, "bob stopped this request", "!withdrawn")
	alice.get("requests/{first}").wantText(200, "An operator stopped this request", "!withdrawn")
	alice.get("requests/{second}/withdraw").submit("reason", "a mistake").wantText(200, "withdrawn", "!stopped")
}

func TestLimitInTheSentencesFormat(t *testing.T) {
	s := newSite(t)
	bob := s.signIn("bob")
	for name, c := range map[string]struct{ details, want string }{
		"within":     {details: `{"amount":7200,"currency":"eur","order":"A-1"}`, want: "card.refund up to 500.00 EUR: 1 person"},
		"same-value": {details: `{"amount":7200,"currency":"eur","order":7200}`, want: "card.refund up to 500.00 EUR: 1 person"},
		"above":      {details: `{"amount":72000,"currency":"eur","order":"A-1"}`, want: "card.refund: 2 people"},
	} {
		s.ask("alice", name, api.Intent{Kind: "card.refund", Details: []byte(c.details)}, "")
		bob.get("requests/"+s.ids[name]).wantText(200, c.want)
	}
}
