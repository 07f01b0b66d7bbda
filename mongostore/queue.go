package mongostore

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

const (
	maxBatchSize = 256

	// MongoDB runs each command on one core. So if more than backlogPerSender requests are queued for each batch
	// in flight, another sender starts, up to maxSenders.
	backlogPerSender = 20
	maxSenders       = 4
)

// A queue combines concurrent requests of type Q into batches, and returns each caller its response of type A.
// send must return one response per request, in order.
//
// If no batch is in flight, a request is sent immediately. Requests that arrive in the meantime form the next
// batch. A sender is a goroutine that sends one batch after another, and exits when the queue is empty. If a batch
// is slow, a new goroutine takes over its sender's role, so that one slow shard doesn't block the queue.
//
// An admission is the write that creates an operation. An owner holds the lease of an existing operation, and its
// requests have priority.
//
// Unlike in pgstore, a batch isn't a transaction, so it needs neither a lock order nor a retry.
type queue[Q, A any] struct {
	store  *Store
	send   func(context.Context, []Q) ([]A, error)
	shared bool // other callers reuse the response, so no caller's context may cancel the request

	mu      sync.Mutex
	senders int
	slow    bool // the most recent batch was slow enough to be handed off
	waiting []*batchItem[Q, A]
}

// A batchItem is one caller's request. done is closed when response or err is set.
type batchItem[Q, A any] struct {
	request  Q
	queuedAt time.Time
	priority bool // the caller owns an operation; see wait.WithPriority
	response A
	err      error
	done     chan struct{}
}

func (m *batchItem[Q, A]) hasPriority() bool { return m.priority }

// submit sends a request and waits for its response, or until ctx is done. In a transaction, it bypasses the
// queue. The caller must be registered with beginCall.
//
// errQueueTimeout means that the request was never sent. After any other timeout or cancellation, it may take effect.
func (q *queue[Q, A]) submit(ctx context.Context, request Q) (none A, _ error) {
	if ctx.Err() != nil {
		return none, ctx.Err()
	}
	if inTransaction(ctx) {
		responses, err := q.send(ctx, []Q{request})
		if err != nil {
			return none, err
		}
		return responses[0], nil
	}
	m := &batchItem[Q, A]{
		request: request, queuedAt: time.Now(), priority: wait.HasPriority(ctx), done: make(chan struct{}),
	}
	q.mu.Lock()
	if q.senders == 0 && !q.shared {
		// Send on the caller's goroutine. If its context is canceled, the driver closes the connection.
		q.senders++
		q.mu.Unlock()
		if q.sendBatch(ctx, []*batchItem[Q, A]{m}) {
			if batch := q.nextBatch(); len(batch) > 0 {
				q.store.running.Go(func() { q.sendLoop(batch) })
			}
		}
		return m.response, m.err
	}
	if q.waiting = append(q.waiting, m); len(q.waiting) > q.senders*backlogPerSender && q.senders < maxSenders {
		q.senders++
		q.store.running.Go(func() { q.sendLoop(q.nextBatch()) })
	}
	q.mu.Unlock()
	select {
	case <-m.done:
		return m.response, m.err
	case <-ctx.Done():
	}
	if q.withdraw(m) {
		return none, errors.Join(errQueueTimeout, ctx.Err())
	}
	return none, ctx.Err()
}

// withdraw removes a request from the queue. It returns false if the request is no longer queued.
func (q *queue[Q, A]) withdraw(m *batchItem[Q, A]) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := slices.Index(q.waiting, m)
	if at < 0 {
		return false
	}
	q.waiting = slices.Delete(q.waiting, at, at+1)
	return true
}

// sendLoop sends batches until the queue is empty, or until another goroutine takes over.
func (q *queue[Q, A]) sendLoop(batch []*batchItem[Q, A]) {
	for ; len(batch) > 0 && q.sendBatch(context.Background(), batch); batch = q.nextBatch() {
		runtime.Gosched() // let the callers that just got their responses enqueue for the next batch
	}
}

// nextBatch removes the next batch from the queue. If the queue is empty, it returns nil and unregisters the sender.
func (q *queue[Q, A]) nextBatch() []*batchItem[Q, A] {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = slices.DeleteFunc(q.waiting, q.rejectIfExpired)
	n := len(q.waiting)
	if n == 0 {
		q.senders--
		return nil
	}
	size := min(n, maxBatchSize, max(2*backlogPerSender, n/q.senders))
	if size < n || q.slow {
		q.waiting = rules.OwnersFirst(q.waiting, (*batchItem[Q, A]).hasPriority)
	}
	if q.slow && q.waiting[0].priority { // send owners separately: an admission would shorten the batch's timeout
		size = min(size, countPriority(q.waiting))
	}
	batch := q.waiting[:size]
	q.waiting = slices.Clone(q.waiting[size:])
	return batch
}

// rejectIfExpired fails a request that has been queued for too long, and reports whether it did.
func (q *queue[Q, A]) rejectIfExpired(m *batchItem[Q, A]) bool {
	t := &q.store.identity.Timings
	limit := t.StoreCallTimeout
	if m.priority {
		limit = rules.WriteBound(t)
	}
	if time.Since(m.queuedAt) <= limit {
		return false
	}
	m.err = errQueueTimeout
	close(m.done)
	return true
}

// countPriority returns the number of items that have priority.
func countPriority[Q, A any](items []*batchItem[Q, A]) (n int) {
	for _, m := range items {
		if m.priority {
			n++
		}
	}
	return n
}

// batchTimeout returns how long a batch can take, including the wait for a majority. MongoDB must abort an
// admission after AdmissionBound [P2]. A batch of only owners' writes gets longer, because those writes are
// conditional on the row's state, and so are harmless however late they are. The driver sends the
// timeout to MongoDB as maxTimeMS.
func (q *queue[Q, A]) batchTimeout(batch []*batchItem[Q, A]) time.Duration {
	t := &q.store.identity.Timings
	if countPriority(batch) == len(batch) {
		return t.AdmissionBound + t.ReplicationWaitBound
	}
	return t.AdmissionBound
}

func (q *queue[Q, A]) setSlow(slow bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.slow = slow
}

// sendBatch sends a batch and delivers its responses. If that takes more than a quarter of StoreCallTimeout,
// another goroutine takes over as the sender, because the next batch may go to a healthy shard. sendBatch then
// returns false.
func (q *queue[Q, A]) sendBatch(ctx context.Context, batch []*batchItem[Q, A]) (stillSender bool) {
	q.store.running.Add(1)
	handoff := time.AfterFunc(q.store.identity.Timings.StoreCallTimeout/4, func() {
		defer q.store.running.Done()
		q.setSlow(true)
		q.sendLoop(q.nextBatch())
	})
	ctx, cancel := context.WithTimeout(ctx, q.batchTimeout(batch))
	defer cancel()
	requests := make([]Q, len(batch))
	for i, m := range batch {
		requests[i] = m.request
	}
	responses, err := q.send(ctx, requests)
	for i, m := range batch {
		if m.err = err; err == nil {
			m.response = responses[i]
		}
		close(m.done)
	}
	stillSender = handoff.Stop()
	q.setSlow(!stillSender)
	if stillSender {
		q.store.running.Done()
	}
	return stillSender
}

func (q *queue[Q, A]) isIdle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.senders == 0
}
