package pgstore

import (
	"context"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

var _ driver.Screener = (*Store)(nil)

// screen decides when this instance has an index of actions, and lets the calls of Screen share their reads.
type screen struct {
	mu      sync.Mutex
	calls   int            // that found no index, since the last attempt to load one
	rested  wait.Stopwatch // since that attempt ended
	rest    time.Duration  // before the next one
	loading bool
	index   *actionIndex // nil until it is loaded
	next    *screening   // what new calls join; nil if none waits
}

// screening is the calls of Screen that share one read.
type screening struct {
	requests []*driver.Request
	limit    int

	done   chan struct{} // is closed when the next two fields are set
	unique []bool        // nil if nothing is certain
	end    time.Time
}

const (
	callsBeforeIndex = 100 // a command never pays for an index
	shortestRest     = time.Minute
	restPerLoad      = 20 // loading takes at most this share of the time, even if no index lasts
)

// Screen implements driver.Screener. After about a hundred calls, the store loads a hash of each request in the background,
// and from then on reads only new rows. Until then, and with more than a million requests, Screen rules out nothing.
func (s *Store) Screen(ctx context.Context, requests []*driver.Request, limit int) (unique []bool, end time.Time, _ error) {
	if err := s.enter(driver.ErrUnavailable); err != nil {
		return nil, end, err
	}
	shared, first := s.joinScreening(requests, limit)
	s.running.Done()

	unique = make([]bool, len(requests))
	if shared == nil {
		return unique, end, nil
	}
	select {
	case <-shared.done:
	case <-ctx.Done():
		return nil, end, left(ctx, driver.ErrUnavailable)
	}
	if shared.unique != nil {
		copy(unique, shared.unique[first:])
	}
	return unique, shared.end, nil
}

// joinScreening adds requests to a read that hasn't begun, and returns their place. Without an index, it returns nil.
func (s *Store) joinScreening(requests []*driver.Request, limit int) (shared *screening, first int) {
	c := &s.screen
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.index == nil {
		c.calls++
		if c.calls >= callsBeforeIndex && !c.loading && c.rested.Elapsed() >= c.rest && s.hasRequests() {
			c.loading = true
			s.running.Go(s.loadScreen)
		}
		return nil, 0
	}
	if c.next == nil {
		next, index := &screening{done: make(chan struct{})}, c.index
		c.next = next
		s.running.Go(func() { s.readScreening(next, index) })
	}
	first = len(c.next.requests)
	c.next.requests = append(c.next.requests, requests...)
	c.next.limit = max(c.next.limit, limit)
	return c.next, first
}

// loadScreen loads the index. If that fails, Match still finds the rows, and reports the store's errors.
func (s *Store) loadScreen() {
	took := wait.Start()
	index := s.loadActions(context.Background()) // Close makes its next call fail
	c := &s.screen
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index = index
	c.loading = false
	c.calls = 0
	c.rested = wait.Start()
	c.rest = max(shortestRest, restPerLoad*took.Elapsed())
}

// readScreening answers the calls that have joined until the read before theirs has ended. That read began before
// they did, so it can have missed a row [Q13].
func (s *Store) readScreening(shared *screening, index *actionIndex) {
	defer close(shared.done)
	patience := time.NewTimer(s.identity.Timings.StoreCallTimeout / 2) // that read can hang on a dead connection
	defer patience.Stop()
	hasTurn := false
	select {
	case index.turn <- struct{}{}:
		hasTurn = true
	case <-patience.C:
	}
	c := &s.screen
	c.mu.Lock()
	c.next = nil
	c.mu.Unlock()
	if !hasTurn {
		return
	}
	defer func() { <-index.turn }()
	shared.unique = s.screenWith(context.Background(), index, shared.requests, shared.limit)
	shared.end = index.end
	c.mu.Lock()
	defer c.mu.Unlock()
	if index.stale && c.index == index {
		c.index = nil
	}
}
