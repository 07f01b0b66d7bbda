package core

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

// ExecuteHere is ExecuteFunc for a function that belongs to the caller's goroutine, as an HTTP handler does. The function never runs
// after ExecuteHere returned, and its panic reaches the caller. Canceling ctx stops nothing. The timings must be valid.
func (g *Gate) ExecuteHere(ctx context.Context, r Request, t timings.Timings, perform func(context.Context, Call) rules.Outcome) (op driver.Operation, err error) {
	calls, answered := make(chan func()), make(chan struct{})
	h := &handler{timings: t, Handler: Handler{Kind: r.Intent.Kind}}
	h.Perform = func(ctx context.Context, c Call) (rules.Outcome, error) {
		out, ended := rules.Outcome{Reason: "the handler panicked"}, make(chan struct{})
		select {
		case calls <- func() { defer close(ended); out = perform(ctx, c) }:
			<-ended
			return out, nil
		case <-answered:
			return rules.Outcome{Type: rules.OutcomeNotSent, Reason: "the request ended before the store confirmed it"}, nil
		}
	}
	go func() {
		defer close(answered)
		growStack(0)
		x := &execution{g: g, again: true, inline: true, longest: g.writeBound()} // after a shorter wait, no call could follow [G1]
		op, err = x.request(context.WithoutCancel(ctx), r, func(rules.Target) (*handler, error) { return h, nil })
	}()
	func() {
		defer func() { <-answered }() // also after a panic, so that a repeated request finds the outcome
		select {
		case call := <-calls:
			call()
		case <-answered:
		}
	}()
	return op, err
}

// Abandoned reports whether an operation may have been performed, and has no owner left who could report the outcome.
func (g *Gate) Abandoned(ctx context.Context, id driver.OperationID) (bool, error) {
	k, err := g.find(ctx, id)
	o := k.Operation
	return err == nil && o != nil && !o.Status.Settled() && !rules.NeverCalled(*o) && !k.Now.Before(o.LeaseUntil), err
}

// Fingerprint returns a hash of a request's parts. It has a key, so that a reader of the operation can't guess the parts.
func (g *Gate) Fingerprint(parts ...string) [32]byte {
	return rules.KeyedHash(g.identity.Secret, append([]string{"fingerprint"}, parts...)...)
}
