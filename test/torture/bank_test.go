//go:build linux

package torture

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// bankBehavior is what the bank does with the first call for a credit.
type bankBehavior string

const (
	performs      bankBehavior = "performs it"
	declines      bankBehavior = "declines it"
	losesCall     bankBehavior = "loses the call"
	losesResponse bankBehavior = "loses the response"
	isLate        bankBehavior = "performs it after a lookup found nothing"
	limitsRate    bankBehavior = "rejects it with a rate limit"
)

// bankRecords are the bank's records of one order.
type bankRecords struct {
	key      string // the idempotency key of the first call
	calls    int
	credits  []string
	declined bool
	limited  bool // The rate limit has rejected a call, which calls doesn't count.
	delayed  bool // The first call is still in flight.
}

// BankRequest is a call to the bank.
type BankRequest struct{ Account, Key string }

// Receipt is the bank's response. The zero value says that a lookup didn't find the call.
type Receipt struct {
	Credit   string
	Declined bool
	Limited  bool
}

// Bank is the provider, as one instance reaches it. It runs in the test's process, which no fault touches.
type Bank struct{ caller *instance }

var errLost = errors.New("the bank didn't respond")

func (b Bank) Create(s BankRequest, r *Receipt) error {
	select {
	case b.caller.calling <- struct{}{}: // A fault waits for this moment.
		time.Sleep(20 * time.Millisecond)
	default:
	}
	o := b.caller.run.order(s.Account)
	if o == nil {
		b.caller.run.violation("the bank was called for %s after its verdict", s.Account)
		return errLost
	}
	b.caller.run.checkNotPaused(o)
	if b.caller == b.caller.run.client {
		b.caller.run.count(servedCalls, 1)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.bank == limitsRate && !o.records.limited {
		o.records.limited, r.Limited = true, true
		b.caller.run.count("calls that met a rate limit", 1)
		return nil
	}
	o.records.key = cmp.Or(o.records.key, s.Key)
	o.records.calls++
	first, outcome := o.records.calls == 1, succeeded
	switch {
	case o.bank == declines:
		o.records.declined, outcome = true, failed
	case first && o.bank == losesCall:
		outcome = used
	case first && o.bank == isLate:
		o.records.delayed = true
	default:
		o.credit(s.Key)
	}
	*r = o.records.receipt()
	o.history = append(o.history,
		event{perform, o.age(), o.age(), b.caller.name, Answer{State: outcome, Text: r.Credit}})
	if first && o.bank != performs && o.bank != declines && o.bank != limitsRate {
		return errLost
	}
	return nil
}

func (b Bank) Find(s BankRequest, r *Receipt) error {
	o := b.caller.run.order(s.Account)
	if o == nil {
		return errLost
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	*r = o.records.receipt()
	if o.records.delayed {
		o.records.delayed = false
		o.credit(o.records.key)
	}
	return nil
}

// Note keeps an instance's event with its order.
func (b Bank) Note(n Note, _ *bool) error {
	const maxOrderNotes = 100
	o := b.caller.run.order(n.Order)
	if o == nil {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	n.Instance = b.caller.name
	if n.Owns || len(o.notes) < maxOrderNotes {
		o.notes = append(o.notes, n)
	}
	return nil
}

func (o *order) credit(key string) {
	if n := len(o.records.credits); n == 0 || o.Kind != dedupKind || key != o.records.key {
		o.records.credits = append(o.records.credits, fmt.Sprintf("credit %d to %s", n+1, o.Name))
	}
}

func (b bankRecords) receipt() Receipt {
	if len(b.credits) > 0 {
		return Receipt{Credit: b.credits[0]}
	}
	return Receipt{Declined: b.declined}
}
