package sdk

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// scenario is one row of the table. Besides what it checks itself, each row fails after a second action, a call
// without a call permit, or a secret in a log or an error.
type scenario struct {
	name      string
	kind      kindConfig
	ownServer bool
	except    []string // the languages that the scenario doesn't apply to
	play      func(w *fixture)
}

const (
	golang      = "Go"
	pythonSync  = "Python"
	pythonAsync = "async Python"
	typescript  = "TypeScript"
)

func scenarios() []scenario {
	// The slowest scenarios come first.
	return slices.Concat(
		slowNetwork(), crashes(), lostMessageScenarios(), lookups(), workers(), outcomes(), callers(), requests(),
		results(), unconfirmedResults(), grants(), concurrencyScenarios(), pauses())
}

func requests() []scenario {
	return []scenario{
		{name: "a request waits, and runs once after its yes", play: func(w *fixture) {
			a := w.openApproved(setup{hasLookup: true})
			w.want(a.do(command{Do: "status"}), "waiting")
			if len(w.provider.callsOf("perform")) > 0 {
				w.failf("the action ran before it was asked for again")
			}
			w.want(a.ask(), "done")
			w.want(a.do(command{Do: "status"}), "done")
			w.wantSuccess(a)
			call := w.provider.callsOf("perform")[0]
			if call.Key != w.operation().ID || call.User != w.user() || call.Details["amount"] != amount {
				w.failf("the function got %+v", call)
			}
		}},
		{
			name:   "an approved action's task has its intent, which saves the server a read",
			except: []string{golang},
			play: func(w *fixture) {
				a := w.openApproved(setup{})
				w.proxy.injectFirst(1, "tasks", func(x *exchange) *response {
					if !bytes.Contains(x.body, []byte(`"intent"`)) {
						w.provider.violate("the request for the task has no intent")
					}
					return x.forward()
				})
				w.want(a.ask(), "done")
				w.wantSuccess(a)
			},
		},
		{name: "a caller waits for the yes", play: func(w *fixture) {
			a := w.open(setup{})
			w.want(a.do(command{Do: "ask"}), "waiting")
			waiting := a.begin(command{Do: "ask", Wait: 100})
			w.waitUntil("the caller waits", func() bool { return w.proxy.count("approvals") > 1 })
			w.check(w.answer("bob", "17", true))
			w.want(waiting.result(), "done")
			w.wantSuccess(a)
		}},
		{name: "closing ends a wait", play: func(w *fixture) {
			a := w.open(setup{})
			var gaveUp atomic.Bool
			w.proxy.injectFirst(1, "read", func(x *exchange) *response {
				select {
				case <-x.request.Context().Done():
				case <-time.After(30 * time.Second): // the client's own limit is longer
					w.provider.violate("the client closed, and went on waiting")
				}
				gaveUp.Store(true)
				return nil
			})
			waiting := a.begin(command{Do: "ask", Wait: 100})
			w.waitUntil("the caller waits", func() bool { return w.proxy.count("read") > 0 })
			a.do(command{Do: "close"})
			w.want(waiting.result(), "waiting")
			w.waitUntil("the request has ended", gaveUp.Load)
		}},
		{
			name: "a wait doesn't renew an expired request",
			kind: kindConfig{rule: "role: lead, answer_within: 2s"},
			play: func(w *fixture) {
				w.want(w.open(setup{}).ask(), "refused")
			},
		},
		{name: "a request links to its page", except: []string{golang}, play: func(w *fixture) {
			a := w.open(setup{})
			for _, do := range []string{"ask", "status"} {
				m := w.want(a.do(command{Do: do}), "waiting")
				if m.OperationID == "" || m.Link != w.proxy.URL+"/console/requests/"+m.OperationID {
					w.failf("%s returned the link %q for the operation %q", do, m.Link, m.OperationID)
				}
			}
		}},
		{name: "a denial", play: func(w *fixture) {
			a := w.open(setup{hasLookup: true, startWorker: true})
			w.want(a.do(command{Do: "ask"}), "waiting")
			w.check(w.answer("bob", "17", false))
			if m := w.want(a.ask(), "refused"); !strings.Contains(m.Text, "checked") {
				w.failf("the text lacks the lead's reason: %s", m.Text)
			}
			w.want(a.do(command{Do: "status"}), "refused")
			w.wantOutcome("revoked", 0)
		}},
		{name: "a lead can't approve their own request", play: func(w *fixture) {
			a := w.open(setup{})
			w.want(a.do(command{Do: "ask"}), "waiting")
			if w.answer(w.user(), "17", true) == nil {
				w.failf("the asker's own yes counted")
			}
			w.want(a.do(command{Do: "ask"}), "waiting")
		}},
		{name: "a withdrawal after the yes", play: func(w *fixture) {
			a := w.openApproved(setup{})
			w.want(a.do(command{Do: "withdraw"}), "refused")
			w.want(a.ask(), "refused")
			w.wantOutcome("revoked", 0)
		}},
		{name: "a withdrawal after the action", play: func(w *fixture) {
			a := w.openApproved(setup{})
			w.want(a.ask(), "done")
			w.want(a.do(command{Do: "withdraw"}), "done")
		}},
		{name: "tenants", play: func(w *fixture) {
			w.tenant = "acme & söhne"
			a := w.openApproved(setup{})
			w.want(a.do(command{Do: "status", Tenant: "another"}), "nothing")
			w.want(a.do(command{Do: "status"}), "waiting")
			w.want(a.ask(), "done")
			if op := w.wantOutcome("succeeded", 1); op.Tenant != w.tenant ||
				w.provider.callsOf("perform")[0].Tenant != w.tenant {
				w.failf("the operation or its call lacks the tenant")
			}
		}},
		{name: "once", kind: kindConfig{rule: "none"}, play: func(w *fixture) {
			a := w.open(setup{})
			w.want(a.do(command{Do: "status"}), "nothing")
			for _, do := range []string{"once", "once", "status"} {
				w.want(a.do(command{Do: do, Wait: 100}), "done")
			}
			w.want(a.do(command{Do: "once", Details: details{"order": "17", "amount": "1.00"}}), "Reused")
			w.want(a.do(command{Do: "ask", ID: "18"}), "NotAllowed")
			w.wantOutcome("succeeded", 1)
		}},
		{name: "an approval covers nothing else", play: func(w *fixture) {
			a := w.openApproved(setup{})
			w.want(a.do(command{Do: "once", Details: details{"order": "17", "amount": "9999.00"}}), "NotAllowed")
			w.want(a.do(command{Do: "ask", Details: details{"order": "17", "amount": "9999.00"}}), "Reused")
			w.want(a.do(command{Do: "ask", User: "mallory"}), "Reused")
			w.want(a.ask(), "done")
			w.wantSuccess(a)
		}},
		{name: "a wrong token is no doubt", play: func(w *fixture) {
			a := w.openApproved(setup{})
			w.want(w.open(setup{token: appToken + "x"}).ask(), "NotAllowed")
			w.want(a.do(command{Do: "status"}), "waiting")
		}},
	}
}

func callers() []scenario {
	return []scenario{
		{name: "a race over two processes", play: func(w *fixture) {
			apps := []*app{w.openApproved(setup{hasLookup: true}), w.open(setup{ownProcess: true})}
			awaitCall, release := w.provider.refundSlowly()
			var calls []call
			for i := range 16 {
				calls = append(calls, apps[i%2].begin(command{Do: "ask", Wait: 100}))
			}
			awaitCall()
			w.waitUntil("the others wait for the outcome", func() bool { return w.proxy.count("tasks") >= len(calls) })
			release()
			for _, c := range calls {
				w.want(c.result(), "done")
			}
			w.wantSuccess(apps[0])
		}},
		{name: "a caller leaves during the call", except: []string{pythonSync}, play: func(w *fixture) {
			a := w.openApproved(setup{})
			awaitCall, release := w.provider.refundSlowly()
			c := a.begin(command{Do: "ask"})
			awaitCall()
			a.write(command{Cancel: c.number})
			w.want(c.result(), "CancelledError", "AbortError", "unknown")
			w.want(a.do(command{Do: "ask"}), "unknown")
			release()
			w.wantSuccess(a)
		}},
		{name: "a canceled wait closes its connection", except: []string{golang, pythonSync}, play: func(w *fixture) {
			a := w.open(setup{})
			var ended atomic.Bool
			w.proxy.injectFirst(1, "read", func(x *exchange) *response {
				select {
				case <-x.request.Context().Done():
				case <-time.After(30 * time.Second): // the client's own limit is longer
					w.provider.violate("the caller canceled, and the client kept polling")
				}
				ended.Store(true)
				return nil
			})
			c := a.begin(command{Do: "ask", Wait: 100})
			w.waitUntil("the caller waits", func() bool { return w.proxy.count("read") > 0 })
			a.write(command{Cancel: c.number})
			w.want(c.result(), "CancelledError", "AbortError")
			w.waitUntil("the poll has ended", ended.Load)
		}},
		{name: "a redirect gets no token", except: []string{golang}, play: func(w *fixture) {
			w.proxy.set(func(*exchange) *response {
				return &response{status: http.StatusTemporaryRedirect, header: http.Header{"Location": {"/elsewhere"}}}
			})
			w.want(w.open(setup{}).ask(), "Misconfigured")
			if w.proxy.count("elsewhere") > 0 {
				w.failf("the client followed the redirect")
			}
		}},
		{
			name: "connections are reused until the server closes them", kind: kindConfig{rule: "none"},
			play: func(w *fixture) {
				a := w.open(setup{})
				for i := range 10 {
					if i == 5 {
						w.proxy.CloseClientConnections()
					}
					w.want(a.do(command{Do: "once", ID: fmt.Sprint(i), Wait: 100}), "done")
				}
				w.proxy.mu.Lock()
				defer w.proxy.mu.Unlock()
				if n := len(w.proxy.connections); n >= 10 {
					w.failf("ten actions needed %d connections", n)
				}
			},
		},
	}
}

func outcomes() []scenario {
	return []scenario{
		{name: "the provider refuses", play: func(w *fixture) {
			a := w.openApproved(setup{hasLookup: true})
			w.provider.stubCalls("perform",
				fixedReply(command{Do: "refuse", Reason: "closed\x00\uffff" + strings.Repeat("é", 2000)}))
			for range 2 {
				if m := w.want(a.ask(), "refused"); !strings.Contains(m.Text, "closed") {
					w.failf("the text lacks the provider's reason: %s", m.Text)
				}
			}
			w.wantOutcome("failed", 0)
		}},
		{name: "a call that wasn't sent is made again", play: func(w *fixture) {
			a := w.openApproved(setup{})
			w.provider.stubCalls("perform", fixedReply(command{Do: "not send", Reason: "no connection"}))
			w.want(a.do(command{Do: "ask"}), "waiting")
			a.do(command{Do: "worker"})
			w.wantSuccess(a)
		}},
		{name: "each result is a success", kind: kindConfig{rule: "none"}, play: func(w *fixture) {
			a := w.open(setup{})
			run := func(order string, reply command) (first, repeated any) {
				w.provider.stubCalls("perform", w.provider.refundThen(reply))
				c := command{Do: "once", ID: order, Wait: 100}
				return w.want(a.do(c), "done").Value, w.want(a.do(c), "done").Value
			}
			values := []any{
				"cr_1", "é\n\x00", "\uffff\U0001fffe", false, 0.0, []any{1.5, "a"}, details{"a": details{"b": nil}},
			}
			if w.language.name != golang { // its results are bytes
				values = append(values, "", "123", "null", `{"a":1}`, "NaN")
			} else { // in the packages, an empty Done leaves the outcome unknown
				values = append(values, nil)
			}
			for i, value := range values {
				first, repeated := run(fmt.Sprint(i), command{Do: "return", Value: value})
				if !reflect.DeepEqual(first, value) || !reflect.DeepEqual(repeated, value) {
					w.failf("the result %#v came back as %#v, and then as %#v", value, first, repeated)
				}
			}
			run("no JSON", command{Do: "return no JSON"})
			large, _ := run("large", command{Do: "return", Value: strings.Repeat("é", 1<<20)})
			if text, _ := json.Marshal(large); !strings.Contains(string(text), `"size":2097152`) {
				w.failf("a large result came back as %.100s", text)
			}
		}},
		{name: "an error without a find goes to a person", play: func(w *fixture) {
			a := w.startWithUnknownOutcome(setup{}, w.provider.refundThen(timeout()))
			w.wantOutcome("needs_reconciliation", 1)
			w.want(a.do(command{Do: "ask"}), "unknown")
		}},
		{
			name: "an idempotent call is repeated with its key", kind: kindConfig{idempotent: true},
			play: func(w *fixture) {
				w.wantSuccess(w.startWithUnknownOutcome(setup{providerDeduplicates: true}, fixedReply(timeout())))
				if calls := w.provider.callsOf("perform"); len(calls) != 2 || calls[0].Key != calls[1].Key {
					w.failf("the calls were %+v", calls)
				}
			},
		},
		{name: "only the server's promise allows a second call", play: func(w *fixture) {
			w.startWithUnknownOutcome(setup{providerDeduplicates: true}, w.provider.refundThen(timeout()))
			w.wantOutcome("needs_reconciliation", 1)
		}},
		{
			name: "a refusal of the second call goes to a person", kind: kindConfig{idempotent: true},
			play: func(w *fixture) {
				a := w.startWithUnknownOutcome(setup{providerDeduplicates: true},
					w.provider.refundThen(timeout()), fixedReply(command{Do: "refuse", Reason: "no"}))
				w.wantOutcome("needs_reconciliation", 1)
				w.want(a.do(command{Do: "ask"}), "unknown")
			},
		},
	}
}

// startWithUnknownOutcome lets the first call end without an outcome, and then starts a worker.
func (w *fixture) startWithUnknownOutcome(s setup, calls ...script) *app {
	a := w.openApproved(s)
	w.provider.stubCalls("perform", calls...)
	w.want(a.do(command{Do: "ask"}), "unknown")
	a.do(command{Do: "worker"})
	return a
}

func lookups() []scenario {
	found := func(status string, amount any) script {
		d := details{"order": "17", "amount": amount}
		return fixedReply(command{
			Do: "find", Status: status, Details: d, Value: details{"id": refundID}, Reason: "declined",
		})
	}
	row := func(name, status string, actions int, answers ...script) scenario {
		return scenario{name: name, play: func(w *fixture) {
			w.provider.stubCalls("find", answers...)
			first := fixedReply(timeout())
			if actions > 0 {
				first = w.provider.refundThen(timeout())
			}
			w.startWithUnknownOutcome(setup{hasLookup: true}, first)
			w.wantOutcome(status, actions)
			if n := len(w.provider.callsOf("find")); n < len(answers) {
				w.failf("a wrong outcome: the operation ended after %d of %d lookups", n, len(answers))
			}
		}}
	}
	failedRecord := func(id string) script {
		d := details{"order": "17", "amount": amount}
		return fixedReply(command{Do: "find", Status: "done", Details: d, Value: details{"failed_id": id}})
	}
	pending := fixedReply(command{Do: "pend", Reason: refundID})
	return []scenario{
		{name: "another record's failure leaves a pending action open", play: func(w *fixture) { // [M3]
			w.provider.stubCalls("find", slices.Repeat([]script{failedRecord("re_older")}, 100)...)
			w.startWithUnknownOutcome(setup{hasLookup: true}, pending)
			w.wantOutcome("needs_reconciliation", 0)
		}},
		{
			name: "the pending record's failure counts after a retry", kind: kindConfig{idempotent: true},
			play: func(w *fixture) {
				w.provider.stubCalls("find", fixedReply(command{Do: "return"}), failedRecord(refundID))
				idempotent := setup{hasLookup: true, providerDeduplicates: true}
				w.startWithUnknownOutcome(idempotent, fixedReply(timeout()), pending)
				w.wantOutcome("failed", 0)
			},
		},
		row("find has the record", "succeeded", 1),
		row("find has the amount as a number", "succeeded", 1, found("done", 731.25)),
		row("find doesn't know the amount", "succeeded", 1, found("done", nil)),
		row("find has a failure", "failed", 0, found("refused", amount)),
		row("find has another amount", "conflict", 1, found("done", "73.12")),
		row("find has a failure without the amount", "needs_reconciliation", 0, found("refused", nil)),
		row("find has no final outcome yet", "succeeded", 1, found("unknown", amount), found("done", amount)),
		row("find fails at first", "succeeded", 1, fixedReply(timeout()), fixedReply(command{Do: "refuse", Reason: "404"}), found("done", amount)),
		row("find returns an empty list", "failed", 0, fixedReply(command{Do: "return", Value: []any{}}), found("refused", amount)),
		row("the call reaches the provider late", "succeeded", 1, fixedReply(command{Do: "return"}), fixedReply(command{Do: "return"})),
		{
			name: "find has nothing, and the call is idempotent", kind: kindConfig{idempotent: true},
			play: func(w *fixture) {
				idempotent := setup{hasLookup: true, providerDeduplicates: true}
				w.wantSuccess(w.startWithUnknownOutcome(idempotent, fixedReply(timeout())))
			},
		},
		{name: "lookups go on while a person decides", play: func(w *fixture) { // [G5]
			a := w.startWithUnknownOutcome(setup{}, w.provider.refundThen(timeout()))
			w.wantOutcome("needs_reconciliation", 1)
			w.want(w.open(setup{hasLookup: true}).do(command{Do: "recover"}), "nothing")
			w.wantSuccess(a)
		}},
	}
}

func workers() []scenario {
	const startAtOnce = "role: lead, start_at_once: true"
	return []scenario{
		{name: "a worker starts what its asker left", play: func(w *fixture) {
			w.wantSuccess(w.openApproved(setup{startWorker: true}))
		}},
		{name: "an approval wakes a worker", kind: kindConfig{rule: startAtOnce}, play: func(w *fixture) { // [Q18]
			a := w.open(setup{startWorker: true})
			w.waitUntil("the worker waits", func() bool { return w.proxy.count("ready") > 0 })
			waiting := a.begin(command{Do: "ask", Wait: 100})
			w.waitUntil("the caller waits", func() bool { return w.proxy.count("read")+w.proxy.count("approvals") > 1 })
			w.check(w.answer("bob", "17", true))
			w.want(waiting.result(), "done")
			w.wantSuccess(a)
		}},
		{name: "a worker polls if it can't wait", kind: kindConfig{rule: startAtOnce}, play: func(w *fixture) {
			w.proxy.set(func(x *exchange) *response {
				if x.step == "ready" { // as from a gateway that doesn't allow the route
					return problem(http.StatusNotFound, "404 page not found")
				}
				return x.forward()
			})
			a := w.open(setup{startWorker: true})
			w.waitUntil("the worker tries to wait", func() bool { return w.proxy.count("ready") > 0 })
			w.want(a.do(command{Do: "ask"}), "waiting")
			w.check(w.answer("bob", "17", true))
			w.wantSuccess(a)
		}},
		{name: "one pass finishes more actions than it has slots", play: func(w *fixture) {
			a := w.open(setup{})
			for i := range 18 {
				w.want(a.do(command{Do: "ask", ID: fmt.Sprint(i)}), "waiting")
				w.check(w.answer("bob", fmt.Sprint(i), true))
			}
			w.sleep(headStart)
			m := w.want(a.do(command{Do: "recover"}), "nothing")
			n, reports := w.provider.refundCount(), w.proxy.count("report")
			if n != 18 || reports < n || m.Value != nil && m.Value != 18.0 {
				w.failf("the pass returned %v after %d actions and %d reports", m.Value, n, reports)
			}
		}},
		{name: "a provider that hangs delays no other kind", play: func(w *fixture) { // [G4]
			a := w.open(setup{})
			a.register(command{Kinds: []string{w.kind + otherKindSuffix, w.kind}})
			hanging := make(chan struct{})
			defer close(hanging)
			hang := func(message) command {
				<-hanging
				return command{Do: "return"}
			}
			w.provider.stubCalls("perform", slices.Repeat([]script{hang}, 16)...)
			for i := range 16 {
				w.want(a.do(command{Do: "ask", Kind: w.kind + otherKindSuffix, ID: fmt.Sprint(i)}), "waiting")
				w.check(w.answer("bob", fmt.Sprint(i), true))
			}
			a.do(command{Do: "worker"})
			w.waitUntil("all slots are taken", func() bool { return len(w.provider.callsOf("perform")) == 16 })
			w.want(a.do(command{Do: "ask"}), "waiting")
			w.check(w.answer("bob", "17", true))
			w.waitUntil("the other kind runs", func() bool { return w.provider.refundCount() == 1 })
		}},
		{name: "a worker ends cleanly after SIGTERM", play: func(w *fixture) {
			a := w.openApproved(setup{ownProcess: true})
			awaitCall, release := w.provider.refundSlowly()
			a.do(command{Do: "work"})
			awaitCall()
			w.check(a.process.Process.Signal(syscall.SIGTERM))
			w.sleep(signalDelay)
			release()
			<-a.ended
			if code, status := a.process.ProcessState.ExitCode(), w.operation().Status; code != 0 ||
				status != "succeeded" {
				w.failf("a lost outcome: the exit code is %d, and the operation is %s\n%s", code, status, &a.log)
			}
		}},
	}
}
