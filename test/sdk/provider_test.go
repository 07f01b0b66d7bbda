package sdk

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"sync"
)

// No log or error may contain these.
const (
	amount   = "731.25"
	refundID = "re_8812"
)

// A provider is the fake billing system of one scenario. It doesn't deduplicate by key, so each call that it accepts
// is another refund.
type provider struct {
	fixture  *fixture
	isShared bool // several operations are open at once, so the state of one forbids no call

	mu         sync.Mutex
	scripts    map[string][]script                          // by function; for its next calls
	override   func(call message) (_ command, handled bool) // precedes the scripts; can be nil
	calls      []message
	refunds    []message
	forbidden  string // why no client may call now
	violations []string
}

// script is what the provider does with one call. It returns what the program's function does then.
type script func(call message) command

// receive notes a call, and replies in the background.
func (p *provider) receive(call message, reply func(command)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls = append(p.calls, call)
	if call.Function == "perform" && p.forbidden != "" {
		p.violations = append(p.violations, "a call "+p.forbidden)
	}
	next := map[string]script{"perform": p.refund, "find": p.find}[call.Function]
	if scripts := p.scripts[call.Function]; len(scripts) > 0 {
		next = scripts[0]
		p.scripts[call.Function] = scripts[1:]
	}
	override := p.override
	go func() { // a script ends with its fixture
		p.fixture.notifyWaiters()
		if override != nil {
			if c, handled := override(call); handled {
				reply(c)
				return
			}
		}
		reply(next(call))
	}()
}

// stubCalls sets what the next calls of a function get. Later ones get the usual reply.
func (p *provider) stubCalls(function string, scripts ...script) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.scripts[function] = scripts
}

// stubAll lets a function handle any later call. For nil, calls get the usual reply again.
func (p *provider) stubAll(override func(call message) (_ command, handled bool)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.override = override
}

func (p *provider) forbid(why string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.isShared {
		p.forbidden = why
	}
}

func (p *provider) refund(call message) command {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, earlier := range p.refunds {
		if earlier.Details["order"] == call.Details["order"] {
			p.violations = append(p.violations, fmt.Sprintf("two actions for the order %v", call.Details["order"]))
		}
	}
	p.refunds = append(p.refunds, call)
	return command{Do: "return", Value: record(call)}
}

func (p *provider) find(call message) command {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, refund := range p.refunds {
		if refund.Key == call.Key {
			return command{Do: "return", Value: record(refund)}
		}
	}
	return command{Do: "return"}
}

func record(refund message) details {
	r := maps.Clone(refund.Details)
	r["id"] = refundID
	return r
}

// refundThen makes the refund, and lets the function do something else than return it.
func (p *provider) refundThen(reply command) script {
	return func(call message) command {
		p.refund(call)
		return reply
	}
}

// refundSlowly makes the refund, and responds when release is called. awaitCall waits until the refund is made.
func (p *provider) refundSlowly() (awaitCall, release func()) {
	released := make(chan struct{})
	p.stubCalls("perform", func(call message) command {
		reply := p.refund(call)
		p.fixture.notifyWaiters()
		select {
		case <-released:
		case <-p.fixture.ctx.Done():
		}
		return reply
	})
	awaitCall = func() { p.fixture.waitUntil("the provider is called", func() bool { return p.refundCount() > 0 }) }
	return awaitCall, func() { close(released) }
}

func fixedReply(reply command) script { return func(message) command { return reply } }

// timeout is an error whose text must stay out of the log.
func timeout() command { return command{Do: "fail", Reason: "no response for " + amount} }

func (p *provider) refundCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.refunds)
}

func (p *provider) callsOf(function string) (calls []message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, call := range p.calls {
		if call.Function == function {
			calls = append(calls, call)
		}
	}
	return calls
}

func (p *provider) violation() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.violations) == 0 {
		return ""
	}
	return p.violations[0]
}

func (p *provider) violate(what string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.violations = append(p.violations, what)
}

// billingAPI is the scenario's provider, behind an HTTP API.
type billingAPI struct{ *fixture }

func (b billingAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	call := message{Function: "find", Key: path.Base(r.URL.Path)}
	if r.Method == http.MethodPost {
		call = message{Function: "perform", Key: r.Header.Get("Idempotency-Key")}
		_ = json.NewDecoder(r.Body).Decode(&call.Details) // the scenario checks the calls
	}
	replies := make(chan command)
	b.provider.receive(call, func(reply command) { replies <- reply })
	reply := <-replies
	record, hasRecord := reply.Value.(details)
	switch {
	case reply.Do == "not send":
		w.WriteHeader(http.StatusTooManyRequests)
	case reply.Do == "fail":
		w.WriteHeader(http.StatusInternalServerError)
	case !hasRecord:
		w.WriteHeader(http.StatusNotFound)
	default:
		record["status"] = "succeeded"
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(record)
	}
}
