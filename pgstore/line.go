package pgstore

import "context"

// line has a place for each connection of the pool. The pool serves its callers in order, so an owner would wait there
// behind all new work, while its lease runs. Here, it gets the next place that becomes free [G2].
type line struct {
	taken    chan struct{} // has room for all places
	toUrgent chan struct{} // hands a place over that stays taken
}

func newLine(places int32) line {
	return line{taken: make(chan struct{}, places), toUrgent: make(chan struct{})}
}

// tryEnter takes a place if one is free.
func (l line) tryEnter() bool {
	select {
	case l.taken <- struct{}{}:
		return true
	default:
		return false
	}
}

// halfFree reports whether half of the places stay free if a queue with so many extra groups sends another one. Its groups may
// not have entered yet.
func (l line) halfFree(extra int) bool { return max(len(l.taken), 1+extra) < cap(l.taken)/2 }

// enter waits for a place. Unless it returns an error, call leave.
func (l line) enter(ctx context.Context, urgent bool) error {
	var handedOver chan struct{}
	if urgent {
		handedOver = l.toUrgent
	}
	select {
	case l.taken <- struct{}{}:
	case <-handedOver:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

func (l line) leave() {
	select {
	case l.toUrgent <- struct{}{}:
	default:
		<-l.taken
	}
}
