package console_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/service"
)

// withEndings adds a failed credit, a command that needs reconciliation, and three pending requests. Carol has approved
// the first two.
func (s *site) withEndings() *site {
	s.addUser("alice", "acme", service.Execute) // the browser's test runs actions through the API
	restart := commandIntent("kubectl", "--context", "production-eu-west", "--namespace", "checkout",
		"rollout", "restart", "deployment/api", "--field-manager=deploy")
	s.ask("alice", "failed", credit(), "")
	s.clock.Advance(4 * time.Minute)
	s.answer("carol", "failed", true, "")
	s.run("grant", "failed", credit(), api.Failed)
	s.clock.Advance(24 * time.Hour)

	waiting, _ := s.as("alice").Ask(s.Context(), api.Ask{ID: "restart", Intent: restart, Directory: "/srv/deploy"})
	s.ids["restart"] = waiting.OperationID
	s.clock.Advance(20 * time.Minute)
	s.answer("carol", "restart", true, "")
	s.run("grant", "restart", restart, api.NeedsReconciliation)

	s.ask("alice", "first", commandIntent("kubectl", "--context", "production", "--namespace", "checkout",
		"--all-namespaces", "delete", "pod", "--selector=app=web"), "")
	s.ask("alice", "second", commandIntent("helm", "rollback", "shop"), "")
	s.ask("alice", "third", commandIntent("tofu", "apply"), "")
	return s
}

func TestOperationLinkLeadsAnApproverToTheRequest(t *testing.T) { // [S1]
	s := newSite(t).withEndings()
	s.run("key", "payslip", moneyIntent("payslip.send", "5.00", "A-1"), api.Succeeded)
	carol := s.signIn("carol")
	carol.get("operations/{failed}").wantText(http.StatusOK, "You approved this", "This didn't happen")
	carol.get("operations/{payslip}").wantText(http.StatusForbidden, "!payslip")
	carol.get("operations/failed").wantText(http.StatusForbidden)
	s.signIn("audrey").get("operations/{failed}").wantText(http.StatusOK, "What happened")
}

func TestApproversInboxHasActionsThatNeedReconciliation(t *testing.T) {
	s := newSite(t).withEndings()
	s.signIn("carol").get("").wantText(http.StatusOK, "2 approved actions failed or need reconciliation",
		"needs reconciliation restart for alice")
	s.signIn("audrey").get("").wantText(http.StatusOK, "1 approved action failed", "An operator must check")

	success := api.Resolution{Outcome: api.Outcome{Status: api.Succeeded}, Reason: "the pods are new"}
	must.Value(s.as("bob").Resolve(s.Context(), s.ids["restart"], success))
	s.signIn("carol").get("").wantText(http.StatusOK, "1 approved action failed", "!needs reconciliation")
}

func TestSummaryOfACommandNamesAnotherKindAndOtherFields(t *testing.T) {
	s := newSite(t)
	s.ask("alice", "sql", api.Intent{Kind: "sql.run", Details: []byte(`{"command":["psql","<b>a b"],"env":"eu"}`)}, "")
	s.signIn("bob").get("requests/{sql}").wantText(http.StatusOK, "Run psql '<b>a b' (sql.run) with env eu")
}

func TestHealthSeparatesFailuresAndPlotsTheMedian(t *testing.T) {
	newSite(t).withEndings().signIn("audrey").get("health").wantText(http.StatusOK,
		"approved 1", "approved, failed 1", "Median time to a decision, per day", ": 4 min", ": 20 min")
}
