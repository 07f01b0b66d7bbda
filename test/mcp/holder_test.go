package mcp_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// Package toolcall tests these rules in depth. Here, each goes through the proxy and the middleware.

var localAndRemote = []string{"mcpgate", "mcpgate on a server", "stdio to command, old"}

// A host sends the calls of one turn without waiting for their results [T1].
func TestCallsSentAtOnceRunInOrder(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		p := w.startStubProxy(map[string]string{"tools/call": result(`{"content":[]}`)})
		var want []string
		for n := range 8 {
			want = append(want, fmt.Sprintf(`"arguments":{"n":%d}`, n))
			fmt.Fprintln(p.in, request("tools/call", `{"name":"create_credit",`+want[n]+`}`))
		}
		for range want {
			w.wantText(p.readLine(), "not done yet")
		}
		for _, r := range slices.Backward(w.requests()) {
			w.approve(r.ID)
		}
		w.awaitStatus("succeeded", w.requests()[0].ID)
		w.eventually("all calls", func() bool { return strings.Count(w.events.String(), "tools/call") == len(want) })
		calls := slices.DeleteFunc(w.events.all(), func(line string) bool {
			return !strings.Contains(line, "tools/call")
		})
		for n, call := range calls {
			w.wantText(call, want[n])
		}
	})
}

func TestToolErrorDoesNotBlockARerun(t *testing.T) { // [T2]
	eachMode(t, localAndRemote, func(w *fixture) {
		a := w.agent()
		w.failure.Store(new(errors.New("no such account")))
		first := a.callApproved("needs_reconciliation", createTool, creditArgs)
		w.wantText(first.text, "no such account", "pawl_again")
		second := a.call("waiting", createTool, rerunArgs(first.id))
		w.wantText(w.review(second.id).Why, first.id)
		w.wantNoText(w.review(second.id).Why, "no such account")
		w.wantText(w.review(second.id).SameAction[0].Reason, "no such account")
		w.approve(second.id)
		a.retryUntil("succeeded", createTool, rerunArgs(first.id))

		a.callApproved("succeeded", createTool, `{}`)
		w.equal("the same call after another", a.callApproved("succeeded", createTool, creditArgs).id, first.id+"/3")
		w.wantCalls(4)
	})
}

func TestToolGetsTheCallThatTheAgentMade(t *testing.T) {
	eachMode(t, localAndRemote, func(w *fixture) {
		const index = `{"table":"t","keys":{"tenant":1,"created":-1}}`
		w.options.Meta = []string{"tenant"}
		a := w.agent()
		a.meta = mcp.Meta{"tenant": "a", "account": "not approved"}
		r := w.review(a.call("waiting", createTool, index).id)
		w.wantText(string(r.Details), index, `"meta":{"tenant":"a"}`)
		w.wantText(r.Why, `"account" in _meta`)
		a.meta["tenant"] = "b"
		w.equal("another tenant's call is the same request", a.call("waiting", createTool, index).id == r.ID, false)
		a.stop()

		w.approve(r.ID)
		w.activeAgent()
		w.awaitStatus("succeeded", r.ID)
		w.wantText(w.calls.String(), index, `"tenant":"a"`)
		w.wantNoText(w.calls.String(), "not approved")
	})
}

func TestLateAnswerLosesNothing(t *testing.T) {
	eachMode(t, localAndRemote, func(w *fixture) {
		const large = `{"padding":70000}`
		a := w.agent()
		id := a.call("waiting", createTool, large).id
		w.approve(id)
		w.awaitStatus("succeeded", id)
		r := a.call("succeeded", createTool, large)
		w.wantText(r.text, strings.Repeat("x", 70000))
		w.equal("a repeat", r.Meta["pawl/repeat"], false)

		const address = `{"elicitations":[{"mode":"url","url":"https://accounts.example/connect"}]}`
		w.failure.Store(new(error(&jsonrpc.Error{
			Code: mcp.CodeURLElicitationRequired, Message: "sign in", Data: []byte(address),
		})))
		id = a.call("waiting", createTool, creditArgs).id
		w.approve(id)
		w.awaitStatus("needs_reconciliation", id)
		_, err := a.try(createTool, creditArgs)
		refusal, ok := errors.AsType[*jsonrpc.Error](err)
		if !ok || refusal.Code != mcp.CodeURLElicitationRequired || string(refusal.Data) != address {
			w.Fatalf("the client got %v", err)
		}
		a.callApproved("succeeded", createTool, creditArgs)
	})
}

// A handler that ignores its context holds up no other call, and its success counts [T1, M3].
func TestHandlerThatOutlastsItsTimeout(t *testing.T) {
	eachMode(t, mainModes[:1], func(w *fixture) {
		w.options.Timeout = time.Second
		a := w.agent()
		release := make(chan struct{})
		w.lastServer.Load().AddTool(&mcp.Tool{Name: "stubborn", InputSchema: json.RawMessage(`{"type":"object"}`)},
			func(context.Context, *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
				<-release
				return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: "at last"}}}, nil
			})
		id := a.callApproved("needs_reconciliation", "stubborn", `{}`).id
		w.approve(a.call("waiting", createTool, creditArgs).id)
		w.await(&w.calls, creditArgs)
		close(release)
		w.awaitStatus("succeeded", id)
		w.wantText(a.call("succeeded", "stubborn", `{}`).text, "at last")
	})
}

func TestProgressNamesTheRequest(t *testing.T) {
	eachMode(t, []string{"mcpgate", "stdio to command, old", "listen to url, old"}, func(w *fixture) {
		w.options.Wait = time.Minute
		a := w.agent()
		var call sync.WaitGroup
		defer call.Wait()
		call.Go(func() { a.call("succeeded", createTool, creditArgs) })
		w.await(&a.notifications, "waits for approval")
		id := w.requests()[0].ID
		w.wantText(a.notifications.String(), id)
		w.approve(id)
		w.await(&a.notifications, "progress of mine: 1,")
	})
}

func TestOperatorExemptsAndBlocksTools(t *testing.T) {
	eachMode(t, mainModes, func(w *fixture) {
		w.options.AlwaysFree, w.options.Refused = []string{"list_and_purge"}, []string{"create_*", "list_credits"}
		a := w.agent()
		for tool, err := range a.Tools(w.Context(), nil) {
			w.must(err)
			w.wantNoText(tool.Name, createTool, "list_credits")
		}
		a.call("", "list_and_purge", `{}`)
		for _, tool := range []string{createTool, "list_credits"} {
			_, err := a.try(tool, creditArgs)
			w.wantText(fmt.Sprint(err), "doesn't allow")
		}
		w.wantCalls(1)
		w.equal("requests", len(w.requests()), 0)
	})
}
