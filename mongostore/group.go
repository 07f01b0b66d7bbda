package mongostore

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	largestGroup = 256

	// MongoDB runs a command on one core. So if more than a crowd waits for each group that is under way, another group starts.
	crowd       = 20
	mostSenders = 4
)

// queue sends questions in groups. A question that finds no group under way is sent immediately. Those that arrive meanwhile
// become the next group. Unlike in pgstore, a group isn't a transaction, so it needs no order and no second attempt.
type queue[Q, A any] struct {
	store  *Store
	send   func(context.Context, []Q) ([]A, error)
	shared bool // later callers use the answer too, so no caller may cancel the question

	mu      sync.Mutex
	senders int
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
	if q.senders == 0 && !q.shared { // A lone caller needs no other goroutine. If it leaves, the driver closes the connection.
		q.senders++
		q.mu.Unlock()
		if q.answer(ctx, []*member[Q, A]{m}) {
			if group := q.next(); len(group) > 0 {
				q.store.running.Go(func() { q.serve(group) })
			}
		}
		return m.answer, m.err
	}
	if q.waiting = append(q.waiting, m); len(q.waiting) > q.senders*crowd && q.senders < mostSenders {
		q.senders++
		q.store.running.Go(func() { q.serve(q.next()) })
	}
	q.mu.Unlock()
	select {
	case <-m.done:
		return m.answer, m.err
	case <-ctx.Done():
	}
	if q.withdraw(m) {
		return none, errors.Join(errNoTurn, ctx.Err())
	}
	return none, ctx.Err()
}

// withdraw takes a question out of the queue. It returns false if the question is in a group already.
func (q *queue[Q, A]) withdraw(m *member[Q, A]) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := slices.Index(q.waiting, m)
	if at < 0 {
		return false
	}
	q.waiting = slices.Delete(q.waiting, at, at+1)
	return true
}

// serve sends groups until no question waits.
func (q *queue[Q, A]) serve(group []*member[Q, A]) {
	for ; len(group) > 0 && q.answer(context.Background(), group); group = q.next() {
		runtime.Gosched() // the members' next questions can be in the next group
	}
}

func (q *queue[Q, A]) next() []*member[Q, A] {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) > 0 && time.Since(q.waiting[0].since) > q.store.identity.Timings.StoreCallTimeout {
		q.waiting[0].err = errNoTurn
		close(q.waiting[0].done)
		q.waiting = q.waiting[1:]
	}
	n := len(q.waiting)
	group := q.waiting[:min(n, largestGroup, max(2*crowd, n/q.senders))]
	if q.waiting = slices.Clone(q.waiting[len(group):]); n == 0 {
		q.senders--
	}
	return group
}

// answer sends a group. It returns false if that took so long that another goroutine has become the sender.
func (q *queue[Q, A]) answer(ctx context.Context, group []*member[Q, A]) (sender bool) {
	q.store.running.Add(1)
	relief := time.AfterFunc(q.store.identity.Timings.StoreCallTimeout/4, func() { // the next group can be for another shard
		defer q.store.running.Done()
		q.serve(q.next())
	})
	ctx, cancel := context.WithTimeout(ctx, q.store.identity.Timings.AdmissionBound)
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
	if sender = relief.Stop(); sender {
		q.store.running.Done()
	}
	return sender
}

func (q *queue[Q, A]) idle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.senders == 0
}
