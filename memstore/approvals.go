package memstore

import (
	"context"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Guard implements driver.Approver.
func (s *Store) Guard(ctx context.Context, kinds []string) error {
	if _, err := s.lock(ctx, driver.ErrUnavailable); err != nil {
		return err
	}
	defer s.mu.Unlock()
	s.guarded = slices.Compact(slices.Sorted(slices.Values(append(s.guarded, kinds...))))
	return nil
}

// Release implements driver.Approver.
func (s *Store) Release(ctx context.Context, kind string) error {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return err
	}
	defer s.mu.Unlock()
	if slices.Contains(s.guarded, kind) {
		s.record(rules.ReleaseEntry(ctx, kind), now)
	}
	s.guarded = slices.DeleteFunc(s.guarded, func(k string) bool { return k == kind })
	return nil
}

// Guarded implements driver.Approver.
func (s *Store) Guarded(ctx context.Context) ([]string, error) {
	if _, err := s.lock(ctx, driver.ErrUnavailable); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	return slices.Clone(s.guarded), nil
}

// Consider implements driver.Approver. decide must not call the store.
func (s *Store) Consider(ctx context.Context, id driver.OperationID, decide func(driver.Known) (driver.Step, error)) (driver.Known, error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return driver.Known{}, err
	}
	defer s.mu.Unlock()
	k := s.known(id, now)
	step, err := decide(k)
	if err != nil || step.Request == nil || step.StoreID != s.identity.StoreID || s.tooMany(step, now) {
		return k, err
	}
	k = k.After(step)
	r := s.at(id)
	r.request, r.grant = cloneRequest(k.Request), nil
	if k.Grant != nil {
		r.grant = new(*k.Grant)
	}
	if step.Revocation != nil {
		r.operation = clone(*k.Operation)
	}
	s.file(id)
	return k, nil
}

func (s *Store) tooMany(step driver.Step, now time.Time) bool {
	return step.MaxWaiting > 0 && step.MaxWaiting <= len(s.requests(now, driver.StageWaiting, func(q *driver.Request) bool {
		return q.ID != step.Request.ID && q.For.SameIdentity(step.Request.For) && rules.SameRule(q, step.Request)
	}))
}

// requests returns copies of the requests at a stage that match. The stage zero selects all.
func (s *Store) requests(now time.Time, stage driver.Stage, match func(*driver.Request) bool) (found []driver.Known) {
	for id, r := range s.asked {
		if r.request == nil {
			continue
		}
		at, _ := driver.Known{Operation: r.operation, Grant: r.grant, Request: r.request, Now: now, Epoch: s.epoch}.Stage()
		if (stage == 0 || at == stage) && match(r.request) {
			found = append(found, s.known(id, now))
		}
	}
	return found
}

// Requests implements driver.Approver.
func (s *Store) Requests(ctx context.Context, f driver.RequestFilter) (none driver.Page[driver.Known], _ error) {
	after, err := driver.ParseCursor(f.Cursor)
	if err != nil {
		return none, err
	}
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return none, err
	}
	defer s.mu.Unlock()
	place := func(k driver.Known) driver.Position { return driver.Position{At: k.Request.AskedAt, ID: k.Request.ID} }
	rows := s.requests(now, f.Stage, func(q *driver.Request) bool {
		return selected(f.Kinds, q.Intent.Kind) && selected(f.Tenants, q.For.Tenant) && selected(f.Principals, q.For.Principal) &&
			(f.Cursor == "" || newestFirst(after, place(driver.Known{Request: q})) < 0)
	})
	slices.SortFunc(rows, func(a, b driver.Known) int { return newestFirst(place(a), place(b)) })
	return driver.PageOf(rows, f.Limit, place), nil
}

// RequestNotices implements driver.Approver.
func (s *Store) RequestNotices(ctx context.Context, failed bool, limit int) ([]driver.Known, error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	rows := s.requests(now, 0, func(q *driver.Request) bool {
		return !q.NoticeAt.IsZero() && (failed && q.Problem != "" || !failed && !now.Before(q.NoticeAt))
	})
	slices.SortFunc(rows, func(a, b driver.Known) int { return a.Request.NoticeAt.Compare(b.Request.NoticeAt) })
	return rows[:min(limit, len(rows))], nil
}

// CountWaiting implements driver.Approver.
func (s *Store) CountWaiting(ctx context.Context) (n int, oldest time.Duration, err error) {
	now, err := s.lock(ctx, driver.ErrUnavailable)
	if err != nil {
		return 0, 0, err
	}
	defer s.mu.Unlock()
	for _, k := range s.requests(now, driver.StageWaiting, func(*driver.Request) bool { return true }) {
		n, oldest = n+1, max(oldest, now.Sub(k.Request.AskedAt))
	}
	return n, oldest, nil
}

func cloneRequest(q *driver.Request) *driver.Request {
	c := *q
	c.For.Scopes, c.Log = slices.Clone(q.For.Scopes), slices.Clone(q.Log)
	return &c
}
