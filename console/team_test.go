package console_test

import (
	"fmt"
	"net/url"
	"slices"
	"testing"

	"github.com/pawl-go/pawl/console"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/service"
)

// withQueue adds 60 requests that any of bob, carol, dana, and erik can approve.
func (s *site) withQueue() *site {
	s.addUser("erik", "acme", service.Approve)
	for n := range 60 {
		s.ask("alice", fmt.Sprint("t-", n), moneyIntent("credit.create", "1.00", fmt.Sprint("A-", n)), "")
	}
	return s
}

func TestSlowerApproverMovesOnAndUrgentRequestsStayFirst(t *testing.T) {
	s := newSite(t).withQueue()
	open := s.signIn("carol").get("requests/{t-0}")
	s.answer("dana", "t-0", true, "")
	open = open.submit("decision", "approve").wantText(200, "dana had already approved t-0", "!Requestt-1 ",
		"I have read")
	alone := s.signIn("bob").get("requests/{t-3}")

	s.ask("agent", "urgent", api.Intent{Kind: "tool.call", Details: []byte(`{"tool":"a","server":"b"}`)}, "")
	for _, p := range []page{open, alone} {
		p.submit("decision", "approve", "read", "yes").wantText(200, "You approved", "Run a on b")
	}
}

func TestSharedQueueKeepsToolCallsInOrder(t *testing.T) {
	s := newSite(t)
	for n := range 20 {
		s.ask("agent", fmt.Sprint("call-", n),
			api.Intent{Kind: "mcp.call", Details: fmt.Appendf(nil, `{"n":%d}`, n)}, "")
	}
	open := s.signIn("carol").get("requests/{call-0}")
	s.answer("dana", "call-0", true, "")
	open.submit("decision", "approve").wantText(200, "approval of call-1 ")
}

func TestLateDenialSaysWhoCanStillAct(t *testing.T) {
	s := newSite(t)
	s.ask("alice", "t", credit(), "")
	operator, approver := s.signIn("bob").get("requests/{t}"), s.signIn("carol").get("requests/{t}")
	s.answer("dana", "t", true, "")
	operator.submit("decision", "deny").wantText(409, "Not recorded", "you can stop the request")
	approver.submit("decision", "deny", "reason", "fraud").
		wantText(409, "alice, can withdraw it", "an operator with the revoke permission", "fraud", "!you can")
	s.run("grant", "t", credit(), "")
	operator.submit("decision", "deny").wantText(409, "may have been sent", "!you can")
}

func TestLateAttemptToStopAnUnsentActionSaysWhoCan(t *testing.T) {
	s := newSite(t)
	s.ask("alice", "t", credit(), "")
	denial := s.signIn("carol").get("requests/{t}")
	revocation := s.signIn("bob").get("requests/{t}/revoke")
	s.answer("dana", "t", true, "")
	s.run("grant", "t", credit(), "not_sent")
	denial.submit("decision", "deny").wantText(409, "wasn't stopped", "an operator can stop it", "!no one")
	revocation.submit("reason", "fraud").wantText(409, "wasn't stopped", "pawl resolve")
}

func TestEachStateHasOneLabel(t *testing.T) {
	s := newSite(t)
	labels := []string{"denied", "withdrawn", "stopped", "approved", "in progress"}
	for n, label := range labels {
		s.ask("alice", label, moneyIntent("credit.create", "1.00", fmt.Sprint(n)), "")
	}
	bob := s.signIn("bob")
	s.answer("dana", "denied", false, "")
	must.Value(s.as("alice").Withdraw(t.Context(), api.Withdrawal{ID: "withdrawn"}))
	bob.get("requests/{stopped}/revoke").submit("reason", "fraud")
	s.answer("dana", "approved", true, "")
	s.answer("dana", "in progress", true, "")
	s.run("grant", "in progress", moneyIntent("credit.create", "1.00", "4"), "")
	for _, label := range labels {
		for _, address := range []string{"requests/", "requests?q=", "operations/", "operations?q="} {
			p := bob.get(address + s.ids[label])
			if got := p.findAll(`class="state \w+">([^<]*)`); !slices.Equal(got, []string{label}) {
				t.Errorf("%s labels a request that is %s as %q", address, label, got)
			}
			if label != "approved" {
				p.wantText(200, "!revoked", "!production")
			}
		}
	}
}

func TestFormsFromConfiguredOriginPassProxy(t *testing.T) {
	s := newSite(t)
	s.console = must.Value(console.New(s.api,
		console.Options{URL: "https://Public.example:443" + prefix, Tokens: true}))
	for origin, want := range map[string]int{
		"https://public.example": 200, "http://public.example": 403, "https://public.example:8443": 403, "null": 403,
	} {
		r := s.newClient()
		r.header.Set("Origin", origin)
		r.send("POST", "sign-in", url.Values{"token": {"bob"}}).wantText(want)
	}
}

func TestFilteredExportHasAmounts(t *testing.T) {
	s := newSite(t)
	intent := moneyIntent("credit.create", "612.50", "A-1")
	s.ask("alice", "ticket", intent, "")
	s.answer("dana", "ticket", true, "")
	s.run("grant", "ticket", intent, "")
	for _, query := range []string{"", "for=alice", "q=ticket", "view=progress"} {
		s.signIn("audrey").get("operations.csv?"+query).wantText(200, ",612.50,USD")
	}
}
