package core

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file finds out whether an admission was written although its confirmation was lost. Its row has a permission, so
// all others must assume that a call has left. Only this process knows that none has [G3].

// fence returns the first fence for a random number, or zero if the store would write its own.
func (g *Gate) fence(random uint64) uint64 {
	if !g.identity.TakesFence {
		return 0
	}
	return rules.RandomFence(random)
}

// firstOwner returns this request as an owner, if its own admission wrote the row of an unsettled operation. Another
// owner can have taken over since.
func (x *execution) firstOwner(op driver.Operation) *owner {
	by, own := rules.FirstOwner(op, x.fence)
	if !own || op.Status.Settled() {
		return nil
	}
	o := x.own(op)
	o.by, o.situation.Called, o.situation.Holds = by, false, true
	return o
}

// reclaim looks for the row of an admission that ended with an error. It returns nil if there is none, or if it is a
// rival's.
func (x *execution) reclaim(lost error) *owner {
	g := x.g
	if x.fence == 0 || !rules.MayHaveWritten(lost) {
		return nil
	}
	g.entrance.countUnconfirmed(1)
	defer g.entrance.countUnconfirmed(-1)
	answered := g.entrance.awaitRead()
	defer answered()
	release := g.hold(x.target.ID)
	defer release()
	retry, looking := retry{gate: g, pauses: newPauses()}, wait.Start()
	for {
		// A missing row proves nothing while the write can still be on its way. But such searches must not keep new work
		// from a store that responds again.
		last := looking.Elapsed() > g.identity.Timings.ExecutionLease || g.background.Err() != nil ||
			g.entrance.hasManyUnconfirmed() && looking.Elapsed() > g.identity.Timings.StoreCallTimeout
		k, err := g.findUntilClose(x.target.ID)
		if err == nil {
			answered()
		}
		switch {
		case err == nil && k.Operation != nil:
			return x.firstOwner(*k.Operation)
		case last && !rules.IsTemporary(err), rules.IsVerdict(err):
			return nil
		case driver.ReasonOf(err) == rules.ReasonClosed || !retry.pause():
			return nil
		}
	}
}

// findUntilClose waits for a read as long as for an owner's write, because a replicated store confirms it with one. It
// doesn't make Close wait that long.
func (g *Gate) findUntilClose(id driver.OperationID) (driver.Known, error) {
	ctx, limit := g.background, g.writeBound()
	if ctx.Err() != nil {
		ctx, limit = context.WithoutCancel(ctx), lastChance
	}
	return g.findWithin(wait.WithPriority(ctx), id, limit)
}
