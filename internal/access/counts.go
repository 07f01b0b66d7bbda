package access

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
)

// Unsettled counts the operations without a final outcome that are within a credential's limits.
type Unsettled struct {
	NeedPerson, InProgress int
	Oldest                 time.Duration // the age of the oldest that needs a person
	Cut                    bool          // there are more than were counted
	Rejections             []Rejection   // their operations count as in progress, because Pawl keeps trying
}

// Unsettled counts the operations of the views NeedsPerson and InProgress.
func (s *Session) Unsettled(ctx context.Context) (u Unsettled, err error) {
	now, err := s.now(ctx, Audit)
	if err != nil {
		return u, err
	}
	open := openByKind{}
	end, err := s.scan(ctx, Query{View: NeedsPerson}, func(b driver.Brief) bool {
		open.add(b)
		if s.viewOf(b, now) == NeedsPerson {
			u.NeedPerson, u.Oldest = u.NeedPerson+1, now.Sub(b.At)
		} else {
			u.InProgress++
		}
		return true
	})
	if err != nil {
		return u, err
	}
	u.Cut = end != nil
	u.Rejections, err = open.rejections(ctx, s.gates.store)
	return u, err
}

// Health is the state of the store, and the operations of the last day.
type Health struct {
	Problems, Warnings int
	Facts              *driver.Facts // nil for a credential with limits, because the facts are about all tenants
	Backlog            *Backlog      // of the last day; nil if Facts is nil

	Started    map[string][]time.Time // when the operations started, by their view
	Since, Now time.Time
	Cut        bool // Since is less than a day ago, because there are too many operations
}

// Health checks the store, and reads the outcomes of the last day.
func (s *Session) Health(ctx context.Context) (h Health, err error) {
	if h.Now, err = s.now(ctx, Audit); err != nil {
		return h, err
	}
	facts, err := admin.Check(ctx, s.gates.store)
	if err != nil {
		return h, err
	}
	h.Problems, h.Warnings = len(facts.Problems), len(facts.Warnings)
	if l := s.credential.Limits; l.Tenants == nil && l.Kinds == nil && l.Issuers == nil {
		backlog, err := CountBacklog(ctx, s.gates.store, 24*time.Hour)
		if err != nil {
			return h, err
		}
		h.Facts = &facts
		h.Backlog = &backlog
	}
	h.Since, h.Started = h.Now.Add(-24*time.Hour), map[string][]time.Time{}
	end, err := s.scan(ctx, Query{Since: h.Since}, func(b driver.Brief) bool {
		view := s.viewOf(b, h.Now)
		h.Started[view] = append(h.Started[view], b.At)
		return true
	})
	if h.Cut = end != nil; h.Cut {
		h.Since = cutAt(end)
	}
	return h, err
}
