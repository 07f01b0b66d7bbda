package mcp_test

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/remote"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// This test kills the proxy before and after each of its writes, and during the tool call. The next proxy must finish
// the request without the agent's retry [Q9], and may call the tool again only with --idempotent [E5].
func TestNextProxyFinishesTheRequestAfterAKill(t *testing.T) {
	type outcome struct {
		status string
		calls  int
	}
	const escalated = "needs_reconciliation"
	outcomes := map[string]outcome{
		"before approvals": {"succeeded", 1}, "after approvals": {"succeeded", 1},
		"before tasks": {"succeeded", 1}, "after tasks": {"succeeded", 1},
		"before confirm": {"succeeded", 1}, "after confirm": {escalated, 0}, "after confirm, idempotent": {"succeeded", 1},
		"during the tool": {escalated, 1}, "during the tool, idempotent": {"succeeded", 2},
		"before report": {escalated, 1}, "before report, idempotent": {"succeeded", 2}, "after report, idempotent": {"succeeded", 1},
	}
	eachMode(t, slices.Collect(maps.Keys(outcomes)), func(w *fixture) {
		if w.hasMode("idempotent") {
			w.options.Idempotent = []string{createTool}
		}
		a := w.agent()
		kill := func() {
			a.stop()
			w.interceptor.Store(nil)
			w.events.add("killed")
		}
		if w.hasMode("during") {
			w.onNextCall.Store(new(func(context.Context) { kill() }))
		}
		w.interceptor.Store(new(func(r *http.Request, serve func()) {
			atKillPoint := r.Method == http.MethodPost && w.hasMode(path.Base(r.URL.Path))
			if !atKillPoint || w.hasMode("after") {
				serve()
			}
			if atKillPoint {
				kill()
			}
		}))
		_, _ = a.try(createTool, creditArgs)
		if w.hasMode("before approvals") {
			w.await(&w.events, "killed")
			w.agent().call("waiting", createTool, creditArgs)
		}
		r, want := w.requests()[0], outcomes[w.mode]
		w.approve(r.ID)
		if w.await(&w.events, "killed"); !w.hasMode("approvals") {
			w.advanceClock(3 * time.Minute) // the lease ends
		}
		next := w.activeAgent()
		w.awaitStatus(want.status, r.ID)
		next.call(want.status, createTool, creditArgs)
		w.wantCalls(want.calls)
		w.equal("calls with the operation's ID", strings.Count(w.calls.String(), r.OperationID), want.calls)
	})
}

func TestApprovedCallRunsAfterARestart(t *testing.T) {
	eachMode(t, allModes, func(w *fixture) {
		a := w.agent()
		id := a.call("waiting", createTool, `{"account":"<A&B>"}`).id
		a.stop()
		w.approve(id)
		w.activeAgent()
		w.awaitStatus("succeeded", id)
		w.wantCalls(1)
	})
}

func TestIdleSessionStartsNoOldCall(t *testing.T) { // [T6]
	eachMode(t, proxyModes[:2], func(w *fixture) {
		a := w.agent()
		r := a.call("waiting", createTool, creditArgs)
		a.stop()
		w.approve(r.id)
		w.interceptor.Store(new(func(request *http.Request, serve func()) {
			serve()
			w.events.add(request.URL.String())
		}))
		a = w.agent()
		a.call("", "list_credits", `{}`)
		w.eventually("more polls than an adoption takes", func() bool {
			return strings.Count(w.events.String(), r.operation) > 8
		})
		w.equal("the old call", w.review(r.id).Status, "approved")
		a.retryUntil("succeeded", createTool, creditArgs)
	})
}

func TestLateStartNeedsANewApproval(t *testing.T) {
	eachMode(t, mainModes, func(w *fixture) {
		a := w.agent()
		id := a.call("waiting", createTool, creditArgs).id
		a.stop()
		w.approve(id)
		w.advanceClock(20 * time.Minute)
		w.equal("the next request", w.agent().call("waiting", createTool, creditArgs).id, id+"/2")
	})
}

// A proxy logs each waiting request that it follows, before it answers its first call.
func TestProxyLeavesOtherRequestsAlone(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		named := w.agent().call("waiting", createTool, creditArgs).id
		w.options.Name = ""
		w.env = append(w.env, "BILLING_KEY=test")
		testAgent := w.agent()
		test := testAgent.call("waiting", createTool, creditArgs).id
		w.env = append(w.env, "BILLING_KEY=live")
		live := w.agent().call("waiting", "read_balance", creditArgs).id
		otherKind := w.agent().call("waiting", "close_account", creditArgs).id
		w.options.Kinds = map[string]string{"close_account": "mcp.credit"}
		a := w.agent()
		w.await(&a.proxy.log, a.call("waiting", createTool, `{}`).id)
		w.wantText(a.proxy.log.String(), live)
		w.wantNoText(a.proxy.log.String(), named, test, otherKind)
		testAgent.stop() // or its own proxy would start the call
		w.approve(test)
		w.wantText(a.call("", createTool, creditArgs).text, "another environment", "--name ")
		w.wantCalls(0)
	})
}

func TestProxyRecordsTheOutcomeAfterItsClientLeft(t *testing.T) {
	eachMode(t, []string{"stdio to command, old", "listen to command, old"}, func(w *fixture) {
		a := w.agent()
		id := a.call("waiting", createTool, creditArgs).id
		if w.hasMode("listen") {
			w.must(a.Close())
		} else {
			w.onNextCall.Store(new(func(context.Context) {
				_ = a.proxy.in.Close()
				time.Sleep(1500 * time.Millisecond) // a tool that outlasts the wait for open requests
			}))
			defer func() { w.must(a.proxy.wait()) }()
		}
		w.approve(id)
		w.awaitStatus("succeeded", id)
	})
}

// If the response with the call permit is lost, the proxy confirms the permit instead of escalating [O5, G3].
func TestLostCallPermitIsConfirmed(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		var once sync.Once
		w.interceptor.Store(new(func(r *http.Request, serve func()) {
			serve()
			w.events.add(path.Base(r.URL.Path))
			if path.Base(r.URL.Path) == "confirm" {
				once.Do(func() { panic(http.ErrAbortHandler) })
			}
		}))
		w.agent().callApproved("succeeded", createTool, creditArgs)
		w.equal("a confirmation", strings.Count(w.events.String(), "confirm") > 1, true)
		w.wantCalls(1)
	})
}

func TestWithoutPawlOnlyExemptToolsRun(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		w.env = append(w.env, "PAWL_TOKEN=a-token-that-has-expired")
		a := w.agent()
		w.wantText(a.call("", createTool, creditArgs).text, "token")
		w.wantText(a.call("", "list_credits", `{}`).text, "cr_1")
	})
}

// Callers resume only their own tool calls [S1], and only one of them gets the task [O2].
func TestCallersResumeOnlyTheirOwnToolCalls(t *testing.T) {
	eachMode(t, []string{"server"}, func(w *fixture) {
		c, own := must.Value(client.Open(w.url, agentToken, nil)), must.Value(remote.New(w.url, agentToken, nil, nil))
		start := func(kind string, ask bool) string {
			r := pawl.Request{
				Under:  pawl.Key(kind),
				Intent: must.Value(pawl.NewIntent(kind, []byte(`{"arguments":{"amount":"1.00"}}`))),
			}
			if ask {
				r.Under = must.Value(c.Ask(w.Context(), approvals.Request{ID: kind, Intent: r.Intent}))
			}
			return must.Value(c.AdmitTask(w.Context(), r, true)).Operation.ID
		}
		call, otherKind, unasked := start("mcp.credit", true), start("other", true), start("mcp.unruled", false)
		tryResume := func() bool { return must.Value(own.ResumeTask(w.Context(), call, api.From{})).Task != nil }
		w.equal("during the lease", tryResume(), false)
		w.advanceClock(time.Minute)
		for id, by := range map[string]*remote.Client{
			otherKind: own, unasked: own, call: must.Value(remote.New(w.url, otherToken, nil, nil)),
		} {
			_, err := by.ResumeTask(w.Context(), id, api.From{})
			w.equal("not found", errors.Is(err, pawl.ErrNotFound), true)
		}
		policy := access.Policy{ServerKinds: []string{"mcp.credit"}}
		reserved := access.Direct(w.Context(), w.store, access.DirectOptions{User: "mcp-agent", Policy: policy})
		w.equal("a kind that the server performs",
			must.Value(reserved.ResumeTask(w.Context(), call, api.From{})).Task != nil, false)
		w.equal("after the lease", tryResume(), true)
		w.equal("a second time", tryResume(), false)
	})
}
