package mongostore

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"
)

const largestGroup = 256

// queue sends questions in groups. A question that finds no group under way is sent immediately. Those that arrive meanwhile
// become the next group. Unlike in pgstore, a group isn't a transaction, so it needs no order and no second attempt.
type queue[Q, A any] struct {
	store *Store
	send  func(context.Context, []Q) ([]A, error)

	mu      sync.Mutex
	busy    bool
	waiting []*member[Q, A]
}

type member[Q, A any] struct {
	question Q
	since    time.Time
	answer   A
	err      error
	done     chan struct{}
}

// ask waits for an answer as long as the caller does. Only a call that entered the store may ask.
func (q *queue[Q, A]) ask(ctx context.Context, question Q) (none A, _ error) {
	if ctx.Err() != nil {
		return none, ctx.Err()
	}
	if inTransaction(ctx) {
		answers, err := q.send(ctx, []Q{question})
		if err != nil {
			return none, err
		}
		return answers[0], nil
	}
	m := &member[Q, A]{question: question, since: time.Now(), done: make(chan struct{})}
	q.mu.Lock()
	if q.waiting = append(q.waiting, m); !q.busy {
		q.busy = true
		q.store.running.Go(q.serve)
	}
	q.mu.Unlock()
	select {
	case <-m.done:
		return m.answer, m.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// serve sends groups until no question waits, or until another goroutine took over because a group was slow.
func (q *queue[Q, A]) serve() {
	for group := q.next(); len(group) > 0; group = q.next() {
		q.store.running.Add(1)
		relief := time.AfterFunc(q.store.identity.Timings.StoreCallTimeout/4, func() { // the next group can be for another shard
			defer q.store.running.Done()
			q.serve()
		})
		q.answer(group)
		if !relief.Stop() {
			return
		}
		q.store.running.Done()
		runtime.Gosched() // the members' next questions can be in the next group
	}
}

func (q *queue[Q, A]) next() []*member[Q, A] {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) > 0 && time.Since(q.waiting[0].since) > q.store.identity.Timings.StoreCallTimeout {
		q.waiting[0].err = failure("the request waited too long for MongoDB, and nothing was written; repeat it")
		close(q.waiting[0].done)
		q.waiting = q.waiting[1:]
	}
	group := q.waiting[:min(len(q.waiting), largestGroup)]
	q.waiting, q.busy = slices.Clone(q.waiting[len(group):]), len(group) > 0
	return group
}

func (q *queue[Q, A]) answer(group []*member[Q, A]) {
	ctx, cancel := context.WithTimeout(context.Background(), q.store.identity.Timings.AdmissionBound)
	defer cancel()
	questions := make([]Q, len(group))
	for i, m := range group {
		questions[i] = m.question
	}
	answers, err := q.send(ctx, questions)
	for i, m := range group {
		if m.err = err; err == nil {
			m.answer = answers[i]
		}
		close(m.done)
	}
}

func (q *queue[Q, A]) idle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return !q.busy
}
