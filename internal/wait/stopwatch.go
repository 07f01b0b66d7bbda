package wait

import "time"

// Stopwatch measures the time since [Start], including the time while the machine is suspended [O5]. The zero value
// has run for centuries.
type Stopwatch struct{ monotonic, wall time.Time }

// Start starts a stopwatch.
func Start() Stopwatch {
	now := time.Now()
	return Stopwatch{monotonic: now, wall: now.Round(0)}
}

// Elapsed returns the time since the start.
func (s Stopwatch) Elapsed() time.Duration { return s.until(Start()) }

// until returns the larger of two differences, because the monotonic clock stops while the machine is suspended, and
// the wall clock can step back.
func (s Stopwatch) until(end Stopwatch) time.Duration {
	return max(end.monotonic.Sub(s.monotonic), end.wall.Sub(s.wall))
}
