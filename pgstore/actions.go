package pgstore

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

// actionIndex has a hash of the action of each request, and of the newer operations. It can have too much, such as a purged
// row or two actions with one hash. That only costs a search. It must never lack a row [Q13].
//
// No table says which rows are new. So each read starts at the horizon of the one before; see screen_horizon.sql.
type actionIndex struct {
	turn chan struct{} // has a value during a read, which owns all other fields

	byHash map[int64]soleID
	most   int  // hashes, before the index is loaded again
	stale  bool // it can lack rows, and must be loaded again

	kinds []string  // of the operations that it has
	limit int       // of the operations in one read
	end   time.Time // it can lack settled operations from this time and before

	last     reading        // the latest one
	horizon  time.Time      // it has all rows from before this time
	advanced wait.Stopwatch // since the horizon was read
	checked  time.Time      // the horizon after the last thorough read
	thorough wait.Stopwatch // since that read
}

// soleID is the first half of the ID that all rows with one hash have. IDs are keyed hashes, so no caller can choose it.
type soleID uint64

// several stands for more than one ID.
const several soleID = 0

func shortID(id driver.OperationID) soleID { return soleID(binary.BigEndian.Uint64(id[:])) }

// reading is what a read has learned about the store. horizon is zero if it wasn't read.
type reading struct {
	now, horizon time.Time
	epoch        int64
	received     wait.Stopwatch
}

// The limits of an index, which needs up to 40 bytes for each hash.
const (
	mostLoaded    = 1_000_000 // requests
	mostAdded     = 500_000   // hashes
	loadedAtOnce  = 5000
	mostNewAtOnce = 50_000 // requests
)

// Each read begins before the horizon, because the store's clock can step back. If the clock has stepped back further than
// smallStep, the index is stale. Not each step can be seen, so once a second, a thorough read allows for ClockStepBound.
const (
	smallStep     = 30 * time.Millisecond
	thoroughEvery = time.Second
	driftOneIn    = 1000 // how much the clocks of the store and of this process can drift apart
)

func (x *actionIndex) add(hash int64, id driver.OperationID) {
	if before, known := x.byHash[hash]; known && before != shortID(id) {
		x.byHash[hash] = several
	} else {
		x.byHash[hash] = shortID(id)
	}
}

// onlyUnder reports whether no row under another ID has a hash.
func (x *actionIndex) onlyUnder(id driver.OperationID, hash int64) bool {
	sole, known := x.byHash[hash]
	return !known || sole != several && sole == shortID(id)
}

// readActions reads the clock, and the horizon if that is wanted, and then runs some steps. It reports false if that fails.
func (s *Store) readActions(ctx context.Context, horizon bool, steps ...step) (r reading, ok bool) {
	first := []step{{sql: s.sql["screen_clock"], row: read(func(c columns) {
		r.now = c.time()
		r.epoch = c.number()
	})}}
	if horizon {
		first = append(first, step{sql: s.sql["screen_horizon"], row: read(func(c columns) { r.horizon = c.time() })})
	}
	// ctx never ends, so the steps are over when call returns.
	_, err := call(ctx, s, driver.ErrUnavailable, func(ctx context.Context, on session) (struct{}, error) {
		return struct{}{}, on.run(ctx, append(first, steps...)...)
	})
	r.received = wait.Start()
	return r, err == nil && !r.now.IsZero()
}

// addRequests returns the step that adds up to limit requests after a position. It moves the position, and counts them.
func (s *Store) addRequests(x *actionIndex, after *driver.Position, limit int, count *int) step {
	return step{
		sql:  s.sql["screen_requests"],
		args: []any{moment(after.At), [16]byte(after.ID), limit},
		row: read(func(c columns) {
			hash := c.number()
			after.ID = c.id()
			after.At = c.time()
			x.add(hash, after.ID)
			*count++
		}),
	}
}

// loadActions returns an index with all requests, or nil.
func (s *Store) loadActions(ctx context.Context) *actionIndex {
	x := &actionIndex{turn: make(chan struct{}, 1), byHash: map[int64]soleID{}}
	var after driver.Position
	for loaded := 0; loaded < mostLoaded; loaded += loadedAtOnce {
		count := 0
		r, ok := s.readActions(ctx, loaded == 0, s.addRequests(x, &after, loadedAtOnce, &count))
		if !ok {
			return nil
		}
		if loaded == 0 { // later pages don't return to what was invisible to the first
			x.last = r
			x.horizon = r.horizon
			x.checked = r.horizon
		}
		if count < loadedAtOnce {
			x.most = len(x.byHash) + mostAdded
			return x
		}
	}
	return nil
}

// screenWith adds the new rows to an index, and returns which requests are unique. It returns nil if that is unknown.
func (s *Store) screenWith(ctx context.Context, x *actionIndex, requests []*driver.Request, limit int) []bool {
	if x.stale || limit < 1 {
		return nil
	}
	var tenants, kinds, details []string
	indexed := slices.Clone(x.kinds)
	for _, q := range requests {
		tenants = append(tenants, q.For.Tenant)
		kinds = append(kinds, q.Intent.Kind)
		details = append(details, q.Intent.Details)
		if !slices.Contains(indexed, q.Intent.Kind) {
			indexed = append(indexed, q.Intent.Kind)
		}
	}
	unique := make([]bool, len(requests))
	unsettled := step{sql: s.sql["screen_unsettled"], args: []any{indexed, details}, row: read(func(c columns) {
		hash := c.number()
		x.add(hash, c.id())
	})}
	compare := step{sql: s.sql["screen_hashes"], args: []any{tenants, kinds, details, asInRecords(details)}, row: read(func(c columns) {
		i := c.number()
		inOperation := c.number()
		inRequest := c.number()
		unique[i] = x.onlyUnder(requests[i].ID, inOperation) && x.onlyUnder(requests[i].ID, inRequest)
	})}
	if !s.catchUp(ctx, x, indexed, max(limit, x.limit), unsettled, compare) {
		return nil
	}
	return unique
}

// catchUp adds the new requests and the new operations of some kinds to an index, and then runs some steps. It reports
// whether the index had all rows by then.
func (s *Store) catchUp(ctx context.Context, x *actionIndex, kinds []string, limit int, then ...step) bool {
	idle := x.last.received.Elapsed()
	drift := idle / driftOneIn
	from := x.horizon.Add(-smallStep - drift)
	thorough := x.thorough.Elapsed() >= thoroughEvery
	if thorough {
		from = x.checked.Add(-smallStep - drift - s.identity.Timings.ClockStepBound)
	}
	operationsFrom, end := from, x.end
	if len(kinds) > len(x.kinds) || limit > x.limit {
		operationsFrom, end = time.Time{}, time.Time{}
	}

	count := 0
	newRequests := s.addRequests(x, &driver.Position{At: from}, mostNewAtOnce, &count)
	newOperations := step{sql: s.sql["screen_operations"], args: []any{moment(operationsFrom), limit, kinds}, row: read(func(c columns) {
		hash := c.number()
		x.add(hash, c.id())
		if last := c.time(); last.After(end) {
			end = last
		}
	})}
	horizon := x.advanced.Elapsed() >= smallStep/2 // it costs more than the few rows that are read again without it
	r, ok := s.readActions(ctx, horizon, append([]step{newRequests, newOperations}, then...)...)
	if !ok {
		return false
	}

	steppedBack := r.now.Sub(x.last.now) < idle-drift-smallStep
	restored := r.epoch != x.last.epoch // a backup can bring back purged rows
	x.stale = steppedBack || restored || count == mostNewAtOnce || len(x.byHash) > x.most
	x.last = r
	x.kinds = kinds
	x.limit = limit
	x.end = end
	if horizon {
		x.advanced = wait.Start()
	}
	if r.horizon.After(x.horizon) { // a session that the server hides can't have begun before an earlier horizon
		x.horizon = r.horizon
	}
	if thorough {
		x.checked = x.horizon
		x.thorough = wait.Start()
	}
	return !x.stale
}
