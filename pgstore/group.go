package pgstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// queue sends requests, one group at a time. A request that finds none under way is sent at once.
// What arrives meanwhile waits, and becomes the next group. If there is no response for StoreCallTimeout, the connection may be
// dead, and the next group is sent on another one. To a distant server, it also sends extra groups; see pace.
type queue struct {
	store   *Store
	mu      sync.Mutex
	busy    bool
	begun   time.Time // when the last group was sent
	waiting []*request
	pace    pace
	extra   int                          // how many extra groups are under way; busy and begun ignore them
	alarm   *time.Timer                  // runs look while requests wait; nil until the first one does
	locked  map[driver.OperationID]*turn // the rows that a transaction has locked

	answering atomic.Int32 // how many senders are answering a group, and send the next one after that

	// These have room for the requests that wait at the server. Admissions can't take the places of owners.
	slow, slowOwners chan struct{}
}

// request asks the server to write or read one row.
type request struct {
	name  string       // of the statement
	lost  driver.Class // of the error if the response is missing
	rank  rank
	id    driver.OperationID
	args  []any
	since time.Time // when it was made

	decide        func(l locked) driver.Change // only of a change
	final         bool                         // only of a report
	consideration *consideration               // only of a call of Consider

	read  func(c columns) // reads the rest of the answer's row; optional
	found bool            // there was a row
	err   error           // of the group
	done  chan struct{}   // closed when the group has its answer
}

// take takes the row of the answer. It begins with the ID.
func (r *request) take(row columns) {
	r.found = true
	if r.read != nil {
		r.read(row[1:])
	}
}

// errRefused is the error of a group that the server refused, perhaps because of another member. Nothing was
// written.
var errRefused = errors.New("the server refused the group")

// compare sorts requests by statement and ID.
func compare(a, b *request) int {
	return cmp.Or(cmp.Compare(a.name, b.name), bytes.Compare(a.id[:], b.id[:]))
}

const (
	smallGroup   = 16
	largestGroup = 256 // limits the memory of a statement, and how long others wait for it
)

// send sends a request, and waits for its answer as long as the caller does.
func (q *queue) send(ctx context.Context, r *request) error {
	err := q.submit(ctx, r)
	if err == errRefused {
		err = q.linger(ctx, r)
	}
	return q.store.suspectStandby(err)
}

// submit is send for a caller that handles errRefused itself.
func (q *queue) submit(ctx context.Context, r *request) error {
	first, err := q.join(r)
	switch {
	case err != nil:
		return err
	case first:
		return await(ctx, r.lost, func() error { return q.lead(r) })
	}
	return q.follow(ctx, r)
}

// single sends a request by itself, on a connection of the pool.
func (s *Store) single(ctx context.Context, as rank, r *request) error {
	_, err := callAs(ctx, s, as, r.lost, func(ctx context.Context, on session) (struct{}, error) {
		return struct{}{}, s.alone(ctx, on, r)
	})
	return err
}

// step returns a request's own statement.
func (s *Store) step(r *request) step {
	return step{sql: s.sql[r.name], args: r.args, row: read(r.take)}
}

// alone sends a request by itself, and explains why nothing was written.
func (s *Store) alone(ctx context.Context, on session, r *request) error {
	err := on.run(ctx, s.step(r))
	if err == nil && !r.found {
		err = s.fault(ctx, on)
	}
	return err
}

// join adds a request to those that wait, unless it is the first one.
func (q *queue) join(r *request) (first bool, err error) {
	if err := q.store.enter(r.lost); err != nil {
		return false, err
	}
	defer q.store.running.Done()
	r.since = time.Now()
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.locked[r.id] != nil:
		return false, errRefused
	case q.busy:
		r.done = make(chan struct{})
		q.waiting = append(q.waiting, r)
		again := q.startExtra()
		if len(q.waiting) == 1 {
			q.lookAfter(again)
		}
		q.relieve(r.since)
		return false, nil
	}
	q.busy, q.begun = true, r.since
	q.store.running.Add(1) // until lead returns
	return true, nil
}

// relieve sends the requests that wait, if the last group has had no response for StoreCallTimeout. The caller holds mu.
func (q *queue) relieve(now time.Time) {
	if len(q.waiting) == 0 || now.Sub(q.begun) < q.store.identity.Timings.StoreCallTimeout {
		return
	}
	q.begun = now
	q.store.running.Go(func() { q.serve(q.next()) }) // Close still waits for the last group
}

// lead sends the first request, and leaves those that arrived meanwhile to serve.
func (q *queue) lead(r *request) error {
	defer q.store.running.Done()
	q.write([]*request{r})
	if group := q.next(); group != nil {
		q.store.running.Go(func() { q.serve(group) })
	}
	return r.err
}

// follow waits for the answer to a request that joined the queue.
func (q *queue) follow(ctx context.Context, r *request) error {
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
	}
	if q.withdraw(r) {
		return overloaded(r.lost, context.Cause(ctx))
	}
	return left(ctx, r.lost)
}

// lookAfter makes look run after d. The caller holds mu.
func (q *queue) lookAfter(d time.Duration) {
	if q.alarm == nil {
		q.alarm = time.AfterFunc(d, q.look)
		return
	}
	q.alarm.Reset(d)
}

// look refuses the requests that have waited too long, starts an extra group, and relieves the queue, because perhaps no other
// request arrives that would do so. It runs again when the next of these is due.
func (q *queue) look() {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	q.waiting = slices.DeleteFunc(q.waiting, func(r *request) bool {
		late := !now.Before(q.deadline(r))
		if late {
			r.err = overloaded(r.lost, nil)
			close(r.done)
		}
		return late
	})
	again := q.startExtra()
	if len(q.waiting) == 0 {
		return
	}
	q.relieve(now)
	due := q.begun.Add(q.store.identity.Timings.StoreCallTimeout)
	for _, r := range q.waiting {
		if deadline := q.deadline(r); deadline.Before(due) {
			due = deadline
		}
	}
	q.lookAfter(min(again, due.Sub(now)))
}

// deadline returns when it is too late to send a request.
func (q *queue) deadline(r *request) time.Time { return r.since.Add(q.store.longestWait(r.rank)) }

// withdraw takes a request out of the queue. It returns false if the request is in a group already.
func (q *queue) withdraw(r *request) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := slices.Index(q.waiting, r)
	if at < 0 {
		return false
	}
	q.waiting = slices.Delete(q.waiting, at, at+1)
	return true
}

// serve sends groups until no request waits.
func (q *queue) serve(group []*request) {
	for ; group != nil; group = q.next() {
		q.deliver(group)
	}
}

// deliver sends a group, and answers its members.
func (q *queue) deliver(group []*request) {
	q.write(group)
	if len(group) > smallGroup && !q.isDistant() {
		q.store.running.Go(func() { q.answer(group) }) // the next group is sent first, so that the server needn't wait
		return
	}
	q.answering.Add(1)
	defer q.answering.Add(-1)
	q.answer(group)
	runtime.Gosched() // their next requests can be in the next group, which costs as much without them
}

// parts is the number of smaller groups that a refused one becomes.
const parts = 4

// answer answers the members of a group that was sent. If the server refused it, one member can be the reason, so it is
// sent again in parts. A transaction for each member would fill the pool for longer than a lease if commits are slow [G1].
func (q *queue) answer(group []*request) {
	var again []*request
	for _, r := range group {
		if r.err == errRefused && len(group) > 1 {
			r.err = nil
			again = append(again, r)
		} else {
			close(r.done)
		}
	}
	for part := range slices.Chunk(again, max(1, (len(again)+parts-1)/parts)) {
		q.store.running.Go(func() {
			q.write(part)
			q.answer(part)
		})
	}
}

// next returns the next group. If there is none, the queue is no longer busy.
func (q *queue) next() []*request {
	q.mu.Lock()
	defer q.mu.Unlock()
	group := q.form()
	q.busy, q.begun = group != nil, time.Now()
	if !q.busy && q.alarm != nil {
		q.alarm.Stop()
	}
	return group
}

// form takes the requests that wait, and sorts them, so that two groups never wait for each other. If two want to write under
// the same ID, one waits for the next group, because the answers name only IDs. The caller holds mu.
func (q *queue) form() (group []*request) {
	q.waiting = slices.DeleteFunc(q.waiting, func(r *request) bool {
		locked := q.locked[r.id] != nil
		if locked { // it would hold up its group
			r.err = errRefused
			close(r.done)
		}
		return locked
	})
	if len(q.waiting) > largestGroup {
		q.waiting = rules.OwnersFirst(q.waiting, func(r *request) bool { return r.rank == owner })
	}
	first := q.waiting[:min(len(q.waiting), largestGroup)]
	rest := slices.Clone(q.waiting[len(first):])
	slices.SortStableFunc(first, compare)
	for _, r := range first {
		if len(group) > 0 && compare(group[len(group)-1], r) == 0 && r.name != "find" {
			rest = append(rest, r)
		} else {
			group = append(group, r)
		}
	}
	q.waiting = rest
	if group != nil {
		q.pace.formed = time.Now()
	}
	return group
}

// write sends a group, and writes the answers into its members.
func (q *queue) write(group []*request) {
	conn, err := q.connect(group)
	if err != nil {
		for _, r := range group {
			r.err = noConnection(err, r.lost)
		}
		return
	}
	defer q.store.giveBack(conn)
	group = q.inTime(group)
	if len(group) == 0 {
		return
	}
	sent := time.Now()
	err = q.store.finish(conn.Conn(), func(ctx context.Context) error {
		on := q.store.session(conn.Conn())
		err := q.store.exec(ctx, on, group)
		if server, ok := errors.AsType[*pgconn.PgError](err); ok && server.SeverityUnlocalized == "ERROR" && !on.conn.IsClosed() {
			if on.conn.PgConn().TxStatus() != 'I' {
				_ = on.send(ctx, on.cancel) // fault gets the same error
			}
			if err := q.store.fault(ctx, on); err != nil {
				return err
			}
			return errRefused
		}
		return err
	})
	if err == nil {
		q.noteTime(sent)
		return
	}
	for _, r := range group {
		r.found, r.err = false, classify(err, r.lost)
	}
}

// noteTime notes that a group has its response.
func (q *queue) noteTime(sent time.Time) {
	took := time.Since(sent)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pace.note(took)
}

// connect waits for a connection as long as any member of a group may.
func (q *queue) connect(group []*request) (*pgxpool.Conn, error) {
	last := slices.MaxFunc(group, func(a, b *request) int { return q.deadline(a).Compare(q.deadline(b)) })
	ctx, cancel := context.WithDeadline(context.Background(), q.deadline(last))
	defer cancel()
	// Outcomes share their groups with admissions, which must not go first.
	urgent := q != &q.store.writes && slices.ContainsFunc(group, func(r *request) bool { return r.rank == owner })
	return q.store.take(ctx, urgent)
}

// inTime returns the requests that didn't wait too long for a connection, and refuses the others.
func (q *queue) inTime(group []*request) []*request {
	now := time.Now()
	late := func(r *request) bool { return now.After(q.deadline(r)) }
	if !slices.ContainsFunc(group, late) {
		return group
	}
	return slices.DeleteFunc(slices.Clone(group), func(r *request) bool {
		if late(r) {
			r.err = overloaded(r.lost, nil)
		}
		return late(r)
	})
}

// exec sends a group as one transaction.
func (s *Store) exec(ctx context.Context, on session, group []*request) error {
	if group[0].decide != nil {
		return s.changeGroup(ctx, on, group)
	}
	if group[0].consideration != nil {
		return s.considerBatch(ctx, on, group)
	}
	return s.runFrequent(ctx, on, s.statements(group)...)
}
