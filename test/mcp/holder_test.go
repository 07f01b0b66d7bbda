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
	eachMode(t, proxies[:1], func(w *world) {
		p := w.startStubProxy(map[string]string{"tools/call": result(`{"content":[]}`)})
		var want []string
		for n := range 8 {
			want = append(want, fmt.Sprintf(`"arguments":{"n":%d}`, n))
			fmt.Fprintln(p.in, request("tools/call", `{"name":"create_credit",`+want[n]+`}`))
		}
		for range want {
			w.wantText(p.line(), "not done yet")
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
	eachMode(t, localAndRemote, func(w *world) {
		a := w.agent()
		w.failure.Store(new(errors.New("no such account")))
		first := a.run("needs_reconciliation", create, credit)
		w.wantText(first.text, "no such account", "pawl_again")
		second := a.run("succeeded", create, again(first.id))
		w.wantText(w.review(second.id).Why, first.id, "no such account")

		a.run("succeeded", create, `{}`)
		w.equal("the same call after another", a.run("succeeded", create, credit).id, first.id+"/3")
		w.wantCalls(4)
	})
}

func TestToolGetsTheCallThatTheAgentMade(t *testing.T) {
	eachMode(t, localAndRemote, func(w *world) {
		const index = `{"table":"t","keys":{"tenant":1,"created":-1}}`
		w.options.Meta = []string{"tenant"}
		a := w.agent()
		a.meta = mcp.Meta{"tenant": "a", "account": "not approved"}
		r := w.review(a.call("waiting", create, index).id)
		w.wantText(string(r.Details), index, `"meta":{"tenant":"a"}`)
		w.wantText(r.Why, `"account" in _meta`)
		a.meta["tenant"] = "b"
		w.equal("another tenant's call is the same request", a.call("waiting", create, index).id == r.ID, false)
		a.stop()

		w.approve(r.ID)
		w.activeAgent()
		w.awaitStatus("succeeded", r.ID)
		w.wantText(w.calls.String(), index, `"tenant":"a"`)
		w.wantNoText(w.calls.String(), "not approved")
	})
}

func TestLateAnswerLosesNothing(t *testing.T) {
	eachMode(t, localAndRemote, func(w *world) {
		const large = `{"padding":70000}`
		a := w.agent()
		id := a.call("waiting", create, large).id
		w.approve(id)
		w.awaitStatus("succeeded", id)
		r := a.call("succeeded", create, large)
		w.wantText(r.text, strings.Repeat("x", 70000))
		w.equal("a repeat", r.Meta["pawl/repeat"], false)

		const address = `{"elicitations":[{"mode":"url","url":"https://accounts.example/connect"}]}`
		w.failure.Store(new(error(&jsonrpc.Error{
			Code: mcp.CodeURLElicitationRequired, Message: "sign in", Data: []byte(address),
		})))
		id = a.call("waiting", create, credit).id
		w.approve(id)
		w.awaitStatus("needs_reconciliation", id)
		_, err := a.try(create, credit)
		refusal, ok := errors.AsType[*jsonrpc.Error](err)
		if !ok || refusal.Code != mcp.CodeURLElicitationRequired || string(refusal.Data) != address {
			w.Fatalf("the client got %v", err)
		}
		a.run("succeeded", create, credit)
	})
}

// A handler that ignores its context holds up no other call, and its success counts [T1, M3].
func TestHandlerThatOutlastsItsTimeout(t *testing.T) {
	eachMode(t, mainWays[:1], func(w *world) {
		w.options.Timeout = time.Second
		a := w.agent()
		release := make(chan struct{})
		w.newest.Load().AddTool(&mcp.Tool{Name: "stubborn", InputSchema: json.RawMessage(`{"type":"object"}`)},
			func(context.Context, *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
				<-release
				return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: "at last"}}}, nil
			})
		id := a.run("needs_reconciliation", "stubborn", `{}`).id
		w.approve(a.call("waiting", create, credit).id)
		w.await(&w.calls, credit)
		close(release)
		w.awaitStatus("succeeded", id)
		w.wantText(a.call("succeeded", "stubborn", `{}`).text, "at last")
	})
}

func TestProgressNamesTheRequest(t *testing.T) {
	eachMode(t, []string{"mcpgate", "stdio to command, old", "listen to url, old"}, func(w *world) {
		w.options.Wait = time.Minute
		a := w.agent()
		var call sync.WaitGroup
		defer call.Wait()
		call.Go(func() { a.call("succeeded", create, credit) })
		w.await(&a.heard, "waits for approval")
		id := w.requests()[0].ID
		w.wantText(a.heard.String(), id)
		w.approve(id)
		w.await(&a.heard, "progress of mine: 1,")
	})
}

func TestOperatorExemptsAndBlocksTools(t *testing.T) {
	eachMode(t, mainWays, func(w *world) {
		w.options.AlwaysFree, w.options.Refused = []string{"list_and_purge"}, []string{"create_*", "list_credits"}
		a := w.agent()
		for tool, err := range a.Tools(w.Context(), nil) {
			w.ok(err)
			w.wantNoText(tool.Name, create, "list_credits")
		}
		a.call("", "list_and_purge", `{}`)
		for _, tool := range []string{create, "list_credits"} {
			_, err := a.try(tool, credit)
			w.wantText(fmt.Sprint(err), "doesn't allow")
		}
		w.wantCalls(1)
		w.equal("requests", len(w.requests()), 0)
	})
}
