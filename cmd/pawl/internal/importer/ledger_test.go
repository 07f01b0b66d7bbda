package importer_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/timings"
)

// This file has the provider of the random histories. Its ledger is the truth that the store is compared with.

// An origin is the store that permitted a call.
type origin string

const (
	shared origin = "shared" // before the copy
	lost   origin = "lost"
	kept   origin = "kept"
)

type callState int

const (
	inFlight callState = iota
	noEffect           // it was lost or deduplicated
	pending
	paid
	declined
)

type ledgerCall struct {
	from        origin
	afterImport bool
	state       callState
	id, result  string
}

func isPaid(c *ledgerCall) bool      { return c.state == paid }
func hasEnded(c *ledgerCall) bool    { return c.state >= paid }
func isAccepted(c *ledgerCall) bool  { return c.state >= pending }
func canStillPay(c *ledgerCall) bool { return c.state == inFlight || c.state == pending }

func (c *ledgerCall) outcome() pawl.Outcome {
	switch c.state {
	case paid:
		return pawl.Succeeded(c.result)
	case declined:
		return pawl.Failed("declined")
	}
	return pawl.Pending(c.id)
}

// A transfer is one action in a history.
type transfer struct {
	number   int
	id       driver.OperationID
	provider string // one of providers
	path     string // key, grant, or request
	random   *rand.Rand
	calls    []*ledgerCall
	trace    []string

	listed, before, after driver.Status // in the file, and in the store around the import
	problem               rules.Problem
	wasErased             bool
}

func (x *transfer) name() string { return fmt.Sprint("t", x.number) }

func (x *transfer) kind() string { return kindOf(x.provider, x.path == "request") }

func (x *transfer) intent() pawl.Intent {
	return must.Value(pawl.NewIntent(x.kind(), fmt.Appendf(nil, `{"N":%d}`, x.number)))
}

func (x *transfer) under() pawl.SingleUse {
	if x.path == "key" {
		return pawl.Key(x.name())
	}
	return pawl.Grant{ID: x.name()}
}

// The phases of a history.
const (
	beforeCopy = iota
	afterCopy
	afterExport
	afterImport
)

type ledger struct {
	transfers []*transfer

	mu    sync.Mutex // also guards each transfer's random, calls, and trace
	phase int
}

func (l *ledger) enter(phase int, name string) {
	for _, x := range l.transfers {
		l.note(x, name)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.phase = phase
}

func (l *ledger) note(x *transfer, words ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x.trace = append(x.trace, time.Now().Format("04:05.0 ")+fmt.Sprintln(words...))
}

func (l *ledger) transferOf(id string) *transfer {
	return l.transfers[slices.IndexFunc(l.transfers, func(x *transfer) bool { return x.id.String() == id })]
}

func (l *ledger) calls(x *transfer, matches func(*ledgerCall) bool) (found []ledgerCall) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range x.calls {
		if matches(c) {
			found = append(found, *c)
		}
	}
	return found
}

func (l *ledger) hasCall(x *transfer, matches func(*ledgerCall) bool) bool {
	return len(l.calls(x, matches)) > 0
}

// startCall returns nil if the call isn't sent. Many aren't, so that both stores have open actions.
func (l *ledger) startCall(x *transfer, from origin) (_ *ledgerCall, duration time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	unsentPercent := []int{beforeCopy: 70, afterCopy: 40, afterExport: 40, afterImport: 0}[l.phase]
	if x.random.IntN(100) < unsentPercent || l.phase >= afterExport && from == lost {
		return nil, 0
	}
	c := &ledgerCall{from: from, afterImport: l.phase == afterImport, id: fmt.Sprint("pay_", len(x.calls))}
	if l.phase == beforeCopy {
		c.from = shared
	}
	if x.number%2 == 0 { // the other transfers' results can't show a second payment
		c.result = c.id
	}
	x.calls = append(x.calls, c)
	return c, pick[time.Duration](x.random, 0, 0, 0, 2, 8, 45)*time.Second + 100*time.Microsecond
}

// finishCall gives a call its effect, and returns the response, which can be lost.
func (l *ledger) finishCall(x *transfer, c *ledgerCall) pawl.Outcome {
	l.mu.Lock()
	defer l.mu.Unlock()
	if first := slices.IndexFunc(x.calls, isAccepted); first >= 0 && x.provider == "dedupe" {
		c.state = noEffect
		c = x.calls[first]
	} else {
		c.state = pick(x.random, paid, paid, paid, declined, declined, pending, pending, noEffect)
	}
	if c.state == noEffect || x.random.IntN(3) == 0 {
		return pawl.Outcome{}
	}
	return c.outcome()
}

func (l *ledger) settlePending(x *transfer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range x.calls {
		if c.state == pending {
			c.state = pick(x.random, paid, declined)
		}
	}
}

// A ledgerHandler is one store's handler for one kind.
type ledgerHandler struct {
	*ledger
	from       origin
	kind       string
	pauseAfter int
}

func (h ledgerHandler) Kind() string { return h.kind }

func (h ledgerHandler) Timings() timings.Kind {
	k := timings.Kind{PauseAfter: h.pauseAfter}
	if strings.HasSuffix(h.kind, "dedupe") {
		k.Provider = deduplication()
	}
	return k
}

// Perform takes effect at the end of a call, which can be after its lease.
func (h ledgerHandler) Perform(_ context.Context, call pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
	x := h.transferOf(call.OperationID)
	c, duration := h.startCall(x, h.from)
	if c == nil {
		h.note(x, h.from, "unsent")
		return pawl.NotSent("down"), nil
	}
	h.note(x, h.from, "starts", c.id)
	time.Sleep(duration)
	outcome := h.finishCall(x, c)
	h.note(x, h.from, "gets for", c.id, outcome)
	return outcome, nil
}

type ledgerHandlerWithLookup struct{ ledgerHandler }

func (h ledgerHandlerWithLookup) Find(_ context.Context, c pawl.Call[pawl.Intent]) (pawl.Intent, pawl.Outcome, error) {
	for _, state := range []callState{paid, pending} {
		found := h.calls(h.transferOf(c.OperationID), func(c *ledgerCall) bool { return c.state == state })
		if len(found) > 0 {
			return c.Intent, found[0].outcome(), nil
		}
	}
	return nil, pawl.Absent(), nil
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }
