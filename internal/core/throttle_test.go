package core

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

func TestCallsResumeGraduallyAfterAThrottle(t *testing.T) { // [G6]
	var p throttle
	start := time.Unix(1<<30, 0)
	p.observe(rules.Outcome{ThrottlesKind: true, RetryAfter: 2 * maxThrottle}, start)
	p.observe(rules.Outcome{ThrottlesKind: true, RetryAfter: time.Second}, start) // doesn't shorten it
	for _, c := range []struct{ second, waiting, want int }{
		{-1, 99, 0},
		{0, 99, 1},
		{1, 99, 2},
		{2, 3, 3},
		{30, 99, 4}, // no second has reached the limit since it doubled
		{31, 99, 8},
		{61, 99, 99},
	} {
		now, got := start.Add(maxThrottle+time.Duration(c.second)*time.Second), 0
		for got < c.waiting && p.reserve(now, false) == 0 {
			got++
		}
		if got != c.want {
			t.Errorf("%+v: %d operations proceeded", c, got)
		}
	}
}

func TestLookupAfterTheCallWindowWaitsForTheWholeThrottle(t *testing.T) {
	op := driver.Operation{Status: driver.Unknown, Permits: 1, CallBy: time.Unix(1, 0), OwnedSince: time.Unix(2, 0)}
	outcome := rules.Outcome{Type: rules.OutcomeNotSent, RetryAfter: maxThrottle}
	if got := recoveryDelayAfter(op, outcome, rules.Inputs{Timings: &timings.Timings{}}); got < maxThrottle {
		t.Errorf("recovery waits for %v", got)
	}
}

func TestUnspecifiedThrottleDoublesUntilACallEnds(t *testing.T) { // [G6]
	var p throttle
	now := time.Unix(1<<30, 0)
	for _, want := range []time.Duration{1, 2, 4, 8, 16, 32, 64, 64, 1, 2} {
		if want == 1 {
			p.observe(rules.Outcome{Type: rules.OutcomeSucceeded}, now)
		}
		for range 3 { // concurrent calls
			p.observe(rules.Outcome{ThrottlesKind: true, BacksOff: true, RetryAfter: time.Second}, now)
		}
		if got := p.reserve(now, false); got != want*time.Second {
			t.Errorf("the wait is %v, want %v", got, want*time.Second)
		}
		now = p.until
	}
}
