package toolcall

import (
	"errors"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

func (w *fixture) restartIn(name, origin string) {
	w.options.Name = name
	w.options.Origin = origin
	w.start()
}

func (w *fixture) wantToolCalls(want int) {
	w.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.calls) != want {
		w.Errorf("the server got %d calls, want %d", len(w.calls), want)
	}
}

func TestApprovalHoldsOnlyForItsOrigin(t *testing.T) { // [T6]
	withFixture(t, func(w *fixture) {
		w.options.Command = "`pawl approvals`"
		w.restartIn("billing-1", "Asked with the test key.")
		id := w.call("waiting", "write", writeA).id
		w.restartIn("billing-1", "Asked with the live key.")
		w.approve(id)
		w.wantText(w.try("write", writeA).text, "not run here", id, "--name billing-1", "can revoke it")
		w.wantToolCalls(0)

		w.restartIn("billing-1", "") // as --name does
		w.call("succeeded", "write", writeA)
		w.wantToolCalls(1)
	})
}

func TestSuccessDeliveredToAnotherOriginNeedsAPerson(t *testing.T) { // [T2]
	withFixture(t, func(w *fixture) {
		w.restartIn("billing-1", "Asked with the test key.")
		first := w.call("succeeded", "credit", smallCredit).id
		w.restartIn("billing-1", "Asked with the live key.")
		w.wantText(w.review(w.call("waiting", "credit", smallCredit).id).Why, first+" ran in another environment")
		w.wantToolCalls(1)
	})
}

func TestUnsettledCallFromAnotherDirectoryNeedsAPerson(t *testing.T) { // [T2]
	withFixture(t, func(w *fixture) {
		w.restartIn("billing-1", "Asked in release 1.")
		w.call("succeeded", "credit", `{"amount":2}`)
		w.respond(nil, errors.New("the connection broke"))
		w.call(needsReconciliation, "credit", smallCredit)
		w.setTool(nil)

		w.restartIn("billing-2", "Asked in release 2.")
		w.call("waiting", "credit", smallCredit)
		w.wantToolCalls(2)
		w.call("succeeded", "credit", `{"amount":2}`)
	})
}

func TestRenamedToolLeavesNoRule(t *testing.T) { // [T1]
	withFixture(t, func(w *fixture) {
		w.options.Kind = "mcp.credit"
		w.options.Kinds = map[string]string{"refund": "mcp.call"}
		w.options.Free = []string{"get_*", "list"}
		w.start()
		wantExempt := func(tool string, want bool) {
			w.Helper()
			if got := must.Value(w.holder.LookUpExempt(w.Context(), w.serve, tool)); got != want {
				w.Errorf("%s is exempt: %t, want %t", tool, got, want)
			}
		}
		const before = `[{"name": "refund"}, {"name": "credit"}, {"name": "list"}, {"name": "get_note"}]`
		w.toolList = before
		wantExempt("get_note", true)
		w.call("succeeded", "credit", smallCredit)

		// The client lists the tools, and the server sends no notification of the change.
		w.toolList = `[{"name": "get_refund"}, {"name": "credit"}, {"name": "list"}, {"name": "get_note"}]`
		w.holder.RewriteToolList(must.Value(w.serve(w.Context(), "tools/list", nil)))
		wantExempt("get_refund", false)
		wantExempt("list", true)
		w.wantText(w.review(w.call("waiting", "credit", `{"amount":2}`).id).Why, `restricts the tool "refund"`)

		w.toolList = before
		wantExempt("get_note", true)
	})
}

func TestAnotherOriginsSuccessNeverAnswersACall(t *testing.T) { // [T2]
	withFixture(t, func(w *fixture) {
		w.setRules() // without approvers for credits
		w.restartIn("billing-1", "Asked with the test key.")
		w.call("succeeded", "credit", smallCredit)
		w.restartIn("billing-1", "Asked with the live key.")
		w.wantText(w.call("", "credit", smallCredit).text, "started nothing", "ran in another environment")
		w.wantToolCalls(1)
	})
}
