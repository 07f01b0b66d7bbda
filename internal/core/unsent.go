package core

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file ends the operations of HTTP requests that had no effect, if their clients never return.

// AwaitClients makes recovery look after such operations from now on. It costs a query every few seconds, so a gate starts
// only when it gets a middleware, or finds a stalled operation of another gate's middleware.
func (g *Gate) AwaitClients() {
	if g.awaitsClients.Swap(true) || g.passive {
		return
	}
	g.begin(func() {
		for wait.Sleep(g.background, rules.ClientInterval(g.identity.Timings)) {
			err := g.recoverUnsent(g.background)
			if g.background.Err() == nil {
				g.tellRound(err)
			}
		}
	})
}

// unsentBatch is how many operations one query reads. Those that wait for an operator stay due, and take some of the places.
const unsentBatch = 1000

// recoverUnsent applies rules.WithoutClient to all operations that are due.
func (g *Gate) recoverUnsent(ctx context.Context) error {
	if !g.awaitsClients.Load() {
		return nil
	}
	due := driver.Stalled{Kinds: []string{rules.KindHTTPRequest}, Limit: unsentBatch}
	decide := func(o driver.Operation, now time.Time) (driver.Change, error) {
		return rules.WithoutClient(o, g.identity.Timings, now), nil
	}
	for {
		writing, cancel := context.WithTimeout(ctx, g.writeBound())
		changed, err := g.store.TakeOver(writing, due, decide)
		cancel()
		if err != nil || len(changed) < unsentBatch/2 {
			return err
		}
	}
}

// takeOver makes a repeated request the owner of an operation whose call never left.
func (x *execution) takeOver(ctx context.Context, id driver.OperationID) (driver.Operation, error) {
	if !x.inline {
		return x.g.takeOver(ctx, id, x.handler, rules.NeverCalled)
	}
	return x.g.change(ctx, id, func(o driver.Operation, now time.Time) (driver.Change, error) {
		return rules.TakeOverForClient(o, x.handler.timings.RecoveryLease, now)
	})
}
