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

var cancelWays = []string{"mcpgate", "stdio to command", "stdio to url", "stdio to url, old", "listen to command, old"}

func TestClientStopsARunningTool(t *testing.T) { // [T4]
	eachMode(t, append([]string{"mcpgate over HTTP"}, cancelWays...), func(w *world) {
		const small = `{"amount":"1.00"}`
		w.autoApprove()
		w.options.ForwardCancel = true
		w.options.ErrorMeansFailed = []string{create}
		w.options.Idempotent = []string{create}
		a := w.agent()
		w.hang()
		ctx, cancel := context.WithCancel(w.Context())
		defer cancel()
		go func() { _, _ = a.CallTool(ctx, &mcp.CallToolParams{Name: create, Arguments: json.RawMessage(small)}) }()
		w.await(&w.events, "hangs")
		cancel()
		w.await(&w.events, "canceled")
		w.wantText(a.call("needs_reconciliation", create, small).text, "the client canceled the call")
		a.call("succeeded", create, `{"amount":"2.00"}`)
		w.wantCalls(2)
	})
}

// startOverdueCall returns an agent whose tool has exceeded its timeout. The tool succeeds when finish is called.
func (w *world) startOverdueCall() (a *agent, finish func()) {
	w.options.ForwardCancel = true
	w.options.Timeout = time.Second
	a = w.agent()
	running, finish := context.WithCancel(w.Context())
	w.during.Store(new(func(ctx context.Context) {
		select {
		case <-running.Done():
		case <-ctx.Done():
		}
	}))
	id := a.call("waiting", create, credit).id
	w.approve(id)
	w.awaitStatus("needs_reconciliation", id)
	return a, finish
}

func TestOverdueToolSucceedsBeforeTheNextCall(t *testing.T) { // [T4]
	eachMode(t, cancelWays, func(w *world) {
		a, finish := w.startOverdueCall()
		w.approve(a.call("waiting", create, `{}`).id)
		a.call("approved", create, `{}`)
		w.wantText(a.call("needs_reconciliation", create, credit).text, "not done yet")
		finish()
		w.wantText(a.retryUntil("succeeded", create, credit).text, "cr_1")
		a.retryUntil("succeeded", create, `{}`)
		w.wantCalls(2)
	})
}

func TestOverdueToolDoesNotBlockShutdown(t *testing.T) {
	eachMode(t, cancelWays[:4], func(w *world) {
		a, _ := w.startOverdueCall()
		if w.hasMode("mcpgate") {
			a.stop()
			return
		}
		w.ok(a.proxy.in.Close())
		w.ok(a.proxy.wait())
	})
}

func TestStoppingAToolPausesTheCallBehindIt(t *testing.T) { // [T5]
	eachMode(t, proxies[:1], func(w *world) {
		w.clearConfig()
		w.options.ForwardCancel = true
		a := w.agent()
		first, second := a.call("waiting", create, credit).id, a.call("waiting", create, `{}`).id
		w.hang()
		w.runPawl(0, "approve", first, second)
		w.await(&w.events, "hangs")
		w.wantText(a.call("approved", create, `{}`).text, "not done yet", first)
		w.eventually("the cancellation", func() bool {
			ctx, cancel := context.WithTimeout(w.Context(), w.options.Wait/2)
			defer cancel()
			_, _ = a.CallTool(ctx, &mcp.CallToolParams{Name: create, Arguments: json.RawMessage(credit)})
			return w.events.has("canceled")
		})
		w.wantText(a.retryUntil("approved", create, `{}`).text, first, "was canceled", "call again")
		w.wantText(w.runPawl(0, "approvals", second), first, "was canceled", "pawl revoke")
		w.wantCalls(1)
		a.retryUntil("succeeded", create, `{}`)
	})
}

// pause makes the next call of a tool wait until resume.
func (w *world) pause() (resume func()) {
	resumed, resume := context.WithCancel(w.Context())
	w.during.Store(new(func(context.Context) { <-resumed.Done() }))
	return resume
}

func TestCallThatArrivedBeforeAFailureIsQueuedBehindIt(t *testing.T) { // [T5]
	eachMode(t, proxies[:1], func(w *world) {
		w.autoApprove()
		a := w.agent()
		resume := w.pause()
		go func() { _, _ = a.try(create, `{"amount":"1.00","fail":1}`) }()
		w.await(&w.calls, create)
		var once sync.Once
		reported, onReport := context.WithCancel(w.Context())
		defer onReport()
		w.around.Store(new(func(r *http.Request, serve func()) {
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
		w.wantText(a.retryUntil("approved", create, `{"amount":"2.00"}`).text, "wasn't started")
		w.wantCalls(1)
	})
}
