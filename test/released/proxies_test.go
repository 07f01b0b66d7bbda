package released

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/retrytest"
)

// billingTools is an MCP server with the tool credit. It appends the account of each call to the file "credits".
func billingTools() {
	requests := json.NewDecoder(os.Stdin)
	for {
		var request struct {
			ID     json.RawMessage
			Method string
			Params struct{ Arguments struct{ Account string } }
		}
		err := requests.Decode(&request)
		if err != nil {
			return
		}
		result := `{}`
		switch request.Method {
		case "initialize":
			result = `{"protocolVersion": "2025-11-25", "capabilities": {"tools": {}}, ` +
				`"serverInfo": {"name": "billing"}}`
		case "tools/list":
			result = `{"tools": [{"name": "credit", "inputSchema": {"type": "object"}}]}`
		case "tools/call":
			account := request.Params.Arguments.Account
			noteCredit(account)
			result = fmt.Sprintf(`{"content": [{"type": "text", "text": "credited %s"}]}`, account)
			if account == "locked" {
				result = `{"content": [{"type": "text", "text": "the account is locked"}], "isError": true}`
			}
		}
		if request.ID != nil {
			fmt.Printf(`{"jsonrpc": "2.0", "id": %s, "result": %s}`+"\n", request.ID, result)
		}
	}
}

func noteCredit(account string) {
	file, err := os.OpenFile("credits", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()
	_, err = fmt.Fprintf(file, "<%s>\n", account)
	if err != nil {
		log.Fatal(err)
	}
}

// proxy is a running pawl mcp before billingTools. The test is its agent.
type proxy struct {
	dir       string
	input     io.Writer
	responses *json.Decoder
	kill      func()
	stop      func() error
	sent      int
}

// startProxy starts a proxy that holds no call. Without --name, each version computes the server's name and origin.
func startProxy(t *testing.T, binary, dir string, variables ...string) *proxy {
	t.Helper()
	c := command(t, dir, binary, "mcp", "--wait", "1ms", "--", "billing-tools")
	// Only a release has the variables of the developer's terminal in its origin.
	c.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME")}, variables...)
	input, err := c.StdinPipe()
	must.Succeed(t, err)
	responses, err := c.StdoutPipe()
	must.Succeed(t, err)
	must.Succeed(t, c.Start())
	p := &proxy{dir: dir, input: input, responses: json.NewDecoder(responses)}
	p.kill = func() {
		_ = c.Process.Kill() // it may have ended
	}
	p.stop = sync.OnceValue(func() error {
		_ = input.Close() // Wait reports a proxy that has ended already
		return c.Wait()
	})
	t.Cleanup(func() {
		_ = p.stop() // the end of the test's context has killed it
		if t.Failed() {
			t.Logf("the log of the proxy %s:\n%s", binary, c.Stderr)
		}
	})
	p.send(t, "initialize", `{"protocolVersion": "2025-11-25", "capabilities": {}, "clientInfo": {"name": "test"}}`)
	_, err = fmt.Fprintln(input, `{"jsonrpc": "2.0", "method": "notifications/initialized"}`)
	must.Succeed(t, err)
	return p
}

// send sends a request, and returns its result.
func (p *proxy) send(t *testing.T, method, params string) string {
	t.Helper()
	watchdog := time.AfterFunc(2*time.Minute, p.kill)
	defer watchdog.Stop()
	p.sent++
	_, err := fmt.Fprintf(p.input, `{"jsonrpc": "2.0", "id": %d, "method": %q, "params": %s}`+"\n",
		p.sent, method, params)
	must.Succeed(t, err)
	var response struct {
		ID            int
		Result, Error json.RawMessage
	}
	for response.ID != p.sent {
		must.Succeed(t, p.responses.Decode(&response))
	}
	if response.Error != nil {
		t.Fatalf("%s failed: %s", method, response.Error)
	}
	return string(response.Result)
}

// toolResult is what an agent gets for a call.
type toolResult struct {
	IsError bool
	Content []struct{ Text string }
	Meta    struct {
		Request string `json:"pawl/requestId"`
		Status  string `json:"pawl/status"`
		Repeat  bool   `json:"pawl/repeat"`
	} `json:"_meta"`
}

// credit calls the tool. again is empty, or names the request after which the agent wants a new run.
func (p *proxy) credit(t *testing.T, account, again string) toolResult {
	t.Helper()
	arguments := fmt.Sprintf(`"account": %q, "note": "<café>"`, account)
	if again != "" {
		arguments += fmt.Sprintf(`, "pawl_again": %q`, again)
	}
	return p.call(t, "{"+arguments+"}")
}

// call calls the tool, and retries while the store is unavailable. Only the text of the result identifies that error.
func (p *proxy) call(t *testing.T, arguments string) (r toolResult) {
	t.Helper()
	retrytest.While(func() bool {
		text := p.send(t, "tools/call", `{"name": "credit", "arguments": `+arguments+`}`)
		r = decode[toolResult](t, text)
		return r.IsError && strings.Contains(text, "can't be read now")
	})
	return r
}

// callPending makes a call that requires approval, and returns the ID of its request.
func (p *proxy) callPending(t *testing.T, account, again string) string {
	t.Helper()
	r := p.credit(t, account, again)
	if r.Meta.Status != "waiting" || !r.IsError {
		t.Fatalf("the call for %s doesn't wait: %+v", account, r)
	}
	return r.Meta.Request
}

// finish repeats an approved call until it has succeeded.
func (p *proxy) finish(t *testing.T, account string) {
	t.Helper()
	await(t, "the call for "+account+" has succeeded", func() bool {
		return p.credit(t, account, "").Meta.Status == "succeeded"
	})
}

// checkReplay checks that a call gets the recorded result of a request, and that the tool ran only once.
func (p *proxy) checkReplay(t *testing.T, account, request string) {
	t.Helper()
	r := p.credit(t, account, "")
	if r.Meta.Request != request || !r.Meta.Repeat || r.IsError || r.Content[0].Text != "credited "+account {
		t.Errorf("the call for %s isn't a repeat of %s: %+v", account, request, r)
	}
	runs := strings.Count(read(t, p.dir, "credits"), "<"+account+">")
	if runs != 1 {
		t.Errorf("the tool ran %d times for %s", runs, account)
	}
}

// toolCalls are the IDs of the requests that seedToolCalls leaves.
type toolCalls struct {
	finished, waiting string
	ranOnce, denied   string // the same call twice; the second request has a warning
}

// seedToolCalls creates finished and pending calls, and stops the proxy. Approvers send their decisions to s.
func seedToolCalls(t *testing.T, p *proxy, s *server, prefix string) (seeded toolCalls) {
	seeded.ranOnce = p.callPending(t, prefix+"again", "")
	s.answer(t, "bob", seeded.ranOnce, true)
	p.finish(t, prefix+"again")
	seeded.denied = p.callPending(t, prefix+"again", seeded.ranOnce)
	s.answer(t, "bob", seeded.denied, false)

	// After a later success, the same call would be a new request [T2].
	seeded.finished = p.callPending(t, prefix+"finished", "")
	s.answer(t, "bob", seeded.finished, true)
	p.finish(t, prefix+"finished")

	seeded.waiting = p.callPending(t, prefix+"waiting", "")
	must.Succeed(t, p.stop())
	return seeded
}

// finishToolCalls completes the calls that another proxy left, and stops the proxy.
func finishToolCalls(t *testing.T, p *proxy, s *server, prefix string, seeded toolCalls) {
	p.checkReplay(t, prefix+"finished", seeded.finished)
	if t.Failed() {
		t.FailNow() // a proxy that computes other IDs would never run the waiting call
	}

	// No agent retries this call, so the proxy must recognize the request's name and origin.
	s.answer(t, "bob", seeded.waiting, true)
	await(t, "the proxy has run the call that another one left", func() bool {
		return s.review(t, "bob", seeded.waiting).Status == "succeeded"
	})
	p.finish(t, prefix+"waiting") // the first delivery
	p.checkReplay(t, prefix+"waiting", seeded.waiting)

	// Only the warning of the denied request says that the call has run before.
	third := p.callPending(t, prefix+"again", seeded.denied)
	why := s.answer(t, "bob", third, false).Why
	if third != seeded.ranOnce+"/3" || !strings.Contains(why, seeded.ranOnce+" ") ||
		!strings.Contains(why, seeded.denied) {
		t.Errorf("the request %s must follow and name %s and %s: %q", third, seeded.ranOnce, seeded.denied, why)
	}
	must.Succeed(t, p.stop())
}

// testProxies runs a proxy of each version on the current server, which shares its store with a released one.
func (v versions) testProxies(t *testing.T) {
	dir := deploy(t, v.released, enginetest.Postgres.NewURL(t), approvalsConfig)
	releasedServer := serve(t, v.released, dir)
	v.migrate(t, dir)
	currentServer := serve(t, v.current, dir)
	released := startProxy(t, v.released, dir, "PAWL_SERVER="+currentServer.url, "PAWL_TOKEN="+bearer)
	current := startProxy(t, v.current, dir, "PAWL_SERVER="+currentServer.url, "PAWL_TOKEN="+bearer)

	// A proxy that is newer than its server only has to fail safely.
	early := startProxy(t, v.current, dir, "PAWL_SERVER="+releasedServer.url, "PAWL_TOKEN="+bearer)
	if r := early.credit(t, "early", ""); !r.IsError {
		t.Errorf("a call on the released server gets %+v", r)
	}
	must.Succeed(t, early.stop())

	// Each proxy runs one call alone, and then both follow the same request.
	for account, proxies := range map[string][]*proxy{
		"released": {released},
		"current":  {current},
		"both":     {released, current},
	} {
		request := proxies[0].callPending(t, account, "")
		for _, p := range proxies {
			got := p.callPending(t, account, "")
			if got != request {
				t.Fatalf("the same call has the requests %s and %s", request, got)
			}
		}
		currentServer.answerSeen(t, "bob", releasedServer.review(t, "bob", request).Seen, true)
		for _, p := range proxies {
			p.finish(t, account)
		}
		released.checkReplay(t, account, request)
		current.checkReplay(t, account, request)
	}
}
