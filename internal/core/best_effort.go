package core

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file chooses between an escalation and "maybe done" for an operation whose outcome can't be determined [G11].

// IsBestEffort reports whether the gate's handler or configuration declares that for kind.
func (g *Gate) IsBestEffort(kind string) bool { return g.handlerOf(kind).Timings.BestEffort }

// giveUp returns the change for an owner that can't determine op's outcome. A best-effort kind escalates only during an
// outage, so that an operator learns of that, but not of each lost response.
func (h *handler) giveUp(
	op driver.Operation, owner rules.Owner, out rules.Outcome, now time.Time,
) (driver.Change, error) {
	if h.Timings.BestEffort && !h.breaker.showsOutage() {
		return rules.EndAsMaybeDone(op, owner, out, now)
	}
	return rules.Escalate(op, owner, out, now)
}

// recordGivingUp emits the event of an operation that has just escalated, or ended as maybe done.
func (g *Gate) recordGivingUp(ctx context.Context, op driver.Operation, elapsed time.Duration) {
	if h := g.handlerOf(op.Intent.Kind); h.Timings.BestEffort {
		h.breaker.recordLoss()
	}
	if !rules.IsMaybeDone(op) {
		g.emitIfEscalated(ctx, op)
		return
	}
	g.recordReport(ctx, op, elapsed, nil)
	if !g.quiet {
		g.log.WarnContext(ctx, "pawl: a best-effort action has ended as maybe done, because its response was lost",
			"kind", op.Intent.Kind, "operation", op.ID.String())
	}
}
