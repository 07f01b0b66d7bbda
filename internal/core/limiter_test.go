package core

import (
	"testing"
	"time"
)

// While the lock is held, a request is rejected if the limiter is full, and never because it was full earlier.
func TestLimiterRejectsWithoutWaitingForLock(t *testing.T) { // [G2]
	e := newLimiter(time.Hour)
	refused := func() bool {
		e.mu.Lock()
		defer e.unlock()
		return e.rejectIfFull() != nil
	}
	e.addUnconfirmed(maxUnconfirmed)
	if !refused() {
		t.Error("a full limiter lets a request pass")
	}
	e.addUnconfirmed(-1)
	if refused() {
		t.Error("a limiter with capacity rejects a request")
	}
}
