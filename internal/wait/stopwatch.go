package wait

import "time"

// A Stopwatch measures the time since [Start]. Unlike time.Since, it includes time during which the machine was
// suspended, so that a resumed process doesn't use an expired call permit [O5]. The zero value reports centuries, which
// exceeds any timeout.
type Stopwatch struct{ monotonic, wall time.Time }

// Start starts a stopwatch.
func Start() Stopwatch {
	now := time.Now()
	return Stopwatch{monotonic: now, wall: now.Round(0)}
}

// Elapsed returns the time since the start.
func (s Stopwatch) Elapsed() time.Duration { return s.elapsedUntil(Start()) }

// elapsedUntil returns the larger of the two clocks' measurements. Either can be too small: the monotonic clock stops
// while the machine is suspended, and the wall clock can step back.
func (s Stopwatch) elapsedUntil(end Stopwatch) time.Duration {
	return max(end.monotonic.Sub(s.monotonic), end.wall.Sub(s.wall))
}
