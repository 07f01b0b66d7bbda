package core

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// The limits of an entrance.
const (
	mostWrites      = 256  // as many as a store sends in one group; more would only wait inside the store
	mostWaiting     = 2048 // so that a short burst gets through
	mostUnconfirmed = 4096 // admissions whose rows this process still looks for
)

// entrance lets new operations in only as fast as the store finishes those that are in [G2]. It counts the writes that
// are under way. Those of owners never wait here, so admitted work goes before new work.
type entrance struct {
	patience time.Duration // how long a request waits for its turn

	mu          sync.Mutex
	writes      int
	waiting     list.List // the requests in their order, each as a channel that its turn closes
	room        int       // how many may wait; about as many as get their turn in half of the patience
	unconfirmed int
	logged      wait.Stopwatch // since the last refusal in the log
}

func newEntrance(patience time.Duration) *entrance {
	return &entrance{patience: patience, room: mostWaiting}
}

// isFull reports whether enter would refuse a request now. That spares an overloaded process the work of preparing it.
func (e *entrance) isFull() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.full()
}

func (e *entrance) full() bool {
	return e.unconfirmed >= mostUnconfirmed || e.writes >= mostWrites && e.waiting.Len() >= e.room
}

// enter waits for the turn of an admission. If it returns nil, call leave after the write.
func (e *entrance) enter(ctx context.Context) error {
	e.mu.Lock()
	if e.full() {
		e.mu.Unlock()
		return rules.Overloaded()
	}
	if e.writes < mostWrites { // then none waits
		e.writes++
		e.room = min(e.room+1, mostWaiting)
		e.mu.Unlock()
		return nil
	}
	ahead, turn := e.waiting.Len(), make(chan struct{})
	place := e.waiting.PushBack(turn)
	e.mu.Unlock()

	waited := wait.Start()
	wait.SleepUnless(ctx, turn, e.patience)

	e.mu.Lock()
	defer e.mu.Unlock()
	if waited.Elapsed() > e.patience/2 { // those that would wait as long are better refused immediately
		e.room = min(e.room, ahead/2)
	}
	select {
	case <-turn:
		return nil
	default:
	}
	e.waiting.Remove(place)
	return rules.Overloaded()
}

// push counts a write that doesn't wait. Call leave after it.
func (e *entrance) push() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.writes++
}

// leave ends a write, and gives its place to the request that has waited longest.
func (e *entrance) leave() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.writes > mostWrites || e.waiting.Len() == 0 {
		e.writes--
		return
	}
	close(e.waiting.Remove(e.waiting.Front()).(chan struct{}))
}

// countUnconfirmed changes the number of admissions whose rows this process looks for.
func (e *entrance) countUnconfirmed(change int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unconfirmed += change
}

// mayLog reports true at most once a second. A line for each refusal would cost more than the operation that it refuses.
func (e *entrance) mayLog() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.logged.Elapsed() < time.Second {
		return false
	}
	e.logged = wait.Start()
	return true
}
