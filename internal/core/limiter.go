package core

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

const (
	maxWrites      = 256  // writes in flight; the size of a store's batch, so more would only queue in the store
	maxQueued      = 1792 // queued requests; together with maxWrites, it absorbs a burst of 2,048
	maxUnconfirmed = 4096 // failed inserts that may have committed, and whose rows are being polled for
)

// A limiter is the gate's concurrency limiter. It lets new operations start only as fast as the store completes writes,
// and sheds the excess load before anything is written [G2].
//
// A write holds a ticket while it is in flight. With maxWrites in flight, the limiter is busy, and new requests wait
// in a FIFO queue (acquire). Writes for existing operations, and background inserts of approved actions, count but
// never wait (acquireNow). ExecuteTx and recovery's bulk takeovers take no ticket. When the queue is at its limit, or
// too many inserts are unconfirmed, the limiter is full, and rejects new requests immediately.
//
// The queue's limit adapts to about the number of requests that can be served in a quarter of the timeout. It shrinks
// when requests wait too long or are rejected, and grows with each request that doesn't have to wait.
//
// A write that hangs, for example on a dead connection, is no evidence of load, and must not block new work. A busy
// limiter therefore divides time into periods, and counts only the writes that began in the last two.
type limiter struct {
	timeout time.Duration // StoreCallTimeout: the shortest period, and twice the longest wait in the queue
	wasFull atomic.Bool   // the value of isFull when mu was last unlocked

	mu           sync.Mutex // release it with l.unlock, which updates wasFull
	period       ticket     // number of the current period
	periodStart  wait.Stopwatch
	writes       [2]int    // writes in flight from the current period and the previous period
	queue        list.List // of *queuedRequest, oldest first
	queueLimit   int       // at most maxQueued
	unconfirmed  int       // inserts whose rows reclaimAdmission is polling for
	awaitingRead int       // unconfirmed inserts for which no read has succeeded yet

	logMu    sync.Mutex
	sinceLog wait.Stopwatch // time since a rejection was last logged
}

// A ticket identifies the period in which a write began, so that release decrements the right counter.
type ticket uint64

func newLimiter(timeout time.Duration) *limiter {
	return &limiter{timeout: timeout, queueLimit: maxQueued}
}

func (l *limiter) unlock() {
	l.wasFull.Store(l.isFull())
	l.mu.Unlock()
}

func (l *limiter) isFull() bool {
	return l.isBusy() && l.queue.Len() >= l.queueLimit || l.unconfirmed >= maxUnconfirmed
}

// rejectIfFull returns an overload error if the limiter is full, so that an overloaded process can skip validating a
// request. If the lock is contended, it relies on wasFull. Waiting for the lock would make the writes of existing
// operations queue behind a flood of rejections.
func (l *limiter) rejectIfFull() error {
	if !l.wasFull.Load() {
		return nil
	}
	if !l.mu.TryLock() {
		return rules.Overloaded()
	}
	defer l.unlock()
	return l.rejectIfFullLocked()
}

func (l *limiter) rejectIfFullLocked() error {
	l.expireHungWrites()
	if !l.isFull() {
		return nil
	}
	l.shrinkQueueLimit()
	return rules.Overloaded()
}

// expireHungWrites starts a new period if the limiter is busy and the current period is over. Writes from the period
// before that one stop counting.
func (l *limiter) expireHungWrites() {
	if !l.isBusy() || l.periodStart.Elapsed() < l.timeout {
		return
	}
	l.period++
	l.periodStart = wait.Start()
	l.writes = [2]int{0, l.writes[0]}
	l.wakeQueued()
}

// shrinkQueueLimit lowers the limit of a full queue by one. Under sustained overload, a long queue only adds latency
// and memory use.
func (l *limiter) shrinkQueueLimit() {
	if l.queueLimit > 2*maxWrites && l.queue.Len() >= l.queueLimit {
		l.queueLimit--
	}
}

func (l *limiter) isBusy() bool { return l.writes[0]+l.writes[1]+l.awaitingRead >= maxWrites }

// acquire waits until a new operation may be inserted. It returns an overload error if the limiter is full, or if the
// wait times out or is canceled. Otherwise, the caller must release the ticket after the write.
func (l *limiter) acquire(ctx context.Context) (ticket, error) {
	l.mu.Lock()
	defer l.unlock()
	if err := l.rejectIfFullLocked(); err != nil {
		return 0, err
	}
	if !l.isBusy() { // implies that the queue is empty
		l.queueLimit = min(l.queueLimit+1, maxQueued)
		return l.issueTicket(), nil
	}
	ahead, request := l.queue.Len(), &queuedRequest{ready: make(chan struct{})}
	entry, waited := l.queue.PushBack(request), wait.Start()

	l.unlock()
	wait.SleepUnless(ctx, request.ready, l.timeout/2)
	l.mu.Lock()

	if waited.Elapsed() > l.timeout/4 { // reject future requests immediately if they would wait this long
		l.queueLimit = min(l.queueLimit, ahead/2)
	}
	select {
	case <-request.ready:
		return request.ticket, nil
	default:
	}
	l.queue.Remove(entry)
	return 0, rules.Overloaded()
}

type queuedRequest struct {
	ready  chan struct{} // closed when ticket is set
	ticket ticket
}

// acquireNow returns a ticket without waiting, even above the limit. The caller must release it after the write.
func (l *limiter) acquireNow() ticket {
	l.mu.Lock()
	defer l.unlock()
	return l.issueTicket()
}

func (l *limiter) issueTicket() ticket {
	l.writes[0]++
	return l.period
}

// release stops counting a write, unless it has already expired, and passes the capacity to queued requests.
func (l *limiter) release(t ticket) {
	l.mu.Lock()
	defer l.unlock()
	if age := l.period - t; age < ticket(len(l.writes)) {
		l.writes[age]--
	}
	l.wakeQueued()
}

// wakeQueued issues tickets to the oldest queued requests while there is capacity. The caller must hold l.mu.
func (l *limiter) wakeQueued() {
	for !l.isBusy() && l.queue.Len() > 0 {
		next := l.queue.Remove(l.queue.Front()).(*queuedRequest)
		next.ticket = l.issueTicket()
		close(next.ready)
	}
}

func (l *limiter) addUnconfirmed(change int) {
	l.mu.Lock()
	defer l.unlock()
	l.unconfirmed += change
}

// reserveUntilRead counts an unconfirmed insert as a write in flight until release is called, which is idempotent.
// Otherwise, a store that fails both writes and reads would keep receiving new inserts.
func (l *limiter) reserveUntilRead() (release func()) {
	l.mu.Lock()
	defer l.unlock()
	l.awaitingRead++
	return sync.OnceFunc(func() {
		l.mu.Lock()
		defer l.unlock()
		l.awaitingRead--
		l.wakeQueued()
	})
}

func (l *limiter) hasManyUnconfirmed() bool {
	l.mu.Lock()
	defer l.unlock()
	return l.unconfirmed > maxUnconfirmed/2
}

// canLog returns true at most once per second. Logging every overload rejection would cost more than running the
// rejected operation.
func (l *limiter) canLog() bool {
	if !l.logMu.TryLock() {
		return false
	}
	defer l.logMu.Unlock()
	if l.sinceLog.Elapsed() < time.Second {
		return false
	}
	l.sinceLog = wait.Start()
	return true
}
