package sqlitestore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// SQLite lets one connection write at a time, so each process has one that writes. Whatever waits for it is done
// in one transaction, and shares one wait for the disk.

const groupSize = 256

// rank says how long a job may wait, and which jobs go first.
type rank uint8

const (
	usual     rank = iota
	admission      // new work, which is refused if it would wait long
	owner          // continues an operation that was admitted
)

// job is what one caller asked for.
type job struct {
	ctx   context.Context // only read before the job begins: then it runs to its end [A3]
	until time.Time       // the job doesn't begin later
	rank  rank
	alone bool // its group failed, perhaps because of it
	run   func(*txn) error
	done  chan error // has room for the answer, because the caller may have left
}

// writer owns the connection that writes.
type writer struct {
	files connector
	log   *slog.Logger
	hooks hooks

	longestGap time.Duration // see pause; an admission must be able to wait that long

	mu      sync.Mutex // guards the next four
	queue   []*job
	joining []*job         // wait for others, and join their transaction
	busy    bool           // one goroutine writes, and only that one uses conn
	locked  bool           // that goroutine waits for another process
	running sync.WaitGroup // of loop

	conn *conn // nil after an outage
	held *conn // isn't used; without an open file, another one could get its inode, and look the same [A2]

	// turn is full while a group or a caller's transaction has the file's lock, or asks for it. A channel serves those that
	// wait in order, so the two alternate. It also guards the three times.
	turn   chan struct{}
	got    time.Time // when the last turn got the lock; zero if it didn't
	paused time.Time // when the lock was last free for a while
	freed  time.Time // when the last turn ended
}

// hooks are for tests. The zero value does nothing.
type hooks struct {
	clock  func() time.Time                // replaces time.Now
	commit func(commit func() error) error // is called instead of each commit
	rest   time.Duration                   // replaces purgeRest
	later  []capability                    // of a later version

	migrating bool // not for tests: opening the store also adds missing tables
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

// withdraw takes a job out of the queue, and answers it. A job that is in a group already stays there.
func (w *writer) withdraw(j *job, why error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := slices.Index(w.queue, j)
	if at >= 0 {
		w.queue = slices.Delete(w.queue, at, at+1)
		w.refuse(j, why)
	}
}

// refuse answers a job that didn't get its turn. The caller holds mu.
func (w *writer) refuse(j *job, why error) {
	if w.locked {
		why = errors.Join(errLocked, why)
	}
	j.done <- unbegun{why}
}

// dropLate refuses the jobs that waited too long, or whose callers have left. The caller holds mu.
func (w *writer) dropLate() {
	now := time.Now()
	late := func(j *job) bool {
		err := j.ctx.Err()
		if err == nil && now.After(j.until) {
			err = context.DeadlineExceeded
		}
		if err != nil {
			w.refuse(j, err)
		}
		return err != nil
	}
	w.queue = slices.DeleteFunc(w.queue, late)
	w.joining = slices.DeleteFunc(w.joining, late)
}

// goesOn reports whether a job waits. If none does, another goroutine can write.
func (w *writer) goesOn() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.busy = len(w.queue) > 0
	return w.busy
}

// waitsForLock notes that another process has the lock, and reports whether a job still waits for it.
func (w *writer) waitsForLock() bool {
	if !w.mu.TryLock() { // behind a crowd of callers, the writer would miss the moment in which the lock is free
		return true
	}
	defer w.mu.Unlock()
	w.locked = true
	w.dropLate()
	return len(w.queue) > 0
}

// take returns the next group, which can be empty.
func (w *writer) take() []*job {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dropLate()
	w.locked = false
	if len(w.queue) == 0 {
		return nil
	}
	if w.queue[0].alone {
		group := w.queue[:1:1]
		w.queue = w.queue[1:]
		return group
	}
	if len(w.queue) > groupSize {
		w.queue = rules.OwnersFirst(w.queue, func(j *job) bool { return j.rank == owner })
	}
	n := min(groupSize, len(w.queue))
	group := append(w.queue[:n:n], w.joining...)
	w.queue, w.joining = w.queue[n:], nil
	return group
}

// separate puts the jobs of a group back, so that each one runs by itself.
func (w *writer) separate(group []*job) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, j := range group {
		j.alone = true
	}
	w.queue = slices.Concat(group, w.queue)
}

// loop writes what waits, until that is nothing.
func (w *writer) loop() {
	for first := true; w.goesOn(); first = false {
		w.turn <- struct{}{}
		w.pause(!first)
		w.writeGroup()
		w.endTurn()
		runtime.Gosched() // the callers that have their answers can join the next group
	}
}

func (w *writer) gotLock() { w.got = time.Now() }

func (w *writer) endTurn() {
	w.freed = time.Now()
	<-w.turn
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

// writeGroup runs the next group in one transaction, and answers all after the commit. The group forms only when the writer
// has the lock. Until then, each job can wait as long as its own limit allows.
func (w *writer) writeGroup() {
	err := w.begin()
	if err == nil {
		w.gotLock()
	}
	group := w.take()
	if err != nil {
		err = unbegun{err}
	} else {
		err = w.transact(group)
		if err != nil && len(group) > 1 && !isOutage(err) {
			w.separate(group) // one of them is at fault, and nothing was written
			return
		}
	}
	if err != nil && len(group) > 0 {
		w.log.Error("the SQLite store didn't confirm calls", "calls", len(group), "error", err)
	}
	for _, j := range group {
		j.done <- err
	}
}

// begin begins a transaction. It waits for another process's lock as long as any job does.
func (w *writer) begin() (err error) {
	ctx := context.Background()
	if w.conn == nil {
		w.conn, err = w.files.connect(ctx)
		if err != nil {
			return err
		}
	}
	briefly := w.files
	briefly.patience = 10 * time.Millisecond
	for {
		if err := w.files.inPlace(w.conn); err != nil {
			return err // a new connection would begin a new log; this one saves its log when the store closes
		}
		err = briefly.lock(ctx, w.conn)
		if !isBusy(err) || !w.waitsForLock() {
			break
		}
	}
	if err != nil && !isBusy(err) {
		w.disconnect()
	}
	return err
}

// transact runs a group in the transaction that has begun. After an error, it gives up the connection: that undoes what
// isn't committed.
func (w *writer) transact(group []*job) (err error) {
	ctx := context.Background() // a caller's would reach statements that write [A3]
	defer func() {
		if err != nil {
			w.disconnect()
		}
	}()
	if len(group) == 0 {
		_, err = w.conn.exec(ctx, "ROLLBACK")
		return err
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

// pause begins a turn. If crowded is true, it leaves the lock free for a moment after each long stretch without a gap. Other
// processes ask for it again and again, and would seldom meet the moment between two turns.
//
// After a long turn, the moment is longer. The host is then probably so busy that the others ask less often, and their
// owners have few chances left before their leases end [G1].
func (w *writer) pause(crowded bool) {
	const shortestGap, stretch = 2 * time.Millisecond, 50 * time.Millisecond
	gap := shortestGap
	if !w.got.IsZero() {
		gap = max(gap, min((w.freed.Sub(w.got)-stretch)/3, w.longestGap))
	}
	w.got = time.Time{}
	now := time.Now()
	switch free := now.Sub(w.freed); {
	case free >= gap:
		w.paused = now
	case crowded && now.Sub(w.paused) >= stretch:
		time.Sleep(gap - free)
		w.paused = time.Now()
	}
}

// run is runAs for a call that is neither an admission nor an owner's.
func (s *Store) run(ctx context.Context, class driver.Class, f func(*txn) error) error {
	return s.runAs(ctx, usual, class, f)
}

// ranked is a runner whose jobs have a rank.
type ranked struct {
	store *Store
	rank  rank
}

func (s *Store) as(r rank) ranked { return ranked{store: s, rank: r} }

func (r ranked) run(ctx context.Context, class driver.Class, f func(*txn) error) error {
	return r.store.runAs(ctx, r.rank, class, f)
}

// runAs queues f and waits for the commit. If f returns an error, nothing of it is written. If ctx ends, the
// caller stops waiting.
func (s *Store) runAs(ctx context.Context, r rank, class driver.Class, f func(*txn) error) error {
	if err := s.enter(ctx, class); err != nil {
		return err
	}
	defer s.calls.Done()
	j := s.newJob(ctx, r, f)
	s.writer.add(j)
	late := time.NewTimer(s.patience(r))
	defer late.Stop()
	for {
		select {
		case err := <-j.done:
			return answer(err, class)
		case <-late.C:
			s.writer.withdraw(j, context.DeadlineExceeded)
		case <-ctx.Done():
			s.writer.withdraw(j, ctx.Err())
			return answer(j.answerOr(ctx.Err()), class)
		}
	}
}

// answerOr returns a job's answer, or err if it has none yet.
func (j *job) answerOr(err error) error {
	select {
	case answer := <-j.done:
		return answer
	default:
		return err
	}
}

func (s *Store) newJob(ctx context.Context, r rank, f func(*txn) error) *job {
	return &job{ctx: ctx, until: time.Now().Add(s.patience(r)), rank: r, run: f, done: make(chan error, 1)}
}

// patience returns how long a job may wait for its turn. Without a limit, it could run long after an outage.
func (s *Store) patience(r rank) time.Duration {
	t := &s.identity.Timings
	switch r {
	case admission:
		return t.StoreCallTimeout
	case owner:
		return rules.WriteBound(t)
	}
	return max(t.StoreCallTimeout, t.AdmissionBound) // a caller's transaction can take that long
}
