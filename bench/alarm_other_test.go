//go:build !linux

package bench

import (
	"testing"
	"time"
)

// newAlarm returns a function that sleeps until a time.
func newAlarm(testing.TB) func(until time.Time) {
	return func(until time.Time) { time.Sleep(time.Until(until)) }
}
