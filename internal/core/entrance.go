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
	mostWaiting     = 1792 // so that a burst of 2,048 requests gets through
	mostUnconfirmed = 4096 // admissions whose rows this process still looks for
)

// entrance lets new operations in only as fast as the store finishes those that are in [G2]. It counts the writes that
// are under way. Those of owners never wait here, so admitted work goes before new work.
//
// A write that hangs, for example on a dead connection, says nothing about the store's load. So while the entrance is
// busy, it counts only the writes of the present period and of the one before.
type entrance struct {
	timeout time.Duration // StoreCallTimeout, which is the length of a period; a request waits for half of it

	mu          sync.Mutex
	period      ticket
	begun       wait.Stopwatch // since the period began
	writes      [2]int         // of the present period, and of the one before
	waiting     list.List      // of *newcomer, in the order of arrival
	room        int            // how many may wait; about as many as get their turn in a quarter of the timeout
	unconfirmed int            // admissions whose rows this process looks for
	unread      int            // those of them for which the store hasn't answered a read yet
	logged      wait.Stopwatch // since the last refusal in the log
}

// ticket names the period in which a write began.
type ticket uint64

func newEntrance(timeout time.Duration) *entrance {
	return &entrance{timeout: timeout, room: mostWaiting}
}

// isFull reports whether enter would refuse a request now. That spares an overloaded process the work of preparing it.
func (e *entrance) isFull() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.full()
}

func (e *entrance) full() bool {
	if e.busy() && e.begun.Elapsed() >= e.timeout {
		e.period++
		e.begun, e.writes = wait.Start(), [2]int{0, e.writes[0]}
		e.callNext()
	}
	overflows := e.busy() && e.waiting.Len() >= e.room
	if overflows && e.room > 2*mostWrites { // In a lasting overload, a longer queue only costs memory and time.
		e.room--
	}
	return overflows || e.unconfirmed >= mostUnconfirmed
}

func (e *entrance) busy() bool { return e.writes[0]+e.writes[1]+e.unread >= mostWrites }

// enter waits for the turn of an admission. Unless it returns an error, call leave after the write.
func (e *entrance) enter(ctx context.Context) (ticket, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.full() {
		return 0, rules.Overloaded()
	}
	if !e.busy() { // then none waits
		e.room = min(e.room+1, mostWaiting)
		return e.count(), nil
	}
	ahead, me := e.waiting.Len(), &newcomer{called: make(chan struct{})}
	place, waited := e.waiting.PushBack(me), wait.Start()

	e.mu.Unlock()
	wait.SleepUnless(ctx, me.called, e.timeout/2)
	e.mu.Lock()

	if waited.Elapsed() > e.timeout/4 { // those that would wait as long are better refused immediately
		e.room = min(e.room, ahead/2)
	}
	select {
	case <-me.called:
		return me.ticket, nil
	default:
	}
	e.waiting.Remove(place)
	return 0, rules.Overloaded()
}

// newcomer is a request that waits for its turn.
type newcomer struct {
	called chan struct{} // is closed when it has its ticket
	ticket ticket
}

// push counts a write that doesn't wait. Call leave after it.
func (e *entrance) push() ticket {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.count()
}

func (e *entrance) count() ticket {
	e.writes[0]++
	return e.period
}

// leave ends a write.
func (e *entrance) leave(t ticket) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if age := e.period - t; age < ticket(len(e.writes)) {
		e.writes[age]--
	}
	e.callNext()
}

// callNext gives the free places to the requests that have waited longest.
func (e *entrance) callNext() {
	for !e.busy() && e.waiting.Len() > 0 {
		next := e.waiting.Remove(e.waiting.Front()).(*newcomer)
		next.ticket = e.count()
		close(next.called)
	}
}

// countUnconfirmed changes the number of admissions whose rows this process looks for.
func (e *entrance) countUnconfirmed(change int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unconfirmed += change
}

// awaitRead counts an unconfirmed admission like a write that is under way, until answered is called. A store that can't
// even say whether it has written gets no new work in its place. Only the first call of answered counts.
func (e *entrance) awaitRead() (answered func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unread++
	return sync.OnceFunc(func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.unread--
		e.callNext()
	})
}

// hasManyUnconfirmed reports whether those admissions come near their limit.
func (e *entrance) hasManyUnconfirmed() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.unconfirmed > mostUnconfirmed/2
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
