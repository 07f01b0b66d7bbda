package sdk

import (
	"fmt"
	"strings"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/remote"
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
	rows = append(rows, refundStatuses()...)
	for i := range rows {
		rows[i].except = []string{golang}
	}
	return rows
}

// refundStatuses returns the scenarios about refunds that are pending, have failed, or were returned.
func refundStatuses() []scenario {
	pending := command{Do: "pend", Reason: "gid://shop/Refund/1"}
	bare := func(status string) command {
		return command{Do: "return", Value: details{"id": "re_1", "order": "17", "amount": amount, "status": status}}
	}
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
		{name: "a bare refund that is pending or failed isn't done", play: func(w *fixture) {
			w.provider.stubCalls("find", fixedReply(bare("PENDING")), fixedReply(bare("canceled")))
			w.wantSuccess(w.startWithUnknownOutcome(setup{hasLookup: true}, w.provider.refundThen(bare("failed"))))
		}},
		{
			name: "a bare pending refund is never called again", kind: kindConfig{idempotent: true},
			play: func(w *fixture) {
				w.provider.stubCalls("find", fixedReply(command{Do: "return"}))
				call := w.provider.refundThen(bare("pending"))
				w.wantSuccess(w.startWithUnknownOutcome(setup{hasLookup: true, providerDeduplicates: true}, call))
			},
		},
		{
			name: "a nested pending refund is never called again", kind: kindConfig{idempotent: true},
			play: func(w *fixture) {
				w.provider.stubCalls("find", fixedReply(command{Do: "return"}))
				call := w.provider.refundThen(command{Do: "return", Value: details{"refund": bare("pending").Value}})
				w.wantSuccess(w.startWithUnknownOutcome(setup{hasLookup: true, providerDeduplicates: true}, call))
			},
		},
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
