package mcp_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// useScript makes the target a command that uses MCP 2025-11-25. It responds to initialize and tools/list, and passes
// each message to the callback.
func (w *fixture) useScript(onMessage func(m rpc, send func(string))) {
	w.useCommand(func(r io.Reader, c net.Conn) {
		send := func(line string) { fmt.Fprintln(c, line) }
		for lines := bufio.NewScanner(r); lines.Scan(); {
			m := readRPC(lines.Text())
			w.events.add(m.text)
			switch m.Method {
			case "initialize":
				send(m.answer(result(initResult)))
			case "tools/list":
				send(m.answer(result(toolList)))
			case "tools/call":
				w.calls.add(m.text)
			}
			onMessage(m, send)
		}
	})
}

// serverRequest returns a request of a server, whose ID is its method.
func serverRequest(method string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%q,"method":%q}`, method, method)
}

// useElicitingTool makes the target a server whose tool asks questions, one after another, and then succeeds.
func (w *fixture) useElicitingTool(methods ...string) {
	var call atomic.Pointer[rpc]
	var asked atomic.Int32
	w.useScript(func(m rpc, send func(string)) {
		if m.Method == "tools/call" {
			call.Store(&m)
		} else if m.Method != "" {
			return
		}
		if next := int(asked.Add(1)); next <= len(methods) {
			send(serverRequest(methods[next-1]))
		} else {
			send(call.Load().answer(result(paidResult)))
		}
	})
}

// post sends a message to a proxy with --listen. The headers are pairs of a name and a value.
func (w *fixture) post(url, body string, headers ...string) *http.Response {
	r := must.Value(http.NewRequestWithContext(w.Context(), http.MethodPost, url, strings.NewReader(body)))
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	got := must.Value(http.DefaultClient.Do(r))
	w.Cleanup(func() { _ = got.Body.Close() })
	return got
}

func bodyOf(r *http.Response) string { return string(must.Value(io.ReadAll(r.Body))) }

// webClient is a client of MCP 2025-11-25 that opens no stream with GET.
type webClient struct {
	w            *fixture
	url, session string
}

func (w *fixture) webClient(url string) webClient {
	r := w.post(url, request("initialize", initParams))
	c := webClient{w: w, url: url, session: r.Header.Get("Mcp-Session-Id")}
	w.wantText(bodyOf(r), "serverInfo")
	c.post(initialized)
	return c
}

func (c webClient) post(body string) *http.Response {
	return c.w.post(c.url, body, "Mcp-Session-Id", c.session)
}

func (c webClient) disconnect() {
	r := must.Value(http.NewRequest(http.MethodDelete, c.url, nil))
	r.Header.Set("Mcp-Session-Id", c.session)
	c.w.must(must.Value(http.DefaultClient.Do(r)).Body.Close())
}

func TestApprovedCallNeedsNoClient(t *testing.T) { // [Q9]
	eachMode(t, []string{"stdio to command", "stdio to command, old", "stdio to url, old"}, func(w *fixture) {
		a := w.agent()
		id := a.call("waiting", createTool, creditArgs).id
		a.stop()
		w.approve(id)
		p := w.proxy()
		w.awaitStatus("succeeded", id)

		late := (&agent{w: w}).connect(p.transport())
		late.call("succeeded", createTool, creditArgs)
		late.call("", "list_credits", `{}`)
		w.wantCalls(2)
	})
}

func TestProxyRespondsForADisconnectedClient(t *testing.T) {
	eachMode(t, []string{"stdio", "listen"}, func(w *fixture) {
		w.useElicitingTool("elicitation/create", "ping", "roots/list")
		var disconnect func()
		if w.hasMode("listen") {
			c := w.webClient(w.proxy("--listen", "127.0.0.1:0").readLine())
			w.wantText(bodyOf(c.post(callOf(createTool))), "waiting")
			disconnect = c.disconnect
		} else {
			p := w.proxy()
			p.initSession()
			w.wantText(p.send(callOf(createTool)), "waiting")
			disconnect = func() {
				w.wantText(p.readLine(), "elicitation/create")
				w.must(p.in.Close())
			}
		}
		id := w.requests()[0].ID
		w.approve(id)
		w.await(&w.calls, createTool)
		disconnect()
		w.awaitStatus("needs_reconciliation", id) // nobody accepted the question
		w.wantText(w.events.String(),
			`"id":"elicitation/create","error"`, `"id":"ping","result":{}`, `"id":"roots/list","error"`)
	})
}

func TestQuestionWaitsForTheNextCall(t *testing.T) {
	eachMode(t, []string{"listen"}, func(w *fixture) {
		w.useElicitingTool("ping", "elicitation/create")
		c := w.webClient(w.proxy("--listen", "127.0.0.1:0").readLine())
		w.wantText(bodyOf(c.post(callOf(createTool))), "waiting")
		id := w.requests()[0].ID
		w.approve(id)
		w.await(&w.events, `"id":"ping","result":{}`)
		w.eventually("the question", func() bool {
			return strings.Contains(bodyOf(c.post(callOf(createTool))), "elicitation/create")
		})
		w.wantNoText(bodyOf(c.post(callOf(createTool))), "elicitation/create")
		c.post(`{"jsonrpc":"2.0","id":"elicitation/create","result":{"action":"accept"}}`)
		w.awaitStatus("succeeded", id)
		w.wantText(w.events.String(), "accept")
	})
}

const projectRoots = `{"jsonrpc":"2.0","id":"roots/list","result":{"roots":[{"uri":"file:///project"}]}}`

// useRootsServer makes the target a server like the filesystem server: its tool fails until it has the client's roots.
func (w *fixture) useRootsServer() {
	var allowed atomic.Bool
	w.useScript(func(m rpc, send func(string)) {
		switch {
		case m.Method == "initialize":
			allowed.Store(false)
		case m.Method == "notifications/initialized":
			send(serverRequest("roots/list"))
		case strings.Contains(m.text, "file:///project"):
			allowed.Store(true)
		case m.Method == "tools/call":
			send(m.answer(result(fmt.Sprintf(`{"content":[],"isError":%t}`, !allowed.Load()))))
		}
	})
}

func TestApprovedCallWaitsForTheRoots(t *testing.T) {
	eachMode(t, []string{"after a restart", "after its session"}, func(w *fixture) {
		w.useRootsServer()
		if w.hasMode("session") {
			c := w.webClient(w.proxy("--listen", "127.0.0.1:0").readLine())
			w.eventually("roots/list", func() bool {
				return strings.Contains(bodyOf(c.post(callOf(createTool))), "roots/list")
			})
			c.post(projectRoots)
			c.disconnect()
			w.approve(w.requests()[0].ID)
			w.awaitStatus("succeeded", w.requests()[0].ID)
			return
		}
		first := w.proxy()
		w.wantText(first.send(callOf(createTool)), "waiting")
		first.kill()
		id := w.requests()[0].ID
		w.approve(id)
		p := w.proxy()
		p.initSession()
		w.wantText(p.readLine(), "roots/list")
		p.send(request("tools/call", `{"name":"create_credit","arguments":{"account":"unrelated"}}`))
		w.awaitAdoption(p) // a slow client, which responds only now
		fmt.Fprintln(p.in, projectRoots)
		w.awaitStatus("succeeded", id)
	})
}

// Each session of a server numbers its requests anew.
func TestNewSessionGetsNoAnswerToAnOldQuestion(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		var answers syncList
		w.useHTTPServer(func(out http.ResponseWriter, r *http.Request, m rpc) bool {
			switch {
			case m.Method == "ping" && r.Header.Get("Mcp-Session-Id") == "s1":
				out.WriteHeader(http.StatusNotFound)
			case m.Method == "ping" || m.Method == "prompts/get":
				out.Header().Set("Content-Type", "text/event-stream")
				fmt.Fprintf(out, "data: %s\n\ndata: %s\n\n", serverRequest("elicitation/create"),
					m.answer(result(`{}`)))
			default:
				if m.Method == "" {
					answers.add(m.text)
				}
				return false
			}
			return true
		})
		p := w.proxy()
		p.initSession()
		old := readRPC(p.send(request("prompts/get", `{}`)))
		p.readLine()
		current := readRPC(p.send(request("ping", `{}`)))
		fmt.Fprintln(p.in, old.answer(result(`{"action":"accept"}`)))
		fmt.Fprintln(p.in, current.answer(result(`{"action":"decline"}`)))
		w.await(&answers, `"id":"elicitation/create","result":{"action":"decline"}`)
		w.wantNoText(answers.String(), "accept")
	})
}

func TestDeclinedQuestionIsNoSuccess(t *testing.T) { // [T2]
	eachMode(t, allModes, func(w *fixture) {
		a := w.agent()
		for _, action := range []string{"decline", "cancel"} {
			a.nextAnswer.Store(&action)
			w.wantText(a.callApproved("needs_reconciliation", "close_account", `{}`).text, "cr_",
				"declined or dismissed")
		}
		a.callApproved("succeeded", "close_account", `{}`)
		w.equal("the requests", len(w.requests()), 3)
	})
}

func TestAdoptedCallHasTheStatelessClientsCapabilities(t *testing.T) { // [T6]
	eachMode(t, []string{"listen to command"}, func(w *fixture) {
		a := w.agent()
		id := a.call("waiting", createTool, creditArgs).id
		a.stop()
		w.activeAgent()
		w.approve(id)
		w.awaitStatus("succeeded", id)
		w.wantText(w.calls.String(), `"elicitation"`)
	})
}

func TestAdoptedCallRunsInItsOwnServerProcess(t *testing.T) { // [T6]
	eachMode(t, []string{"stdio to command", "stdio to command, old"}, func(w *fixture) {
		a := w.agent()
		id := a.call("waiting", createTool, creditArgs).id
		second := a.call("waiting", createTool, `{"account":"b"}`).id
		a.stop()
		w.activeAgent()
		started := len(w.environment.all())
		w.approve(id)
		w.approve(second)
		w.awaitStatus("succeeded", second)
		w.equal("the server processes", len(w.environment.all()), started+2)
	})
}

func TestQuestionWithoutAnAnswerIsNoSuccess(t *testing.T) { // [T2]
	eachMode(t, proxyModes[:1], func(w *fixture) {
		w.useScript(func(m rpc, send func(string)) {
			if m.Method == "tools/call" { // as if the server's own timeout had passed
				send(serverRequest("elicitation/create"))
				send(m.answer(result(paidResult)))
			}
		})
		p := w.proxy()
		p.initSession()
		w.wantText(p.send(callOf(createTool)), "waiting")
		id := w.requests()[0].ID
		w.approve(id)
		w.awaitStatus("needs_reconciliation", id)
	})
}
