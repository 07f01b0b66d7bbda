package sdk

import (
	"net/http"
	"strings"
)

// rejectToken ends a round of attempts at once, as an outage does after ten seconds.
func rejectToken(*exchange) *response { return problem(http.StatusUnauthorized, `{}`) }

// unconfirmedResults returns the scenarios in which the server doesn't confirm a report or an admission.
func unconfirmedResults() []scenario {
	return []scenario{
		{name: "a pending action's ID outlasts an outage", play: func(w *fixture) { // [G7]
			a := w.openApproved(setup{})
			w.provider.stubCalls("perform", w.provider.refundThen(command{Do: "pend", Reason: "re_1"}))
			w.proxy.injectFirst(2, "report", rejectToken)
			w.want(a.do(command{Do: "ask"}), "unknown")
			w.waitUntil("the ID is saved", func() bool { return strings.HasSuffix(w.operation().Reason, "re_1") })
		}},
		{name: "an unsaved not_sent doesn't prove that nothing ran", play: func(w *fixture) { // [C2]
			a := w.openApproved(setup{})
			w.provider.stubCalls("perform", fixedReply(command{Do: "not send", Reason: "no connection"}))
			w.proxy.injectFirst(1, "report", rejectToken)
			w.want(a.do(command{Do: "ask"}), "unknown")
		}},
		{name: "a provisional rejection isn't retried", play: func(w *fixture) { // [A16]
			a := w.openApproved(setup{})
			w.proxy.injectFirst(1, "tasks", func(*exchange) *response {
				return problem(http.StatusServiceUnavailable,
					`{"type": "/problems/not-confirmed", "reason": "unknown_kind"}`)
			})
			w.want(a.begin(command{Do: "ask"}).result(), "Unavailable")
			if n := w.proxy.count("tasks") + w.proxy.count("reclaim"); n > 1 {
				w.failf("the client made %d attempts", n)
			}
		}},
	}
}
