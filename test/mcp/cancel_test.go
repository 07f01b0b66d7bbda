package mcp_test

import (
	"context"
	"encoding/json"
	"net/http"
	"path"
	"sync"
	"testing"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl/internal/wait"
)

var cancelModes = []string{"mcpgate", "stdio to command", "stdio to url", "stdio to url, old", "listen to command, old"}

func TestClientStopsARunningTool(t *testing.T) { // [T4]
	eachMode(t, append([]string{"mcpgate over HTTP"}, cancelModes...), func(w *fixture) {
		const small = `{"amount":"1.00"}`
		w.autoApprove()
		w.options.ForwardCancel = true
		w.options.ErrorMeansFailed = []string{createTool}
		w.options.Idempotent = []string{createTool}
		a := w.agent()
		w.hang()
		ctx, cancel := context.WithCancel(w.Context())
		defer cancel()
		go func() {
			_, _ = a.CallTool(ctx, &mcp.CallToolParams{Name: createTool, Arguments: json.RawMessage(small)})
		}()
		w.await(&w.events, "hangs")
		cancel()
		w.await(&w.events, "canceled")
		w.wantText(a.call("needs_reconciliation", createTool, small).text, "the client canceled the call")
		a.call("succeeded", createTool, `{"amount":"2.00"}`)
		w.wantCalls(2)
	})
}

// startOverdueCall returns an agent whose tool has exceeded its timeout. The tool succeeds when finish is called.
func (w *fixture) startOverdueCall() (a *agent, finish func()) {
	w.options.ForwardCancel = true
	w.options.Timeout = time.Second
	a = w.agent()
	running, finish := context.WithCancel(w.Context())
	w.onNextCall.Store(new(func(ctx context.Context) {
		select {
		case <-running.Done():
		case <-ctx.Done():
		}
	}))
	id := a.call("waiting", createTool, creditArgs).id
	w.approve(id)
	w.awaitStatus("needs_reconciliation", id)
	return a, finish
}

func TestOverdueToolSucceedsBeforeTheNextCall(t *testing.T) { // [T4]
	eachMode(t, cancelModes, func(w *fixture) {
		a, finish := w.startOverdueCall()
		w.approve(a.call("waiting", createTool, `{}`).id)
		a.call("approved", createTool, `{}`)
		w.wantText(a.call("needs_reconciliation", createTool, creditArgs).text, "not done yet")
		finish()
		w.wantText(a.retryUntil("succeeded", createTool, creditArgs).text, "cr_1")
		a.retryUntil("succeeded", createTool, `{}`)
		w.wantCalls(2)
	})
}

func TestOverdueToolDoesNotBlockShutdown(t *testing.T) {
	eachMode(t, cancelModes[:4], func(w *fixture) {
		a, _ := w.startOverdueCall()
		if w.hasMode("mcpgate") {
			a.stop()
			return
		}
		w.must(a.proxy.in.Close())
		w.must(a.proxy.wait())
	})
}

func TestStoppingAToolWithdrawsTheCallBehindIt(t *testing.T) { // [T5]
	eachMode(t, proxyModes[:1], func(w *fixture) {
		w.clearConfig()
		w.options.ForwardCancel = true
		a := w.agent()
		first, second := a.call("waiting", createTool, creditArgs).id, a.call("waiting", createTool, `{}`).id
		w.hang()
		w.runPawl(0, "approve", first, second)
		w.await(&w.events, "hangs")
		w.wantText(a.call("approved", createTool, `{}`).text, "not done yet", first)
		w.eventually("the cancellation", func() bool {
			ctx, cancel := context.WithTimeout(w.Context(), w.options.Wait/2)
			defer cancel()
			_, _ = a.CallTool(ctx, &mcp.CallToolParams{Name: createTool, Arguments: json.RawMessage(creditArgs)})
			return w.events.has("canceled")
		})
		w.wantText(a.retryUntil("withdrawn", createTool, `{}`).text, first, "was canceled", "didn't run")
		w.wantText(w.runPawl(0, "approvals", second), first, "was canceled")
		w.wantCalls(1)
		w.wantText(w.runPawl(0, "approve", a.call("waiting", createTool, `{}`).id), first, "has an unknown outcome")
		a.retryUntil("succeeded", createTool, `{}`)
	})
}

// blockNextCall makes the next call of a tool wait until resume.
func (w *fixture) blockNextCall() (resume func()) {
	resumed, resume := context.WithCancel(w.Context())
	w.onNextCall.Store(new(func(context.Context) { <-resumed.Done() }))
	return resume
}

func TestCallThatArrivedBeforeAFailureIsQueuedBehindIt(t *testing.T) { // [T5]
	eachMode(t, proxyModes[:1], func(w *fixture) {
		w.autoApprove()
		a := w.agent()
		resume := w.blockNextCall()
		go func() { _, _ = a.try(createTool, `{"amount":"1.00","fail":1}`) }()
		w.await(&w.calls, createTool)
		var once sync.Once
		reported, onReport := context.WithCancel(w.Context())
		defer onReport()
		w.interceptor.Store(new(func(r *http.Request, serve func()) {
			if r.Method == http.MethodPost && r.URL.Path == "/v1/approvals" {
				once.Do(func() { // the store is slow, and the first tool fails meanwhile
					resume()
					wait.Sleep(reported, time.Second)
				})
			}
			serve()
			if path.Base(r.URL.Path) == "report" {
				onReport()
			}
		}))
		w.wantText(a.retryUntil("withdrawn", createTool, `{"amount":"2.00"}`).text, "didn't run")
		w.wantCalls(1)
	})
}
