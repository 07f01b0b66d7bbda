package pgstore

import "context"

// A semaphore limits the use of connections, and gives urgent callers priority. pgxpool serves its callers in
// order, so an owner would wait behind all new work while its lease runs out. With a semaphore in front of the
// pool, the owner gets the next slot that is released [G2].
type semaphore struct {
	slots   chan struct{} // holds one element for each slot in use
	handoff chan struct{} // passes a slot directly to an urgent waiter, without freeing it
}

func newSemaphore(size int32) semaphore {
	return semaphore{slots: make(chan struct{}, size), handoff: make(chan struct{})}
}

// tryAcquire takes a slot if one is free, and reports whether it did.
func (s semaphore) tryAcquire() bool {
	select {
	case s.slots <- struct{}{}:
		return true
	default:
		return false
	}
}

// staysHalfFree reports whether half of the slots stay free if a queue that has extra batches in flight, in
// addition to its regular one, sends another. It counts those batches even if they haven't acquired their slots
// yet.
func (s semaphore) staysHalfFree(extra int) bool { return max(len(s.slots), 1+extra) < cap(s.slots)/2 }

// acquire waits for a slot. If it returns nil, the caller must call release.
func (s semaphore) acquire(ctx context.Context, urgent bool) error {
	var handoff chan struct{}
	if urgent {
		handoff = s.handoff
	}
	select {
	case s.slots <- struct{}{}:
	case <-handoff:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// release passes a slot to an urgent waiter, or frees it if there is none.
func (s semaphore) release() {
	select {
	case s.handoff <- struct{}{}:
	default:
		<-s.slots
	}
}
