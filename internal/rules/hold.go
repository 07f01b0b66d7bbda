package rules

import (
	"cmp"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// HeldReason is the reason of an action that waits because its kind is paused. It decides nothing but messages.
const HeldReason = "it is held, because several calls of its kind have failed in a row"

// CanHold reports whether op is unsent, was never taken over, and can still start.
func CanHold(op driver.Operation, now time.Time) bool {
	return NeverCalled(op) && op.Takeovers == 0 && now.Before(op.CallBy)
}

// Hold ends op's lease, and postpones its recovery by delay, or to the end of its call window. It changes nothing
// unless [CanHold] is true. Unlike a "not sent" report, it therefore never releases a permit, which a retry of the same
// request could be using [G9]. It needs no takeover, so op's log and its number of attempts don't grow.
func Hold(op driver.Operation, delay time.Duration, now time.Time) driver.Change {
	if !CanHold(op, now) {
		return driver.Change{}
	}
	c := changeBuilder{next: op, now: now, write: true}
	c.next.Reason = cmp.Or(op.Reason, HeldReason)
	c.releaseOwnership(min(delay, op.CallBy.Sub(now)))
	return c.build()
}
