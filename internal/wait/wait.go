// Package wait pauses, backs off, and measures time on the clock of this process. That clock decides nothing: it only
// sets a pace, or makes an owner stricter than the store.
package wait

import (
	"context"
	"math/rand/v2"
	"time"
)

// Sleep reports false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool { return SleepUnless(ctx, nil, d) }

// SleepUnless is Sleep, and also reports false if stop is closed or delivers a value first. stop can be nil.
func SleepUnless(ctx context.Context, stop <-chan struct{}, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
	case <-stop:
	}
	return false
}

// Backoff has the pauses between the attempts of one loop. They double from First to Longest.
type Backoff struct {
	First, Longest time.Duration
	Jitter         bool // each pause is between a half and one and a half times as long, so that rivals don't keep meeting

	last time.Duration
}

// Next returns the next pause.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(b.First, 2*b.last), b.Longest)
	if b.Jitter && b.last > 0 {
		return b.last/2 + rand.N(b.last)
	}
	return b.last
}

// After returns the pause after a number of attempts, for a loop whose attempts a store counts.
func (b Backoff) After(attempts int) time.Duration {
	b.Reset()
	pause := b.Next()
	for n := 1; n < attempts && pause < b.Longest; n++ {
		pause = b.Next()
	}
	return pause
}

// Sleep sleeps for the next pause, as [SleepUnless] does.
func (b *Backoff) Sleep(ctx context.Context, stop <-chan struct{}) bool {
	return SleepUnless(ctx, stop, b.Next())
}

// Reset makes the next pause the first one again.
func (b *Backoff) Reset() { b.last = 0 }
