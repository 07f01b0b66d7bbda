package pawltest

import (
	"fmt"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
)

// Subject is a handler along with the fake or sandbox that it calls. Handler, Intent, and Count are required.
type Subject struct {
	// Handler creates the handler, which must reach the provider through the network. Run calls it again after each restart.
	Handler func(*Network) pawl.Handler
	// Intent is an action that the provider performs, also several times under different keys.
	Intent pawl.Intent
	// Count returns how many actions the provider has accepted so far. It needn't start at zero, but only this test may change it.
	// Ask the provider directly, not through the network.
	Count func() (int, error)

	// Refused is an action that the provider refuses. If it is nil, Run skips the scenarios that need it.
	Refused pawl.Intent
	// Advance moves the provider's clock forward, so that it forgets old keys. If it is nil, Run can't check KeepsKeysFor.
	Advance func(time.Duration)
	// Caller is who the operations are for. The default principal is "pawltest".
	Caller pawl.Caller
}

// Run tests a handler with lost responses, server errors, statuses that mean "not now", timeouts, crashes, a refusal, and
// expired keys. Each scenario is a subtest, which calls setup for a new subject. The scenarios run one after the other, and don't
// wait for real timeouts.
//
// A scenario fails if the provider performed the action twice, or if the handler reported something that the provider's count contradicts.
// The message quotes the line of the guide that helps. An operation that needs a person is safe, so it is only logged.
//
// Run makes the provider perform about 35 actions, and more if Perform sends several requests. Never use a production account.
func Run(t *testing.T, setup func(t *testing.T) Subject) {
	t.Helper()
	run(t, setup, (*testing.T).Error)
}

func run(t *testing.T, setup func(*testing.T) Subject, fail func(*testing.T, ...any)) {
	t.Helper()
	play := func(t *testing.T, scenario func(*trial)) (passed bool) {
		t.Helper()
		x := newTrial(t, setup(t))
		scenario(x)
		message := x.verdict()
		if message != "" {
			fail(t, message)
		}
		return message == ""
	}
	// This scenario isn't a subtest, because the others need its figures also if -run selects only one of them.
	var requests int
	var overHTTP bool
	if !play(t, func(x *trial) { requests, overHTTP = x.withoutFaults() }) {
		return
	}
	for _, s := range append(brokenCalls(requests, overHTTP), otherScenarios()...) {
		t.Run(s.name, func(t *testing.T) {
			t.Helper()
			play(t, s.play)
		})
	}
}

type scenario struct {
	name string
	play func(*trial)
}

// brokenCalls breaks each request of Perform in each way, because any of them can be the one that pays.
func brokenCalls(requests int, overHTTP bool) (all []scenario) {
	for _, c := range []struct {
		name  string
		fault fault
		used  bool // net/http repeats a request by itself only on a connection that it used before
	}{
		{"request lost", fault{dropped: true, lost: true}, false},
		{"response lost", fault{lost: true}, false},
		{"response lost on a used connection", fault{lost: true}, true},
		{"response lost and provider down", fault{lost: true, down: true}, true},
		{"response lost, then status 408", fault{lost: true, again: 408}, true},
		{"response lost, then status 409", fault{lost: true, again: 409}, true}, // the first request with the key still runs
		{"response lost, then status 425", fault{lost: true, again: 425}, true},
		{"response lost, then status 429", fault{lost: true, again: 429}, true},
		{"response cut off", fault{cut: true}, false},
		{"status 500", fault{status: 500}, false},
		{"status 502", fault{status: 502}, false},
		{"status 503", fault{status: 503}, false},
		{"status 504", fault{status: 504}, false},
		{"provider unavailable", fault{dropped: true, status: 503}, false},
		{"slow response", fault{slow: true}, false},
		{"slow request", fault{slow: true, late: true}, false},
	} {
		for at := 1; at <= requests && (overHTTP || !c.fault.needsHTTP()); at++ {
			name := c.name
			if at > 1 {
				name += fmt.Sprintf(" at request %d", at)
			}
			all = append(all, scenario{name, func(x *trial) { x.brokenCall(c.fault, at, c.used) }})
		}
	}
	return all
}

func otherScenarios() []scenario {
	return []scenario{
		{"process dies before the call", func(x *trial) { x.crash(beforeCall); x.recover(process{}) }},
		{"process dies after the call", func(x *trial) { x.crash(afterCall); x.recover(process{}) }},
		{"lookup lost", func(x *trial) { x.brokenLookup(fault{lost: true}) }},
		{"lookup unavailable", func(x *trial) { x.brokenLookup(fault{dropped: true, status: 503}) }},
		{"lookup unauthorized", func(x *trial) { x.brokenLookup(fault{dropped: true, status: 401}) }},
		{"lookup rate limited", func(x *trial) { x.brokenLookup(fault{dropped: true, status: 429}) }},
		{"lookup slow", func(x *trial) { x.brokenLookup(fault{slow: true}) }},
		{"lookup of another action", (*trial).lookupOfAnother},
		{"refusal", (*trial).refusal},
		{"two equal actions", func(x *trial) { x.brokenCall(fault{}, 0, true) }},
		{"call repeated", func(x *trial) { x.crash(afterCall); x.recover(process{noFind: true}) }},
		{"key about to expire", func(x *trial) { x.oldKey(false) }},
		{"key expired", func(x *trial) { x.oldKey(true) }},
	}
}
