package sqlitestore

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// SQLite lets one connection write at a time, so each process has one that writes. Whatever waits for it is done
// in one transaction, and shares one wait for the disk.

const groupSize = 256

// job is what one caller asked for.
type job struct {
	ctx   context.Context // only read before the job begins: then it runs to its end [A3]
	until time.Time       // the job doesn't begin later
	run   func(*txn) error
	done  chan error // has room for the answer, because the caller may have left
}

// writer owns the connection that writes.
type writer struct {
	files connector
	log   *slog.Logger
	hooks hooks

	mu      sync.Mutex // guards the next three
	queue   []*job
	joining []*job         // wait for others, and join their transaction
	busy    bool           // one goroutine writes, and only that one uses conn and paused
	running sync.WaitGroup // of loop

	conn   *conn     // nil after an outage
	held   *conn     // isn't used; without an open file, another one could get its inode, and look the same [A2]
	paused time.Time // when the lock was last free for a while
}

// hooks are for tests. The zero value does nothing.
type hooks struct {
	clock  func() time.Time                // replaces time.Now
	commit func(commit func() error) error // is called instead of each commit
	rest   time.Duration                   // replaces purgeRest
	later  []capability                    // of a later version
}

// now returns the host's time, in microseconds.
func (h hooks) now() time.Time {
	clock := time.Now
	if h.clock != nil {
		clock = h.clock
	}
	return time.UnixMicro(clock().UnixMicro()).UTC()
}

// add lets a goroutine do a job, if possible the one that already writes.
func (w *writer) add(j *job) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue = append(w.queue, j)
	if !w.busy {
		w.busy = true
		w.running.Go(w.loop)
	}
}

// join adds a job that runs after the next others, in their transaction.
func (w *writer) join(j *job) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.joining = append(w.joining, j)
}

// withdraw takes a job out of the queue. It returns false if the job is in a group already.
func (w *writer) withdraw(j *job) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := slices.Index(w.queue, j)
	if at < 0 {
		return false
	}
	w.queue = slices.Delete(w.queue, at, at+1)
	return true
}

// take returns what waits. If that is nothing, another goroutine can write.
func (w *writer) take() []*job {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.busy = len(w.queue) > 0
	if !w.busy {
		return nil
	}
	n := min(groupSize, len(w.queue))
	group := append(w.queue[:n:n], w.joining...)
	w.queue, w.joining = w.queue[n:], nil
	return group
}

// loop writes what waits, until that is nothing.
func (w *writer) loop() {
	for group := w.take(); len(group) > 0; group = w.take() {
		w.do(group)
		runtime.Gosched() // the callers that have their answers can join the next group
		w.pause()
	}
}

// close ends the writer when everything is written. No call may follow.
func (w *writer) close() {
	w.running.Wait()
	w.mu.Lock() // against a Close at the same time
	defer w.mu.Unlock()
	w.disconnect()
	w.conn, w.held = w.held, nil
	w.disconnect()
}

// do runs a group in one transaction, and answers all after the commit. It drops jobs that waited too long or whose
// callers have left.
func (w *writer) do(group []*job) {
	now := time.Now()
	group = slices.DeleteFunc(group, func(j *job) bool {
		err := j.ctx.Err()
		if err == nil && now.After(j.until) {
			err = context.DeadlineExceeded
		}
		if err != nil {
			j.done <- unbegun{err}
		}
		return err != nil
	})
	if len(group) == 0 {
		return
	}
	err := w.transact(group)
	if err != nil && len(group) > 1 && !isOutage(err) {
		// One of them is at fault, and nothing was written. Alone, it harms no other.
		for _, j := range group {
			w.do([]*job{j})
		}
		return
	}
	if err != nil {
		w.log.Error("the SQLite store didn't confirm calls", "calls", len(group), "error", err)
	}
	for _, j := range group {
		j.done <- err
	}
}

// transact runs a group in one transaction. After an error, it gives up the connection: that undoes what
// isn't committed.
func (w *writer) transact(group []*job) (err error) {
	ctx := context.Background() // a caller's would reach statements that write [A3]
	if w.conn == nil {
		if w.conn, err = w.files.connect(ctx); err != nil {
			return unbegun{err}
		}
	}
	if err := w.files.inPlace(w.conn); err != nil {
		return unbegun{err} // a new connection would begin a new log; this one saves its log when the store closes
	}
	defer func() {
		if err != nil {
			w.disconnect()
		}
	}()
	if err := w.files.lock(ctx, w.conn); err != nil {
		return unbegun{err}
	}
	runs := make([]func(*txn) error, len(group))
	for i, j := range group {
		runs[i] = j.run
	}
	if err := w.conn.run(ctx, w.hooks, runs...); err != nil {
		return err
	}
	err = w.hooks.end(func() error {
		_, err := w.conn.exec(ctx, "COMMIT")
		return err
	})
	if err == nil {
		w.conn.remember()
	}
	return err
}

// end commits. After an error, the transaction may have been committed all the same [A6].
func (h hooks) end(commit func() error) error {
	if h.commit != nil {
		real := commit
		commit = func() error { return h.commit(real) }
	}
	if err := commit(); err != nil {
		return fmt.Errorf("%w: %w", errUncertain, err)
	}
	return nil
}

func (w *writer) disconnect() {
	if w.conn == nil {
		return
	}
	if err := w.conn.Close(); err != nil {
		w.log.Warn("the SQLite store couldn't close a connection", "error", err)
	}
	w.conn = nil
}

// pause leaves the lock free for a moment after each long stretch without a gap. Other processes ask for it
// again and again, and would seldom meet the moment between two groups.
func (w *writer) pause() {
	w.mu.Lock()
	waiting := len(w.queue) > 0
	w.mu.Unlock()
	if waiting && time.Since(w.paused) < 50*time.Millisecond {
		return
	}
	if waiting {
		time.Sleep(2 * time.Millisecond)
	}
	w.paused = time.Now()
}

// run queues f and waits for the commit. If f returns an error, nothing of it is written. If ctx ends, the
// caller stops waiting.
func (s *Store) run(ctx context.Context, class driver.Class, f func(*txn) error) error {
	if err := s.enter(ctx, class); err != nil {
		return err
	}
	defer s.calls.Done()
	j := s.newJob(ctx, f)
	s.writer.add(j)
	select {
	case err := <-j.done:
		return answer(err, class)
	case <-ctx.Done():
	}
	if s.writer.withdraw(j) {
		return answer(unbegun{ctx.Err()}, class)
	}
	return answer(ctx.Err(), class)
}

// newJob returns a job that doesn't wait for its turn longer than its caller would. Otherwise, it would run long after an
// outage.
func (s *Store) newJob(ctx context.Context, f func(*txn) error) *job {
	return &job{ctx: ctx, until: time.Now().Add(s.identity.Timings.StoreCallTimeout), run: f, done: make(chan error, 1)}
}
