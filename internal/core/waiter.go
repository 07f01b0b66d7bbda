package core

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file tells the callers that wait for an answer or an outcome when to read again. One goroutine polls the store for
// all of them. A poll returns nothing to a caller: only the caller's own read counts, or a confirmed write [A13].

// The pace of polls. The first ones come sooner, because most operations end quickly.
const (
	firstPoll   = 25 * time.Millisecond
	usualPoll   = 250 * time.Millisecond
	slowestPoll = time.Second // while the store is slow or fails, and for each waiter if it isn't a driver.Watcher

	idsAtOnce = 1000
)

// waiters are the callers of one process that wait.
type waiters struct {
	mu   sync.Mutex
	byID map[driver.OperationID]map[*Waiter]struct{}
	stop context.CancelFunc // ends the polls; nil while no caller waits
}

// Waiter paces the reads of one caller under one ID. Call Close after the last one.
type Waiter struct {
	gate   *Gate
	id     driver.OperationID
	woken  chan struct{}
	pauses wait.Backoff // only if the store isn't a driver.Watcher
	timer  *time.Timer  // see RefreshBefore
	due    atomic.Bool  // the timer has fired, and the caller wasn't woken for that yet

	written atomic.Pointer[driver.Known]

	// These belong to waiters.mu.
	asleep bool
	seen   driver.Progress
}

// NewWaiter returns a waiter for the request or operation with this ID.
func (g *Gate) NewWaiter(id driver.OperationID) *Waiter {
	w := &Waiter{
		gate:   g,
		id:     id,
		woken:  make(chan struct{}, 1),
		pauses: wait.Backoff{First: firstPoll, Longest: slowestPoll},
	}
	all := &g.waiters
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byID == nil {
		all.byID = map[driver.OperationID]map[*Waiter]struct{}{}
	}
	if all.byID[id] == nil {
		all.byID[id] = map[*Waiter]struct{}{}
	}
	all.byID[id][w] = struct{}{}
	if all.stop == nil && g.watcher != nil {
		ctx, stop := context.WithCancel(g.background)
		all.stop = stop
		g.begin(func() { g.polling(ctx) }) // after Close, Sleep returns immediately
	}
	return w
}

// Close ends the wait. The polls end with the last one.
func (w *Waiter) Close() {
	if w.timer != nil {
		w.timer.Stop()
	}
	all := &w.gate.waiters
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.byID[w.id], w)
	if len(all.byID[w.id]) == 0 {
		delete(all.byID, w.id)
	}
	if len(all.byID) > 0 {
		return
	}
	all.byID = nil // a map never shrinks
	if all.stop != nil {
		all.stop()
		all.stop = nil
	}
}

// RefreshBefore wakes the caller once shortly before a wait of this length ends, even without progress. It is for callers
// that return more than the progress, such as the answers so far.
func (w *Waiter) RefreshBefore(patience time.Duration) {
	w.timer = time.AfterFunc(patience-slowestPoll-2*usualPoll, func() { w.due.Store(true) })
}

// Sleep returns true when the caller should read again, which is mostly when the progress is no longer as seen. It returns
// false if ctx ends, stop is closed, or the gate closes. stop can be nil.
func (w *Waiter) Sleep(ctx context.Context, stop <-chan struct{}, seen driver.Progress) bool {
	all := &w.gate.waiters
	all.mu.Lock()
	w.asleep = true
	w.seen = seen
	all.mu.Unlock()

	var alone <-chan time.Time
	if w.gate.watcher == nil {
		alone = time.After(w.pauses.Next())
	}
	select {
	case <-w.woken:
	case <-alone:
	case <-ctx.Done():
	case <-stop:
		return false
	case <-w.gate.Closed():
		return false
	}
	return ctx.Err() == nil
}

// wake makes the present or next Sleep return. The caller holds waiters.mu.
func (w *Waiter) wake() {
	w.asleep = false
	select {
	case w.woken <- struct{}{}:
	default:
	}
}

// Announce wakes the waiters under an ID, so that they needn't wait for the next poll. written is the result of a write
// that the store has confirmed [A13], or nil.
func (e *engine) Announce(id driver.OperationID, written *driver.Known) {
	all := &e.waiters
	all.mu.Lock()
	defer all.mu.Unlock()
	for w := range all.byID[id] {
		w.written.Store(written)
		w.wake()
	}
}

// Written returns what was announced since its last call, or nil. That can save the caller its read. Don't change it.
func (w *Waiter) Written() *driver.Known { return w.written.Swap(nil) }

// polling wakes the waiters whose progress has changed, until ctx ends.
func (e *engine) polling(ctx context.Context) {
	pauses := wait.Backoff{First: firstPoll, Longest: usualPoll}
	var refreshed wait.Stopwatch
	for pause := pauses.Next(); wait.Sleep(ctx, pause); {
		if refreshed.Elapsed() >= slowestPoll { // seldom, so that a store can send these reads as a group
			refreshed = wait.Start()
			e.waiters.wakeIf(func(w *Waiter) bool { return w.due.Swap(false) })
		}
		took := wait.Start()
		err := e.poll(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil: // each caller decides what an outage means, and its own read can still work
			e.waiters.wakeIf(func(*Waiter) bool { return true })
			pause = slowestPoll
		default: // polls leave a slow store alone for most of the time
			pause = max(pauses.Next(), min(4*took.Elapsed(), slowestPoll))
		}
	}
}

// poll reads the progress of all waiters that sleep.
func (e *engine) poll(ctx context.Context) error {
	for ids := range slices.Chunk(e.waiters.sleeping(), idsAtOnce) {
		reading, cancel := context.WithTimeout(ctx, e.identity.Timings.StoreCallTimeout)
		found, err := e.watcher.Progress(reading, ids)
		cancel()
		if err != nil {
			return err
		}
		e.waiters.compare(ids, found)
	}
	return nil
}

// sleeping returns the IDs under which a waiter sleeps.
func (all *waiters) sleeping() []driver.OperationID {
	all.mu.Lock()
	defer all.mu.Unlock()
	ids := make([]driver.OperationID, 0, len(all.byID))
	for id, same := range all.byID {
		for w := range same {
			if w.asleep {
				ids = append(ids, id)
				break
			}
		}
	}
	return ids
}

// compare wakes the waiters under some IDs that have seen something else than a poll found.
func (all *waiters) compare(ids []driver.OperationID, found map[driver.OperationID]driver.Progress) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, id := range ids {
		for w := range all.byID[id] {
			if w.asleep && w.seen != found[id] {
				w.wake()
			}
		}
	}
}

// wakeIf wakes those of the sleeping waiters that are wanted.
func (all *waiters) wakeIf(wanted func(*Waiter) bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, same := range all.byID {
		for w := range same {
			if w.asleep && wanted(w) {
				w.wake()
			}
		}
	}
}
