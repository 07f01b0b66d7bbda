package worker

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// Lookup is how an owner asks the provider for the outcome of an earlier call.
type Lookup struct {
	Intent     driver.Intent // that was approved
	Timeout    time.Duration
	FirstLease time.Duration // how long the first owner's call can well be on its way

	// Find asks the provider, and ends within the limit.
	Find func(ctx context.Context, limit time.Duration) (theirs driver.Intent, out rules.Outcome, err error)
	// Observe records that the provider has the call with another intent.
	Observe func(ctx context.Context, theirs driver.Intent, out rules.Outcome) error
}

// lookUp asks the provider for the call of an operation, and goes on by the answer.
func (o *Owner) lookUp(ctx context.Context, a Action, s rules.Situation) (Result, error) {
	l, watch := a.Lookup, wait.Start()
	theirs, answer, err := l.Find(ctx, min(l.Timeout, o.left()))
	o.tell(core.EventLookup, watch.Elapsed(), err)
	s.Young = leastAge(o.Task.Task.Attempt) < l.FirstLease
	step := rules.AfterLookup(s, answer, err != nil)
	if step.Move != rules.MoveObserve {
		return o.take(ctx, a, s, step)
	}
	if !rules.Agrees(l.Intent, theirs, answer.Type) {
		_ = l.Observe(ctx, theirs, answer) // without the right evidence, this is refused, so the reason must say it
		reason := rules.Outcome{Reason: "the provider has the call with another intent"}
		return o.record(ctx, rules.Step{Move: rules.MoveHandOver, Outcome: reason})
	}
	r, err := o.Report(ctx, api.OutcomeOf(answer))
	if err != nil {
		return r, err
	}
	status, _ := rules.ParseStatus(string(r.Operation.Status))
	if step = rules.AfterObservation(status, answer); step.Move == rules.MoveLeave {
		return r, nil
	}
	return o.record(ctx, step)
}

// leastAge returns the least time since an operation was admitted. The pauses between two attempts double, from half a
// second on.
func leastAge(attempt int) time.Duration {
	return time.Second / 2 * (1<<min(attempt-1, 20) - 1)
}
