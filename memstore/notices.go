package memstore

import (
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// TakeNotices implements driver.Notifier.
func (s *Store) TakeNotices(ctx context.Context, events []string, limit int, lease time.Duration) ([]driver.Notice, error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	if s.noticesSince.IsZero() && slices.Contains(events, driver.EventSettled) {
		s.noticesSince = now.Add(-time.Minute) // the sender may have started a moment later than the gate
	}
	for _, r := range s.rows {
		for _, event := range events {
			if r.operation != nil && r.notices[event] == nil && s.happened(event, r.operation) {
				if r.notices == nil {
					r.notices = map[string]*driver.Notice{}
				}
				r.notices[event] = &driver.Notice{Event: event, DueAt: now}
			}
		}
	}
	taken := s.notices(limit, func(n *driver.Notice) bool { return slices.Contains(events, n.Event) && !now.Before(n.DueAt) })
	for i := range taken {
		taken[i].Attempts, taken[i].DueAt = taken[i].Attempts+1, now.Add(lease)
		*s.rows[taken[i].Operation.ID].notices[taken[i].Event] = taken[i]
	}
	return taken, nil
}

// happened reports whether an operation has a notice of an event.
func (s *Store) happened(event string, o *driver.Operation) bool {
	switch event {
	case driver.EventWaiting:
		return !o.Status.Open() && !o.Status.Settled()
	case driver.EventDuplicateSuspected:
		return o.Marks != 0
	}
	return o.Status.Settled() && !o.SettledAt.Before(s.noticesSince)
}

// notices returns copies of notices that weren't accepted and that match, the next due first.
func (s *Store) notices(limit int, match func(*driver.Notice) bool) (found []driver.Notice) {
	for _, r := range s.rows {
		for _, n := range r.notices {
			if !n.DueAt.IsZero() && match(n) {
				found = append(found, *n)
				found[len(found)-1].Operation = *clone(*r.operation)
			}
		}
	}
	slices.SortFunc(found, func(a, b driver.Notice) int { return a.DueAt.Compare(b.DueAt) })
	return found[:min(limit, len(found))]
}

// AnswerNotice implements driver.Notifier.
func (s *Store) AnswerNotice(ctx context.Context, n driver.Notice, problem string, pause time.Duration) error {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return err
	}
	defer s.mu.Unlock()
	r := s.rows[n.Operation.ID]
	if r == nil || r.notices[n.Event] == nil || r.notices[n.Event].Attempts != n.Attempts {
		return nil
	}
	r.notices[n.Event].Problem, r.notices[n.Event].DueAt = problem, now.Add(pause)
	if problem == "" {
		r.notices[n.Event].DueAt = time.Time{}
	}
	return nil
}

// Notices implements driver.Notifier.
func (s *Store) Notices(ctx context.Context, limit int) ([]driver.Notice, error) {
	if _, err := s.lock(ctx, driver.ErrUnavailable); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	return s.notices(limit, func(*driver.Notice) bool { return true }), nil
}

// RetryNotices implements driver.Notifier.
func (s *Store) RetryNotices(ctx context.Context) (n int, err error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return 0, err
	}
	defer s.mu.Unlock()
	for _, r := range s.rows {
		for _, notice := range r.notices {
			if notice.DueAt.After(now) {
				notice.DueAt = now
				n++
			}
		}
	}
	return n, nil
}

var _ driver.Pacer = (*Store)(nil)

// ChangePace implements driver.Pacer. decide must not call the store.
func (s *Store) ChangePace(ctx context.Context, receiver string, decide func(string, time.Time) string) error {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return err
	}
	defer s.mu.Unlock()
	if s.paces == nil {
		s.paces = map[string]string{}
	}
	next := decide(s.paces[receiver], now)
	s.paces[receiver] = next
	return nil
}
