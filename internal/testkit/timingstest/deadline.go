package timingstest

import (
	"context"
	"time"
)

// DeadlineRaces is how often to repeat a test with [SleepUntilDeadline], so that both orders are all but certain.
const DeadlineRaces = 30

// SleepUntilDeadline waits like a socket that has ctx's deadline: on a timer of its own. Call it on a simulated clock,
// where the two timers fire in a random order, so that ctx.Err can still be nil afterward.
func SleepUntilDeadline(ctx context.Context) {
	deadline, _ := ctx.Deadline()
	time.Sleep(time.Until(deadline))
}
