package main

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/pawl-go/pawl"
)

// A fate is what happens to a form, or to its first call.
type fate string

const (
	paid          fate = "paid"
	declined      fate = "declined"
	responseLost  fate = "paid, but the response is lost"
	lookupsFail   fate = "paid, but the response is lost, and lookups fail"
	requestLost   fate = "the request is lost"
	neverSent     fate = "no connection"
	pendingPaid   fate = "pending, and then paid"
	pendingFailed fate = "pending, and then declined"
	paidLate      fate = "absent, and then paid"
	rolledBack    fate = "the request's transaction rolls back"
	crashesLoop   fate = "submitting it crashes the process"
)

var fates = []fate{
	paid, paid, paid, declined, responseLost, lookupsFail, requestLost, neverSent, pendingPaid, pendingFailed,
	paidLate, rolledBack, crashesLoop,
}

// A record is what the provider knows about one form.
type record struct {
	fate      fate
	calls     int
	payments  int
	unsettled bool
}

func (r record) isPending() bool { return r.unsettled && r.fate != paidLate }

// A provider never deduplicates. It is also its own correct handler. Each form has an order with the same ID.
type provider struct {
	mu      sync.Mutex
	records map[string]*record
}

// deployMark is what each deploy appends to the order in the details.
const deployMark = "+"

func (p *provider) add(id string, f fate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.records[id] = &record{fate: f}
}

func (p *provider) recordOf(order string) record {
	p.mu.Lock()
	defer p.mu.Unlock()
	return *p.records[strings.TrimRight(order, deployMark)]
}

func (p *provider) Perform(_ context.Context, c pawl.Call[Refund]) (pawl.Outcome, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.records[strings.TrimRight(c.Intent.Order, deployMark)]
	if r.fate == neverSent {
		return pawl.NotSent("no connection"), nil
	}
	r.calls++
	switch {
	case r.fate == paid || r.fate == rolledBack || r.calls > 1:
		r.payments++
		return pawl.Succeeded("re_1"), nil
	case r.fate == declined:
		return pawl.Failed("declined"), nil
	case r.fate == pendingPaid || r.fate == pendingFailed:
		r.unsettled = true
		return pawl.Pending("re_1"), nil
	case r.fate == paidLate:
		r.unsettled = true
	case r.fate == responseLost || r.fate == lookupsFail:
		r.payments++
	}
	return pawl.Outcome{}, errors.New("no response")
}

func (p *provider) Find(_ context.Context, c pawl.Call[Refund]) (Refund, pawl.Outcome, error) {
	switch r := p.recordOf(c.Intent.Order); {
	case r.fate == lookupsFail:
		return c.Intent, pawl.Outcome{}, errors.New("no response")
	case r.payments > 0:
		return c.Intent, pawl.Succeeded("re_1"), nil
	case r.isPending():
		return c.Intent, pawl.Pending("re_1"), nil
	case r.calls > 0 && (r.fate == declined || r.fate == pendingFailed):
		return c.Intent, pawl.Failed("declined"), nil
	}
	return c.Intent, pawl.Absent(), nil
}

// settle finishes the pending and late refunds.
func (p *provider) settle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.records {
		if r.unsettled && r.fate != pendingFailed {
			r.payments++
		}
		r.unsettled = false
	}
}
