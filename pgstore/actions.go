package pgstore

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

// actionIndex has a hash of the action of each request, and of the newer operations. It can have too much, such as a purged
// row or two actions with one hash. That only costs a search. It must never lack a row [Q13].
//
// No table says which rows are new. But none is older than the horizon of the last read, minus the largest step of the store's
// clock; see screen_horizon.sql.
type actionIndex struct {
	turn chan struct{} // has a value during a read, which owns all other fields

	byHash map[int64]soleID
	most   int  // hashes, before the index is loaded again
	stale  bool // it can lack rows, and must be loaded again

	kinds []string  // of the operations that it has
	rules string    // of those kinds, when it last read operations; see screen_check.sql
	limit int       // of the operations in one read
	end   time.Time // it can lack settled operations from this time and before

	last     reading         // the latest one
	horizon  time.Time       // it has all rows from before this time, unless the clock steps back
	advanced wait.Stopwatch  // since the horizon was read
	recent   []recentRequest // those that it has read from the period in which a row can be new, by time
}

// recentRequest is what an index needs to find out whether it has all requests of a period.
type recentRequest struct {
	driver.Position
	checksum int64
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

	// These are from screen_check.sql.
	checksum int64
	rules    string
}

// The limits of an index, which needs up to 40 bytes for each hash.
const (
	mostLoaded    = 1_000_000 // requests
	mostAdded     = 500_000   // hashes
	loadedAtOnce  = 5000
	mostNewAtOnce = 50_000  // requests
	mostRecent    = 100_000 // requests
)

const (
	horizonEvery   = 15 * time.Millisecond // it costs more than the few requests that are read again without it
	longestOverlap = time.Second           // of two reads, if a long transaction holds the horizon back

	// If the store's clock has stepped back further than ClockStepBound allows, the index is stale.
	driftOneIn = 1000 // how much that clock and the one of this process can drift apart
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
	first := []step{s.frequent("screen_clock", func(c columns) {
		r.now = c.time()
		r.epoch = c.number()
	})}
	if horizon {
		first = append(first, s.frequent("screen_horizon", func(c columns) { r.horizon = c.time() }))
	}
	// ctx never ends, so the steps are over when call returns.
	_, err := call(ctx, s, driver.ErrUnavailable, func(ctx context.Context, on session) (struct{}, error) {
		return struct{}{}, s.runFrequent(ctx, on, append(first, steps...)...)
	})
	r.received = wait.Start()
	return r, err == nil && !r.now.IsZero()
}

// addRequests returns the step that adds up to limit requests after a position. It also appends them to found.
func (s *Store) addRequests(x *actionIndex, after driver.Position, limit int, found *[]recentRequest) step {
	add := func(c columns) {
		hash := c.number()
		var r recentRequest
		r.ID = c.id()
		r.At = c.time()
		r.checksum = c.number()
		x.add(hash, r.ID)
		*found = append(*found, r)
	}
	return s.frequent("screen_requests", add, (*moment)(&after.At), (*[16]byte)(&after.ID), int32(limit))
}

// loadActions returns an index with all requests, or nil.
func (s *Store) loadActions(ctx context.Context) *actionIndex {
	x := &actionIndex{turn: make(chan struct{}, 1), byHash: map[int64]soleID{}}
	var after driver.Position
	for loaded := 0; loaded < mostLoaded; loaded += loadedAtOnce {
		var page []recentRequest
		r, ok := s.readActions(ctx, loaded == 0, s.addRequests(x, after, loadedAtOnce, &page))
		if !ok {
			return nil
		}
		if loaded == 0 { // later pages don't return to what was invisible to the first
			x.advance(r)
		}
		if len(page) < loadedAtOnce {
			x.most = len(x.byHash) + mostAdded
			return x
		}
		after = page[len(page)-1].Position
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
	add := func(c columns) {
		hash := c.number()
		x.add(hash, c.id())
	}
	compare := func(c columns) {
		i := c.number()
		inOperation := c.number()
		inRequest := c.number()
		unique[i] = x.onlyUnder(requests[i].ID, inOperation) && x.onlyUnder(requests[i].ID, inRequest)
	}
	unsettled := s.frequent("screen_unsettled", add, indexed, details)
	hashes := s.frequent("screen_hashes", compare, tenants, kinds, details, asInRecords(details))
	if !s.catchUp(ctx, x, indexed, max(limit, x.limit), unsettled, hashes) {
		return nil
	}
	return unique
}

// catchUp adds the new rows to an index, and then runs some steps. It reports whether the index had all rows by then.
//
// Mostly, it only reads the newest requests, and checks that no other row is new. A kind with a rule gets no operation without
// a request [Q5], so its operations needn't be read.
func (s *Store) catchUp(ctx context.Context, x *actionIndex, kinds []string, limit int, then ...step) bool {
	earliest := x.horizon.Add(-s.identity.Timings.ClockStepBound)
	x.recent = x.recent[x.firstFrom(earliest):]

	wider := len(kinds) > len(x.kinds) || limit > x.limit
	if !wider && x.rules != "" {
		from := x.last.now.Add(-longestOverlap)
		if x.horizon.After(from) {
			from = x.horizon
		}
		r, ok := s.readNew(ctx, x, kinds, earliest, from, then)
		if !ok {
			return false
		}
		if r.checksum == x.checksumBefore(from) && r.rules == x.rules {
			x.advance(r)
			return true
		}
	}

	operationsFrom, end := earliest, x.end
	if wider {
		operationsFrom, end = time.Time{}, time.Time{}
	}
	add := func(c columns) {
		hash := c.number()
		x.add(hash, c.id())
		if last := c.time(); last.After(end) {
			end = last
		}
	}
	newOperations := s.frequent("screen_operations", add, (*moment)(&operationsFrom), int32(min(limit, math.MaxInt32)), kinds)
	r, ok := s.readNew(ctx, x, kinds, earliest, earliest, append([]step{newOperations}, then...))
	if !ok {
		return false
	}
	x.advance(r)
	x.kinds = kinds
	x.limit = limit
	x.rules = r.rules
	x.end = end
	return true
}

// readNew reads the checksum of the requests from earliest until before from, adds the later ones to an index, and then runs some
// steps. It reports false if that fails, or if the index is stale.
func (s *Store) readNew(ctx context.Context, x *actionIndex, kinds []string, earliest, from time.Time, then []step) (reading, bool) {
	var checksum int64
	var rules string
	note := func(c columns) {
		checksum = c.number()
		rules = c.text()
	}
	check := s.frequent("screen_check", note, (*moment)(&earliest), (*moment)(&from), kinds)
	var found []recentRequest
	newRequests := s.addRequests(x, driver.Position{At: from}, mostNewAtOnce, &found)

	idle := x.last.received.Elapsed()
	horizon := x.advanced.Elapsed() >= horizonEvery
	// The check comes first, because a request that is asked again moves to a later time.
	r, ok := s.readActions(ctx, horizon, append([]step{check, newRequests}, then...)...)
	if !ok {
		return r, false
	}
	r.checksum = checksum
	r.rules = rules
	x.recent = append(x.recent[:x.firstFrom(from)], found...)

	steppedBack := r.now.Sub(x.last.now) < idle-idle/driftOneIn-s.identity.Timings.ClockStepBound
	restored := r.epoch != x.last.epoch // a backup can bring back purged rows
	tooLarge := len(found) == mostNewAtOnce || len(x.recent) > mostRecent || len(x.byHash) > x.most
	x.stale = steppedBack || restored || tooLarge
	return r, !x.stale
}

// advance notes a read after which the index has all rows.
func (x *actionIndex) advance(r reading) {
	x.last = r
	if !r.horizon.IsZero() {
		x.advanced = wait.Start()
	}
	if r.horizon.After(x.horizon) { // a session that the server hides can't have begun before an earlier horizon
		x.horizon = r.horizon
	}
}

// firstFrom returns the place of the first recent request that isn't before a time.
func (x *actionIndex) firstFrom(at time.Time) int {
	first, _ := slices.BinarySearchFunc(x.recent, at, func(r recentRequest, at time.Time) int { return r.At.Compare(at) })
	return first
}

// checksumBefore returns the checksum of the recent requests before a time, as in screen_check.sql.
func (x *actionIndex) checksumBefore(at time.Time) (checksum int64) {
	for _, r := range x.recent[:x.firstFrom(at)] {
		checksum ^= r.checksum
	}
	return checksum
}
