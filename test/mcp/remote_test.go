package mcp_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// rpc is a message as a scripted server or client reads it.
type rpc struct {
	ID     json.RawMessage
	Method string
	text   string
}

func readRPC(text string) rpc {
	m := rpc{text: text}
	_ = json.Unmarshal([]byte(text), &m) // a GET has no message
	return m
}

// answer returns a text in which $ID is the message's ID.
func (m rpc) answer(text string) string { return strings.ReplaceAll(text, "$ID", string(m.ID)) }

const (
	initParams = `{"protocolVersion":"2025-11-25","capabilities":{"roots":{}},` +
		`"clientInfo":{"name":"script","version":"1"}}`
	initResult = `{"protocolVersion":"2025-11-25","capabilities":{"tools":{}},` +
		`"serverInfo":{"name":"billing","version":"1"}}`
	initialized = `{"jsonrpc":"2.0","method":"notifications/initialized"}`
	toolList    = `{"tools":[{"name":"create_credit"},{"name":"slow","execution":{"taskSupport":"required"}}]}`
	paidResult  = `{"content":[{"type":"text","text":"paid"}]}`
)

// callOf returns a call that needs no approver after autoApprove.
func callOf(tool string) string {
	return request("tools/call", `{"name":"`+tool+`","arguments":{"amount":"1.00"}}`)
}

// autoApprove enables auto-approval for small calls, and holds them until they end.
func (w *fixture) autoApprove() {
	w.options.Wait = time.Minute
	w.options.Kinds = map[string]string{createTool: "mcp.credit", "slow": "mcp.credit"}
}

// lastRequest returns the agent's last request. Bob doesn't see auto-approved requests.
func (w *fixture) lastRequest() approvals.Review {
	list, _, err := w.desk.List(w.Context(), pawl.Caller{Principal: "mcp-agent"}, approvals.Filter{})
	return must.Value(list, err)[0]
}

func (p *proxy) initSession() string {
	response := p.send(request("initialize", initParams))
	fmt.Fprintln(p.in, initialized)
	return response
}

// useHTTPServer makes the target a server with sessions, and returns its origin. intercept can answer a request in its
// place.
func (w *fixture) useHTTPServer(intercept func(http.ResponseWriter, *http.Request, rpc) bool) string {
	var sessions atomic.Int32
	origin := w.serve(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		m := readRPC(string(must.Value(io.ReadAll(r.Body))))
		w.events.add(fmt.Sprintf("%s in %q; ", m.Method, r.Header.Get("Mcp-Session-Id")))
		if m.Method == "tools/call" {
			w.calls.add(m.text)
		}
		out.Header().Set("Content-Type", "application/json")
		switch {
		case intercept(out, r, m):
		case r.Method != http.MethodPost:
			out.WriteHeader(http.StatusNotFound) // as servers without a route for GET do
		case m.Method == "initialize":
			out.Header().Set("Mcp-Session-Id", fmt.Sprint("s", sessions.Add(1)))
			fmt.Fprint(out, m.answer(result(initResult)))
		case m.Method == "tools/list":
			fmt.Fprint(out, m.answer(result(toolList)))
		case m.Method == "tools/call":
			fmt.Fprint(out, m.answer(result(paidResult)))
		default:
			out.WriteHeader(http.StatusAccepted)
		}
	}))
	w.target = []string{"--url", origin + "/mcp"}
	return origin
}

func TestSessionExpiresWhileACallWaits(t *testing.T) {
	eachMode(t, []string{"stdio to url, old", "listen to url, old"}, func(w *fixture) {
		var handler atomic.Pointer[mcp.StreamableHTTPHandler]
		server := w.server(true)
		deploy := func() {
			handler.Store(mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server }, nil))
		}
		deploy()
		w.target = []string{"--url", w.serve(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			handler.Load().ServeHTTP(out, r)
		}))}
		a := w.agent()
		id := a.call("waiting", createTool, creditArgs).id
		deploy()
		w.approve(id)
		a.retryUntil("succeeded", createTool, creditArgs)
		w.wantCalls(1)

		deploy()
		var free sync.WaitGroup
		for range 5 {
			free.Go(func() { a.call("", "list_credits", `{}`) })
		}
		free.Wait()
		w.wantCalls(6)
		sessions := 0
		for s := range server.Sessions() {
			sessions++
			w.equal("the client of a session", s.InitializeParams().ClientInfo.Name, "agent")
		}
		w.equal("sessions", sessions, 3)
		deploy()
		a.callApproved("succeeded", "close_account", `{}`) // its question needs the client's capabilities
	})
}

// Only a 404 to the first POST of a call proves that no tool has started.
func TestCallIsSentAgainOnlyAfterItsFirst404(t *testing.T) {
	type outcome struct {
		status string
		posts  int
	}
	const escalated = "needs_reconciliation"
	outcomes := map[string]outcome{
		"first POST": {"succeeded", 2}, "each POST": {escalated, 2}, "resumed stream": {escalated, 1}, "result of a task": {escalated, 1},
		"400 in place of 404": {escalated, 1}, "404 about the call": {"failed", 1}, "401 on the resumed stream": {escalated, 1},
		"unauthorized session": {"failed", 1}, "unauthorized token": {"failed", 1},
	}
	eachMode(t, slices.Collect(maps.Keys(outcomes)), func(w *fixture) {
		w.autoApprove()
		w.options.ErrorMeansFailed = []string{"*"}
		w.useHTTPServer(func(out http.ResponseWriter, r *http.Request, m rpc) bool {
			const invalid = `{"jsonrpc":"2.0","id":$ID,"error":{"code":-32602,"message":"no"}}`
			call, resumed := m.Method == "tools/call", r.Header.Get("Last-Event-ID") != ""
			switch old := r.Header.Get("Mcp-Session-Id") == "s1"; {
			case call && w.hasMode("stream"):
				out.Header().Set("Content-Type", "text/event-stream")
				fmt.Fprint(out, "id: e1\nretry: 1\ndata:\n\n")
			case call && w.hasMode("task"):
				fmt.Fprint(out, m.answer(result(`{"task":{"taskId":"t1"}}`)))
			case call && w.hasMode("400"):
				http.Error(out, "Bad Request: No valid session ID provided", http.StatusBadRequest)
			case call && w.hasMode("unauthorized"):
				http.Error(out, w.mode, http.StatusUnauthorized)
			case call && w.hasMode("about"):
				http.Error(out, m.answer(invalid), http.StatusNotFound)
			case resumed && w.hasMode("401"):
				out.WriteHeader(http.StatusUnauthorized)
			case resumed, m.Method == "tasks/result", call && (old || w.hasMode("each")):
				http.Error(out, "session not found", http.StatusNotFound)
			default:
				return false
			}
			return true
		})
		p, tool := w.proxy(), createTool
		if w.hasMode("task") {
			tool = "slow"
		}
		p.initSession()
		w.wantText(p.send(callOf(tool)), `"pawl/status":"`+outcomes[w.mode].status)
		w.wantCalls(outcomes[w.mode].posts)
		w.wantNoText(w.events.String(), `tasks/result in "s2"`)
		w.wantText(p.send(request("tools/list", `{}`)), createTool)
		if w.hasMode("token") {
			w.wantNoText(w.events.String(), `in "s2"`)
		}
		if w.hasMode("400") || w.hasMode("first") || w.hasMode("session") {
			w.wantText(w.events.String(), `initialize in ""; notifications/initialized in "s2"`, `tools/list in "s2"`)
		}
	})
}

func TestRejectionIncludesItsHTTPStatus(t *testing.T) {
	eachMode(t, []string{"promised", "plain"}, func(w *fixture) {
		w.autoApprove()
		wantStatus := "needs_reconciliation"
		if w.hasMode("promised") {
			w.options.ErrorMeansFailed, wantStatus = []string{createTool}, "failed"
		}
		w.useHTTPServer(func(out http.ResponseWriter, _ *http.Request, m rpc) bool {
			var call struct {
				Params struct{ Arguments struct{ Status int } }
			}
			if json.Unmarshal([]byte(m.text), &call) != nil || m.Method != "tools/call" {
				return false
			}
			out.Header().Set("Retry-After", "7")
			out.WriteHeader(call.Params.Arguments.Status)
			fmt.Fprint(out,
				m.answer(`{"jsonrpc":"2.0","id":$ID,"error":{"code":-32602,"message":"the ledger says no"}}`))
			return true
		})
		p := w.proxy()
		p.initSession()
		call := func(status int) string {
			return p.send(request("tools/call",
				fmt.Sprintf(`{"name":%q,"arguments":{"amount":"1.00","status":%d}}`, createTool, status)))
		}
		for _, status := range []int{401, 403, 429} {
			answer := call(status)
			r := w.lastRequest()
			w.equal("the status", r.Status, wantStatus)
			w.wantText(r.Reason, fmt.Sprint("HTTP status ", status))
			w.wantNoText(answer+r.Reason, "ledger", "was lost")
		}
		w.wantText(w.lastRequest().Reason, "7s")
		w.wantText(call(503), "needs_reconciliation", "was lost")
		w.wantCalls(4)
	})
}

func TestPastedURLsWorkOrGetAdvice(t *testing.T) {
	problems := map[string]string{
		"$/mcp/": "", "$/mcp": "", "$/moved": "", " $/mcp/ \n": "", "$/mcp/?team=a b#top": "", "$/mcp ": "", "user:password": "",
		"$": "usually ends with /mcp", "$/page": "usually ends with /mcp", "$/sse": "HTTP+SSE",
		"$/elsewhere?key=k2": "another origin", "$/circle": "more than 5 times",
	}
	eachMode(t, slices.Collect(maps.Keys(problems)), func(w *fixture) {
		w.autoApprove()
		other := w.serve(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			w.Error("a request left the origin")
		}))
		origin := w.useHTTPServer(func(out http.ResponseWriter, r *http.Request, m rpc) bool {
			w.equal("the header", r.Header.Get("X-Key"), "k1")
			if _, password, _ := r.BasicAuth(); w.hasMode("password") {
				w.equal("the password", password, "p@ss")
			}
			switch r.URL.Path {
			case "/mcp/":
				return false
			case "/mcp":
				http.Redirect(out, r, "http://"+r.Host+"/mcp/", http.StatusTemporaryRedirect)
			case "/moved":
				http.Redirect(out, r, "/mcp", http.StatusMovedPermanently)
			case "/circle":
				http.Redirect(out, r, "/circle", http.StatusPermanentRedirect)
			case "/elsewhere":
				http.Redirect(out, r, other+"/mcp?key=k2", http.StatusTemporaryRedirect)
			case "/page":
				out.Header().Set("Content-Type", "text/html")
			default:
				out.WriteHeader(http.StatusMethodNotAllowed)
			}
			return true
		})
		typed := strings.ReplaceAll(w.mode, "$", origin)
		if w.hasMode("password") {
			typed = strings.Replace(origin, "//", "//ann:p%40ss@", 1) + "/mcp"
		}
		w.options.Name, w.target = "", []string{"--url", typed, "--header", "X-Key: k1"}
		p := w.proxy()
		greeting := p.initSession()
		if problem := problems[w.mode]; problem != "" {
			w.wantText(greeting, problem)
			w.wantNoText(greeting+p.log.String(), "k1", "k2")
			return
		}
		w.wantText(p.send(callOf(createTool)), "paid")
		w.wantCalls(1)
		if w.hasMode("\n") {
			typed = strings.TrimSpace(typed)
		}
		w.wantText(string(w.lastRequest().Details),
			fmt.Sprintf(`"server":"127.0.0.1-%.4x"`, sha256.Sum256(fmt.Appendf(nil, "%+q", typed))))
	})
}

func TestCallFollowsNoRedirect(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		w.autoApprove()
		w.useHTTPServer(func(out http.ResponseWriter, r *http.Request, m rpc) bool {
			if m.Method == "tools/call" {
				http.Redirect(out, r, "/mcp/", http.StatusTemporaryRedirect)
			}
			return m.Method == "tools/call"
		})
		p := w.proxy()
		p.initSession()
		w.wantText(p.send(callOf(createTool)), "needs_reconciliation")
		w.wantCalls(1)
	})
}

// A server can ignore a cancellation. Its late success then needs no manual reconciliation [M3].
func TestResponseAfterTheTimeout(t *testing.T) {
	eachMode(t, []string{"command", "command, task", "url", "url, never"}, func(w *fixture) {
		w.eventually("a timeout while the server has the request", func() bool {
			return newFixture(w.T, w.mode).checkLateResponse()
		})
	})
}

// checkLateResponse returns false if the timeout expired before the server got the request, which proves nothing.
func (w *fixture) checkLateResponse() bool {
	w.autoApprove()
	w.options.Timeout = time.Second
	released, release := context.WithCancel(w.Context())
	defer release()
	tool, slow := createTool, "tools/call"
	if w.hasMode("task") {
		tool, slow = "slow", "tasks/result"
	}
	if w.hasMode("url") {
		w.useHTTPServer(func(_ http.ResponseWriter, _ *http.Request, m rpc) bool {
			if m.Method == slow {
				<-released.Done()
			}
			return false
		})
	} else {
		w.useScript(func(m rpc, send func(string)) {
			switch m.Method {
			case slow:
				context.AfterFunc(released, func() { send(m.answer(result(paidResult))) })
			case "tools/call":
				send(m.answer(result(`{"task":{"taskId":"t1"}}`)))
			}
		})
	}
	p := w.proxy()
	p.initSession()
	w.wantText(p.send(callOf(tool)), "needs_reconciliation")
	if !w.events.has(slow) {
		return false
	}
	w.await(&w.events, "notifications/cancelled")
	if !w.hasMode("never") {
		release()
		w.eventually("the success", func() bool { return w.lastRequest().Status == "succeeded" })
		w.wantText(p.send(callOf(tool)), "paid", `"pawl/repeat":false`)
	}
	w.must(p.in.Close())
	w.must(p.wait())
	w.wantCalls(1)
	return true
}

func TestNotificationStreamReconnectsAfterTemporaryErrors(t *testing.T) {
	eachMode(t, []string{"stdio to url, old"}, func(w *fixture) {
		var attempts atomic.Int32
		w.useHTTPServer(func(out http.ResponseWriter, r *http.Request, _ rpc) bool {
			if r.Method != http.MethodGet {
				return false
			}
			switch attempts.Add(1) {
			case 1:
				out.WriteHeader(http.StatusBadGateway)
			case 2:
				out.WriteHeader(http.StatusConflict)
			default:
				out.Header().Set("Content-Type", "text/event-stream")
				fmt.Fprint(out, `data: {"jsonrpc":"2.0","method":"notifications/tools/list_changed"}`+"\n\n")
			}
			return true
		})
		p := w.proxy()
		p.initSession()
		w.wantText(p.readLine(), "list_changed")
	})
}
