// Package wait provides a cancelable [Sleep], exponential [Backoff], a [Stopwatch], and a context flag that prioritizes
// a store call ([WithPriority]).
//
// It uses the local clock, which never authorizes anything in Pawl: leases and expiries use the store's clock. The
// local clock only schedules work, or makes a process give up earlier than the store would require.
package wait

import (
	"context"
	"math/rand/v2"
	"time"
)

// Sleep waits for d and returns true. If ctx ends first, it returns false.
func Sleep(ctx context.Context, d time.Duration) bool { return SleepUnless(ctx, nil, d) }

// TimeLeft returns the time until ctx's deadline, and false if it has none.
func TimeLeft(ctx context.Context) (time.Duration, bool) {
	deadline, ok := ctx.Deadline()
	return time.Until(deadline), ok
}

// Err is like ctx.Err, but also returns context.DeadlineExceeded if the deadline has passed and the context's timer
// hasn't fired yet. A connection with the same deadline can fail first, so use Err to interpret a call's result.
func Err(ctx context.Context) error {
	err := ctx.Err()
	if left, hasDeadline := TimeLeft(ctx); err == nil && hasDeadline && left <= 0 {
		return context.DeadlineExceeded
	}
	return err
}

// SleepUnless is like [Sleep], but also returns false if stop is closed or delivers a value first. stop may be nil.
func SleepUnless(ctx context.Context, stop <-chan struct{}, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
	case <-stop:
	}
	return false
}

// A Backoff computes the delays of one retry loop. They start at First and double up to Longest. It isn't safe for
// concurrent use.
type Backoff struct {
	First, Longest time.Duration
	Jitter         bool // scale each delay by a random 0.5 to 1.5, so that competing retries spread out

	last time.Duration
}

// Next advances the backoff and returns the next delay.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(b.First, 2*b.last), b.Longest)
	if b.Jitter && b.last > 0 {
		return b.last/2 + rand.N(b.last)
	}
	return b.last
}

// After returns the delay that follows the given number of attempts, without advancing b. Use it when the attempts are
// counted in the store.
func (b Backoff) After(attempts int) time.Duration {
	b.Reset()
	delay := b.Next()
	for n := 1; n < attempts && delay < b.Longest; n++ {
		delay = b.Next()
	}
	return delay
}

// Sleep calls [SleepUnless] with the next delay.
func (b *Backoff) Sleep(ctx context.Context, stop <-chan struct{}) bool {
	return SleepUnless(ctx, stop, b.Next())
}

// Reset restarts the delays at First.
func (b *Backoff) Reset() { b.last = 0 }
