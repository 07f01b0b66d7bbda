package mcp_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// failAndRerun lets the tool answer with an error, and returns that request and the one that the agent makes next.
func (w *fixture) failAndRerun(a *agent, account string) (earlier, later string) {
	arguments := fmt.Sprintf(`{"fail":1,"account":%q}`, account)
	earlier = a.call("waiting", createTool, arguments).id
	w.runPawl(0, "approve", earlier)
	a.retryUntil("needs_reconciliation", createTool, arguments)
	w.wantNoText(w.runPawl(0, "approvals"), "pawl resolve")
	return earlier, a.call("waiting", createTool,
		fmt.Sprintf(`{"fail":1,"account":%q,"pawl_again":%q}`, account, earlier)).id
}

func TestLocalApprovalResolvesTheEarlierCall(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		w.clearConfig()
		a := w.agent()
		earlier, later := w.failAndRerun(a, "by-command")
		w.wantText(w.runPawl(0, "approve", later), `"`+earlier+`" may have happened`, // [Q13] one approval is enough
			`{"fail":1,"account":"by-command"}`, "pawl approvals "+earlier,
			`The earlier call "`+earlier+`" is now recorded as failed`)
		w.wantText(w.runPawl(0, "history", earlier), `{"fail":1,"account":"by-command"}`)
		// Deliver the outcome, so that no later call is queued behind this one.
		a.retryUntil("needs_reconciliation", createTool, `{"fail":1,"account":"by-command"}`)

		earlier, _ = w.failAndRerun(a, "by-browser")
		w.browser("approvals", "--open").answer("by-browser", "approve")
		w.wantText(w.runPawl(0, "approvals", earlier, "--json"), `"status": "failed"`)
	})
}

func TestListUrgesToResolveALostResponse(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		w.clearConfig()
		w.options.Timeout = time.Second
		a := w.agent()
		w.hang()
		r := a.call("waiting", createTool, creditArgs)
		w.runPawl(0, "approve", r.id)
		a.retryUntil("needs_reconciliation", createTool, creditArgs)
		w.wantText(w.runPawl(0, "approvals"), "pawl resolve "+r.id)
	})
}

func TestApproverBeginsWithTheOldestCall(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		w.clearConfig()
		w.options.Wait = time.Millisecond
		a := w.agent()
		oldest := a.call("waiting", createTool, `{}`)
		for n := range 50 {
			a.call("waiting", createTool, fmt.Sprintf(`{"n":%d}`, n))
		}
		list, advice, _ := strings.Cut(w.runPawl(0, "approvals"), "next page")
		w.wantNoText(list, oldest.id)
		w.wantText(advice, "pawl approve "+oldest.id)
	})
}

func TestApproverSeesThatACallWasCanceled(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		w.clearConfig()
		w.options.Wait = time.Minute
		a := w.agent()
		ctx, cancel := context.WithCancel(w.Context())
		ended := make(chan error)
		go func() {
			_, err := a.CallTool(ctx, &mcp.CallToolParams{Name: createTool, Arguments: json.RawMessage(creditArgs)})
			ended <- err
		}()
		w.await(&a.proxy.log, "waits for approval")
		cancel()
		w.equal("the call was canceled", <-ended != nil, true)
		limit := time.Now().Add(time.Minute)
		for !strings.Contains(w.runPawl(0, "approvals"), "(canceled; approving still runs it)") {
			if time.Now().After(limit) {
				w.Fatal("the list doesn't say that the call was canceled")
			}
		}
	})
}

func TestApproverSeesThatTheAgentExited(t *testing.T) {
	eachMode(t, []string{"stdio to command, old", "listen to command, old"}, func(w *fixture) {
		a := w.agent()
		id := a.call("waiting", createTool, creditArgs).id
		w.equal("the agent", w.review(id).Agent, "agent")
		w.must(a.Close())
		if w.hasMode("stdio") {
			w.must(a.proxy.wait()) // until it exits, it can mark the request again
		}
		w.eventually("the mark", func() bool { return !w.review(id).ExitedAt.IsZero() })
		w.agent().call("waiting", createTool, creditArgs)
		w.equal("unmarked after a retry", w.review(id).ExitedAt.IsZero(), true)
	})
}

func TestExitBeforeTheRequestExistsIsRecorded(t *testing.T) {
	eachMode(t, []string{"stdio to command, old"}, func(w *fixture) {
		w.eventually("a request that is marked", func() bool {
			w := newFixture(w.T, w.mode)
			p := w.proxy()
			p.initSession()
			start := time.Now()
			fmt.Fprintln(p.in, callOf(createTool))
			w.must(p.in.Close())
			w.must(p.wait())
			for _, r := range w.requests() { // on a slow machine, the proxy can exit without creating the request
				if r.ExitedAt.IsZero() && time.Since(start) >= time.Second {
					return false // the proxy waits only a second for the request, so this attempt proves nothing
				}
				w.equal("unmarked", r.ExitedAt.IsZero(), false)
			}
			return true
		})
	})
}
