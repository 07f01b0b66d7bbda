package sweep

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
)

// timing is when the server receives a request whose response the proxy replaces.
type timing string

const (
	before    timing = "before"     // never: the fault occurs before the server acts
	after     timing = "after"      // immediately: the fault occurs after the server acts
	untilNext timing = "until-next" // after the client's next request
	untilEnd  timing = "until-end"  // after the flow ends
)

// response is what the client receives. With the status 0, the proxy closes the connection.
type response struct {
	status int
	header http.Header
	body   string
}

type fault struct {
	name   string
	timing timing
	response
}

const htmlPage = "<!doctype html><title>Sign in</title>"

// faultSequences returns each fault alone, and each fault after a lost response.
func faultSequences() (sequences [][]fault) {
	with := func(status int, contentType, body string) response {
		return response{status, http.Header{"Content-Type": {contentType}}, body}
	}
	const foreignJSON = `{"id": "0b9f6c1e-52d4-4f6a-9c37-7d1e8a40b2c5", "status": "succeeded", "message": "OK",
		"result": "ok"}`
	faults := []fault{{name: "delayed", timing: untilNext}, {name: "delayed", timing: untilEnd}}
	for _, f := range []fault{
		{name: "lost"},
		{name: "301", response: response{status: 301, header: http.Header{"Location": {"/login"}}}},
		{name: "400", response: with(400, "text/plain", "Bad Request")},
		{name: "401", response: with(401, "application/json", `{"message": "Unauthorized"}`)},
		{name: "404", response: with(404, "application/problem+json", `{"type": "about:blank", "status": 404}`)},
		{name: "413", response: with(413, "text/html", htmlPage)},
		{name: "502", response: with(502, "text/html", htmlPage)},
		{name: "html", response: with(200, "text/html", htmlPage)},
		{name: "json", response: with(200, "application/json", foreignJSON)},
	} {
		faults = append(faults, fault{f.name, before, f.response}, fault{f.name, after, f.response})
	}
	for _, f := range faults {
		sequences = append(sequences, []fault{f}, []fault{{name: "lost", timing: after}, f})
	}
	return sequences
}

// plan injects its first fault at one request, and its second fault at the request that follows.
type plan struct {
	request string // such as "POST-tasks-report-1": the first request of this route
	faults  []fault
}

func (p plan) String() string {
	name := p.request
	for _, f := range p.faults {
		name += fmt.Sprintf(",%s-%s", f.name, f.timing)
	}
	return name
}

// callLog is what the proxy observed during one public call of a client.
type callLog struct {
	wroteOrPolled bool // the call sent a write, or polled an open request
	rejectStatus  int  // the 3xx or 4xx status that the proxy injected before that; otherwise 0
	atWrite       bool // that status replaced the response to the call's first write
	ranAlready    bool // the action had run when the call started, or when the proxy injected a fault
}

// proxy sits between the client of one run and the server.
type proxy struct {
	run *run

	mu       sync.Mutex
	armed    bool // false while the run sets up
	plan     plan
	injected int
	counts   map[string]int // by route
	requests []string
	trace    []string
	delayed  map[timing][]func()
	call     callLog
	id       string // of the latest request for approval, which some clients generate
}

var idInPath = regexp.MustCompile(`/([0-9a-f-]{36}|run-\d+)|(/approvals)/.+`)

func routeOf(r *http.Request) string {
	path := idInPath.ReplaceAllString(strings.TrimPrefix(r.URL.Path, "/v1"), "$2")
	if r.URL.Query().Has("wait") {
		path += "/poll"
	} else if r.Method == http.MethodGet && r.URL.Path == "/v1"+path {
		path += "/list"
	}
	return r.Method + strings.ReplaceAll(path, "/", "-")
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/login" { // the client followed the redirect
		fmt.Fprint(w, htmlPage)
		return
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	r = r.Clone(p.run.ctx) // the server acts even if the client disconnects
	route := routeOf(r)
	f, isPoll := p.record(route, body)
	send := func() response {
		if isPoll && p.run.flow.onPoll != nil {
			p.run.flow.onPoll(p.run)
		}
		return p.forward(r, body)
	}
	overtaken := p.takeDelayed(untilNext)
	var reply response
	switch f.timing {
	case "":
		reply = send()
	case after:
		send()
	case untilNext, untilEnd:
		p.update(func() { p.delayed[f.timing] = append(p.delayed[f.timing], func() { send() }) })
	}
	for _, deliver := range overtaken {
		deliver()
	}
	p.update(func() {
		if f.timing != "" {
			reply = f.response
			p.call.ranAlready = p.run.credits() > 0
		} else if p.run.flow.callsTwice && route == "POST-tasks-report" && p.run.credits() > 0 {
			p.call = callLog{ranAlready: true}
		}
		p.trace = append(p.trace, strings.TrimSpace(fmt.Sprintf("%s %d %s %s", route, reply.status, f.name, f.timing)))
	})
	if reply.status == 0 {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), reply.header)
	w.WriteHeader(reply.status)
	fmt.Fprint(w, reply.body)
}

// record logs a request, and returns the fault for it, which can be the zero value.
func (p *proxy) record(route string, body []byte) (f fault, isPoll bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var ask struct{ ID string }
	if route == "POST-approvals" && json.Unmarshal(body, &ask) == nil {
		p.id = ask.ID
	}
	if !p.armed {
		return fault{}, false
	}
	p.counts[route]++
	name := fmt.Sprintf("%s-%d", route, p.counts[route])
	p.requests = append(p.requests, name)
	// After a failed long poll, a client can fall back to plain reads.
	isPoll = strings.HasSuffix(route, "-poll") || route == "GET-approvals" && p.injected > 0 && p.call.wroteOrPolled
	isWrite := strings.HasPrefix(route, "POST") &&
		!strings.HasSuffix(route, "-status") && !strings.HasSuffix(route, "-results") &&
		!strings.HasSuffix(route, "-search")
	if p.injected < len(p.plan.faults) && (p.injected > 0 || name == p.plan.request) {
		f = p.plan.faults[p.injected]
		p.injected++
	}
	if !p.call.atWrite {
		p.call.rejectStatus = 0 // the client continued after a rejected read
	}
	if f.status >= 300 && f.status < 500 && !p.call.wroteOrPolled && !isPoll {
		p.call.rejectStatus = f.status
		p.call.atWrite = isWrite
	}
	p.call.wroteOrPolled = p.call.wroteOrPolled || isWrite || isPoll
	return f, isPoll
}

func (p *proxy) forward(r *http.Request, body []byte) response {
	out, err := http.NewRequestWithContext(r.Context(), r.Method, p.run.server.url+r.RequestURI, bytes.NewReader(body))
	if err != nil {
		return response{}
	}
	out.Header = r.Header
	in, err := p.run.server.transport.RoundTrip(out)
	if err != nil {
		return response{}
	}
	defer in.Body.Close()
	text, err := io.ReadAll(in.Body)
	if err != nil {
		return response{}
	}
	return response{in.StatusCode, in.Header, string(text)}
}

func (p *proxy) takeDelayed(until timing) []func() {
	p.mu.Lock()
	defer p.mu.Unlock()
	delayed := p.delayed[until]
	delete(p.delayed, until)
	return delayed
}

func (p *proxy) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

// listen serves a handler on a loopback port until the run ends, and returns its URL.
func (r *run) listen(h http.Handler) string {
	s := httptest.NewServer(h)
	r.t.Cleanup(s.Close)
	return s.URL
}
