package core

import (
	"context"
	"sync"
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

// unsentBatch is how many new operations one query reads.
const unsentBatch = 1000

// recoverUnsent applies rules.WithoutClient to all operations that are due.
func (g *Gate) recoverUnsent(ctx context.Context) error {
	if !g.awaitsClients.Load() {
		return nil
	}
	due := driver.Stalled{Kinds: []string{rules.KindHTTPRequest}, Limit: unsentBatch}
	for {
		var mu sync.Mutex // the store can go on after the call has returned
		read := map[driver.OperationID]bool{}
		writing, cancel := context.WithTimeout(ctx, g.writeBound())
		changed, err := g.store.TakeOver(writing, due, func(o driver.Operation, now time.Time) (driver.Change, error) {
			mu.Lock()
			defer mu.Unlock()
			read[o.ID] = true
			return rules.WithoutClient(o, g.identity.Timings, now), nil
		})
		cancel()
		if err != nil || len(read) < due.Limit {
			return err
		}
		// Those that wait for an operator stay due, at the front of the queue. The next query must reach past them.
		due.Limit = len(read) - len(changed) + unsentBatch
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
