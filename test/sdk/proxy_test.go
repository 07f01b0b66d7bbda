package sdk

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// An exchange is one request in flight through the proxy.
type exchange struct {
	step    string // the end of the path, such as "tasks" or "report"; "read" or "settings" for a GET
	outcome string // of a report

	proxy   *proxy
	request *http.Request
	body    []byte
}

// response is what the client gets. Nil breaks the connection.
type response struct {
	status int
	header http.Header
	body   []byte
}

// fault decides what happens to a request.
type fault func(x *exchange) *response

// proxy is the network between the clients of one scenario and the server.
type proxy struct {
	*httptest.Server
	fixture *fixture
	writes  atomic.Int64 // the requests that can have ended an operation

	mu          sync.Mutex
	fault       fault
	steps       []string
	connections map[string]bool
}

func newProxy(w *fixture) *proxy {
	p := &proxy{fixture: w, fault: (*exchange).forward, connections: map[string]bool{}}
	p.Server = httptest.NewServer(p)
	return p
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x := &exchange{step: path.Base(r.URL.Path), proxy: p, request: r}
	if r.Method == http.MethodGet && r.URL.Path != "/v1/tasks/ready" {
		x.step = "read"
	}
	if path.Dir(r.URL.Path) == "/v1/kinds" { // a fault that is meant for a poll must not hit this request
		x.step = "settings"
	}
	x.body, _ = io.ReadAll(r.Body)
	var report struct{ Outcome struct{ Status string } }
	_ = json.Unmarshal(x.body, &report)
	x.outcome = report.Outcome.Status

	p.mu.Lock()
	p.steps = append(p.steps, x.step)
	p.connections[r.RemoteAddr] = true
	fault := p.fault
	p.mu.Unlock()
	p.fixture.notifyWaiters()
	if x.outcome == "not_sent" {
		p.fixture.provider.forbid("after the report not_sent")
	}
	response := fault(x)
	if x.step != "recover" && r.Method != http.MethodGet {
		p.writes.Add(1)
	}
	p.fixture.notifyWaiters()
	if response == nil {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), response.header)
	w.WriteHeader(response.status)
	_, _ = w.Write(response.body)
}

// forward lets the server respond. It returns nil if the server is down.
func (x *exchange) forward() *response {
	w := x.proxy.fixture
	r, err := http.NewRequestWithContext(w.ctx,
		x.request.Method, w.server.url()+x.request.RequestURI, bytes.NewReader(x.body))
	if err != nil {
		return nil
	}
	r.Header = x.request.Header.Clone()
	answer, err := w.http.Do(r)
	if err != nil {
		return nil
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		return nil
	}
	response := &response{status: answer.StatusCode, header: answer.Header, body: body}
	if response.permitLifetime() > 0 {
		w.provider.forbid("")
	}
	return response
}

// permitLifetime returns the lifetime of the call permit in a response, or zero.
func (r *response) permitLifetime() time.Duration {
	var body struct {
		Task struct {
			CallWithin int `json:"call_within_ms"`
		}
	}
	if r != nil {
		_ = json.Unmarshal(r.body, &body)
	}
	return time.Duration(body.Task.CallWithin) * time.Millisecond
}

func problem(status int, body string) *response {
	return &response{
		status: status,
		header: http.Header{"Content-Type": {"application/problem+json"}},
		body:   []byte(body),
	}
}

// set applies a fault to all later requests.
func (p *proxy) set(f fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = f
}

func (p *proxy) clearFault() { p.set((*exchange).forward) }

// injectFirst applies a fault to the first n requests of a step. The scenario fails if there are fewer.
func (p *proxy) injectFirst(n int, step string, f fault) {
	before := p.count(step)
	p.fixture.atEnd(func() {
		if p.count(step) < before+n {
			p.fixture.failf("the fault didn't happen: the requests were %q", p.seenSteps())
		}
	})
	var mu sync.Mutex
	left := n
	p.set(func(x *exchange) *response {
		mu.Lock()
		hit := x.step == step && left > 0
		if hit {
			left--
		}
		mu.Unlock()
		if hit {
			return f(x)
		}
		return x.forward()
	})
}

func (p *proxy) seenSteps() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.steps)
}

func (p *proxy) count(step string) int {
	return len(slices.DeleteFunc(p.seenSteps(), func(s string) bool { return s != step }))
}

func loseRequest(*exchange) *response { return nil }

func loseResponse(x *exchange) *response {
	x.forward()
	return nil
}

// cutResponse ends the response in the middle of its body.
func cutResponse(x *exchange) *response {
	r := x.forward()
	if r != nil {
		r.body = r.body[:len(r.body)/2] // Content-Length stays
	}
	return r
}

// delayPermit delays a response until its call permit has expired.
func delayPermit(x *exchange) *response {
	r := x.forward()
	if lasts := r.permitLifetime(); lasts > 0 {
		x.proxy.fixture.provider.forbid("with a permission that had run out")
		x.proxy.fixture.sleep(lasts + 100*time.Millisecond)
	}
	return r
}
