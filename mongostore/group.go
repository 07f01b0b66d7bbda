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
	slow    bool // the last group that ended or was relieved took long
	waiting []*member[Q, A]
}

type member[Q, A any] struct {
	question Q
	since    time.Time
	owner    bool // see wait.WithPriority
	answer   A
	err      error
	done     chan struct{}
}

func (m *member[Q, A]) isOwner() bool { return m.owner }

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
	m := &member[Q, A]{question: question, since: time.Now(), owner: wait.HasPriority(ctx), done: make(chan struct{})}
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
	q.waiting = slices.DeleteFunc(q.waiting, q.refuseIfLate)
	n := len(q.waiting)
	if n == 0 {
		q.senders--
		return nil
	}
	size := min(n, largestGroup, max(2*crowd, n/q.senders))
	if size < n || q.slow {
		q.waiting = rules.OwnersFirst(q.waiting, (*member[Q, A]).isOwner)
	}
	if q.slow && q.waiting[0].owner { // an admission in their group would shorten its time limit
		size = min(size, owners(q.waiting))
	}
	group := q.waiting[:size]
	q.waiting = slices.Clone(q.waiting[size:])
	return group
}

// refuseIfLate answers a question that has waited too long, and reports whether it did.
func (q *queue[Q, A]) refuseIfLate(m *member[Q, A]) bool {
	t := &q.store.identity.Timings
	limit := t.StoreCallTimeout
	if m.owner {
		limit = rules.WriteBound(t)
	}
	if time.Since(m.since) <= limit {
		return false
	}
	m.err = errNoTurn
	close(m.done)
	return true
}

// owners counts the questions of owners.
func owners[Q, A any](members []*member[Q, A]) (n int) {
	for _, m := range members {
		if m.owner {
			n++
		}
	}
	return n
}

// timeLimit returns how long a group may take, including the wait for a majority. MongoDB must end an admission after
// AdmissionBound [P2]. An owner's write compares the row, so it is harmless however late it is.
func (q *queue[Q, A]) timeLimit(group []*member[Q, A]) time.Duration {
	t := &q.store.identity.Timings
	if owners(group) == len(group) {
		return t.AdmissionBound + t.ReplicationWaitBound
	}
	return t.AdmissionBound
}

func (q *queue[Q, A]) setSlow(slow bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.slow = slow
}

// answer sends a group. It returns false if that took so long that another goroutine has become the sender.
func (q *queue[Q, A]) answer(ctx context.Context, group []*member[Q, A]) (sender bool) {
	q.store.running.Add(1)
	relief := time.AfterFunc(q.store.identity.Timings.StoreCallTimeout/4, func() { // the next group can be for another shard
		defer q.store.running.Done()
		q.setSlow(true)
		q.serve(q.next())
	})
	ctx, cancel := context.WithTimeout(ctx, q.timeLimit(group))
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
	sender = relief.Stop()
	q.setSlow(!sender)
	if sender {
		q.store.running.Done()
	}
	return sender
}

func (q *queue[Q, A]) idle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.senders == 0
}
