package sdk

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/remote"
	"github.com/pawl-go/pawl/internal/testkit/reasontest"
)

// results returns the scenarios about fields that only the packages have.
func results() []scenario {
	rows := []scenario{
		{name: "the reason of a denial", play: func(w *fixture) {
			a := w.open(setup{})
			a.wantReason("approval_pending", "", "ask", "status")
			w.check(w.answer("bob", "17", false))
			a.wantReason("denied", "bob", "ask", "status", "withdraw")
		}},
		{name: "the reason of a withdrawal", play: func(w *fixture) {
			a := w.openApproved(setup{})
			a.wantReason("approved", "bob", "status")
			a.wantReason("withdrawn", w.user(), "withdraw", "withdraw", "ask", "status")
		}},
		{name: "the reason of a revocation", play: func(w *fixture) {
			a := w.openApproved(setup{})
			grant, operator := api.Under{"grant": w.requestID("17")}, api.FromCaller(pawl.Caller{Principal: "olga"})
			w.check(w.adminClient().Revoke(w.ctx, api.Revocation{Under: grant, Reason: "fraud", From: operator}))
			a.wantReason("revoked", "", "ask", "status")
		}},
		{name: "the reason of a declined call", play: func(w *fixture) {
			w.provider.stubCalls("perform", func(message) command { return command{Do: "refuse", Reason: "closed"} })
			w.openApproved(setup{}).wantReason("failed", "bob", "ask", "ask", "status")
		}},
		{name: "the reason of an escalation", play: func(w *fixture) {
			w.provider.stubCalls("perform", w.provider.refundThen(command{Do: "fail", Reason: "reset"}))
			a := w.openApproved(setup{startWorker: true})
			w.wantOutcome("needs_reconciliation", 1)
			a.wantReason("needs_reconciliation", "bob", "ask", "status")
		}},
		{name: "a worker's call is running, and has the request ID", play: func(w *fixture) {
			awaitCall, release := w.provider.refundSlowly()
			a := w.openApproved(setup{startWorker: true})
			awaitCall()
			a.wantReason("running", "bob", "ask", "status")
			release()
			w.wantSuccess(a)
			a.wantReason("", "bob", "ask", "status")
			if got := w.provider.callsOf("perform")[0].RequestID; got != w.requestID("17") {
				w.failf("the function got the request ID %q", got)
			}
		}},
	}
	rows = append(rows, scenario{name: "status is one request", play: func(w *fixture) {
		a := w.open(setup{})
		wantOneRequest := func(status string) {
			var requests atomic.Int32
			w.proxy.set(func(x *exchange) *response {
				requests.Add(1)
				return x.forward()
			})
			w.want(a.do(command{Do: "status"}), status)
			if n := requests.Load(); n != 1 {
				w.failf("the status %q took %d requests", status, n)
			}
		}
		wantOneRequest("nothing")
		w.want(a.ask(), "waiting")
		wantOneRequest("waiting")
		w.want(a.do(command{Do: "withdraw"}), "refused")
		wantOneRequest("refused")
	}})
	rows = append(rows, refundStatuses()...)
	rows = append(rows, waitsForOutcome("status waits for the operation", ""),
		waitsForOutcome("status polls the request of an operation that it can't read", "/v1/operations/"))
	for i := range rows {
		rows[i].except = []string{golang}
	}
	return rows
}

// waitsForOutcome returns a scenario in which status waits for a running action. Paths under hidden, if set, get 404.
func waitsForOutcome(name, hidden string) scenario {
	return scenario{name: name, play: func(w *fixture) {
		awaitCall, release := w.provider.refundSlowly()
		a := w.openApproved(setup{startWorker: true})
		awaitCall()
		var requestReads, operationReads atomic.Int32
		w.proxy.set(func(x *exchange) *response {
			switch path := x.request.URL.Path; {
			case hidden != "" && strings.HasPrefix(path, hidden):
				return problem(http.StatusNotFound, `{"type":"/problems/not-found","title":"not found","status":404}`)
			case strings.HasPrefix(path, "/v1/approvals/"):
				requestReads.Add(1)
			case strings.HasPrefix(path, "/v1/operations/") && x.request.URL.Query().Has("wait"):
				operationReads.Add(1)
			}
			w.notifyWaiters()
			return x.forward()
		})
		waiting := a.begin(command{Do: "status", Wait: 100})
		w.waitUntil("status polls", func() bool { return operationReads.Load() > 0 || requestReads.Load() > 3 })
		release()
		if m := w.want(waiting.result(), "done"); m.DecidedBy != "bob" {
			w.failf("the result is decided by %q", m.DecidedBy)
		}
		if hidden == "" && operationReads.Load() == 0 {
			w.failf("status read the request %d times, and never waited for the operation", requestReads.Load())
		}
	}}
}

// refundStatuses returns the scenarios about refunds that are pending, or were returned.
func refundStatuses() []scenario {
	pending := command{Do: "pend", Reason: "gid://shop/Refund/1"}
	return []scenario{
		// [G7]
		{name: "a pending refund is never called again", kind: kindConfig{idempotent: true}, play: func(w *fixture) {
			w.provider.stubCalls("find", fixedReply(command{Do: "return"}), fixedReply(pending))
			w.wantSuccess(w.startWithUnknownOutcome(setup{hasLookup: true, providerDeduplicates: true},
				w.provider.refundThen(pending)))
		}},
		{name: "a pending refund without find awaits its webhook", play: func(w *fixture) {
			a := w.startWithUnknownOutcome(setup{}, w.provider.refundThen(pending))
			w.waitUntil("a second takeover", func() bool {
				history, err := w.adminClient().History(w.ctx, w.operation().ID)
				w.check(err)
				return strings.Count(fmt.Sprint(history.Events), "takeover") >= 2
			})
			a.wantText("unknown", "pending at the provider")
		}},
		{name: "a lookup after an escalation saves the provider's ID", play: func(w *fixture) {
			w.wantPendingAfterEscalation(pending, "gid:_shop_Refund_1")
		}},
		{name: "a lookup after an escalation saves pending without an ID", play: func(w *fixture) {
			w.wantPendingAfterEscalation(command{Do: "pend"}, "")
		}},
		{name: "a rate-limited lookup of a pending refund hasn't failed", play: func(w *fixture) { // [G6]
			w.provider.stubCalls("find", fixedReply(command{Do: "try later", Reason: "429"}))
			w.wantSuccess(w.startWithUnknownOutcome(setup{hasLookup: true}, w.provider.refundThen(pending)))
			history, err := w.adminClient().History(w.ctx, w.operation().ID)
			w.check(err)
			want := reasontest.PendingReason("a rate limit has postponed the lookup: 429")
			if !strings.Contains(fmt.Sprint(history.Events), want) {
				w.failf("the history is %v", history.Events)
			}
		}},
		{name: "the text of a decline is no fact", play: func(w *fixture) {
			a := w.openApproved(setup{})
			w.provider.stubCalls("perform", fixedReply(command{Do: "refuse", Reason: reasontest.NeverStarted}))
			w.want(a.ask(), "refused")
			if op := w.wantOutcome("failed", 0); op.NeverStarted {
				w.failf("the operation is %+v", op)
			}
		}},
		{name: "an error that is returned instead of raised isn't a success", play: func(w *fixture) {
			call := w.provider.refundThen(command{Do: "return a refusal"})
			w.wantSuccess(w.startWithUnknownOutcome(setup{hasLookup: true}, call))
		}},
		{name: "a returned refund is visible", play: func(w *fixture) {
			a := w.openApproved(setup{startWorker: true})
			op := w.wantOutcome("succeeded", 1)
			shop, err := remote.New(w.server.url(), appToken, nil, nil)
			w.check(err)
			err = shop.Observe(w.ctx, op.ID, api.Observation{
				Intent:  api.Intent{Kind: op.Kind, Details: []byte(op.Details)},
				Outcome: api.Outcome{Status: api.Failed},
				From:    api.FromCaller(pawl.Caller{Principal: "webhook"}),
			})
			w.check(err)
			a.wantText("done", "returned refund")
		}},
	}
}

// wantPendingAfterEscalation checks that Pawl saves the pending result of an escalated operation's lookup.
func (w *fixture) wantPendingAfterEscalation(found command, providerID string) {
	w.startWithUnknownOutcome(setup{}, w.provider.refundThen(timeout()))
	w.wantOutcome("needs_reconciliation", 1)
	w.provider.stubCalls("find", fixedReply(found))
	w.want(w.open(setup{hasLookup: true}).do(command{Do: "recover"}), "nothing")
	if op := w.operation(); !op.Pending || op.ProviderID != providerID {
		w.failf("the operation is %+v", op)
	}
}

// wantText fails unless both ask and status return this status, with a text that contains part.
func (a *app) wantText(status, part string) {
	for _, method := range []string{"ask", "status"} {
		if m := a.fixture.want(a.do(command{Do: method}), status); !strings.Contains(m.Text, part) {
			a.fixture.failf("%s returned the text %q", method, m.Text)
		}
	}
}

// wantReason calls each method, and fails unless its result has this reason, this decider, and an operation ID.
func (a *app) wantReason(reason, decidedBy string, methods ...string) {
	for _, method := range methods {
		m := a.do(command{Do: method})
		for i := 0; i < 3 && m.DecidedBy == "" && decidedBy != ""; i++ { // a busy machine can fail the optional read
			m = a.do(command{Do: method})
		}
		if m.Reason != reason || m.DecidedBy != decidedBy || m.OperationID == "" {
			a.fixture.failf("%s returned %+v; want the reason %q, decided by %q", method, m, reason, decidedBy)
		}
	}
}
