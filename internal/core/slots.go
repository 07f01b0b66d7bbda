package core

import (
	"context"
	"sync"
	"time"

	"github.com/pawl-go/pawl/internal/wait"
)

// slotsPerKind is how many operations of one kind a process brings to their provider at the same time, in the background.
const slotsPerKind = 16

// Slots limit the background work of a process. Each kind has its own, so that a provider that hangs delays no other
// kind [G4].
type Slots struct {
	filling chan struct{} // is full while one call of Fill starts work, so that two don't count on the same slots

	mu    sync.Mutex
	busy  map[string]int
	freed chan struct{} // is closed, and replaced, when a slot becomes free
}

// NewSlots returns free slots for any number of kinds.
func NewSlots() *Slots {
	return &Slots{filling: make(chan struct{}, 1), busy: map[string]int{}, freed: make(chan struct{})}
}

// Starter starts work on at most limit operations of these kinds, and takes a slot for each. It returns how many.
type Starter func(kinds []string, limit int) (started int, err error)

// Fill starts work as slots become free, until none of the kinds has any more, or ctx ends. So no lease runs while its
// operation waits for a slot.
func (s *Slots) Fill(ctx context.Context, kinds []string, start Starter) (err error) {
	for len(kinds) > 0 && ctx.Err() == nil {
		select {
		case s.filling <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		batches, full, freed := s.free(kinds)
		kinds, err = startAll(batches, start)
		<-s.filling
		if err != nil {
			return err
		}
		kinds = append(kinds, full...)
		if len(batches) == 0 {
			select {
			case <-freed:
			case <-ctx.Done():
			}
		}
	}
	if len(kinds) > 0 {
		return ctx.Err()
	}
	return nil
}

// batch is one question for work.
type batch struct {
	kinds []string
	limit int
}

// startAll returns the kinds that can have more work, and the first error. The error of one batch stops no other.
func startAll(batches []batch, start Starter) (more []string, first error) {
	for _, b := range batches {
		started, err := start(b.kinds, b.limit)
		if first == nil {
			first = err
		}
		if started >= b.limit {
			more = append(more, b.kinds...)
		}
	}
	return more, first
}

// free returns the batches that fill the free slots, and the kinds that have none. Idle kinds share one batch, so an
// idle process asks only once.
func (s *Slots) free(kinds []string) (batches []batch, full []string, freed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var idle []string
	for _, kind := range kinds {
		switch busy := s.busy[kind]; {
		case busy == 0:
			idle = append(idle, kind)
		case busy < slotsPerKind:
			batches = append(batches, batch{kinds: []string{kind}, limit: slotsPerKind - busy})
		default:
			full = append(full, kind)
		}
	}
	if idle != nil {
		batches = append(batches, batch{kinds: idle, limit: slotsPerKind})
	}
	return batches, full, s.freed
}

// Take takes one slot of a kind. Only the first call of release counts.
func (s *Slots) Take(kind string) (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy[kind]++
	return sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.busy[kind]--
		close(s.freed)
		s.freed = make(chan struct{})
	})
}

// Keep fills the slots once in each interval, until ctx ends. While one kind has a backlog, it still asks for the others
// that often. It calls done with the error of each round, which can be nil.
func (s *Slots) Keep(ctx context.Context, interval time.Duration, kinds []string, start Starter, done func(error)) {
	for ctx.Err() == nil {
		round, cancel := context.WithTimeout(ctx, interval)
		err := s.Fill(round, kinds, start)
		cancel()
		if err != nil && err == round.Err() || ctx.Err() != nil { // Fill returns its context's own error only if work is left
			continue
		}
		done(err)
		wait.Sleep(ctx, interval)
	}
}
