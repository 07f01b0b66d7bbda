package pgstore

import (
	"cmp"
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
)

// TakeNotices implements driver.Notifier.
func (s *Store) TakeNotices(ctx context.Context, events []string, limit int, lease time.Duration) ([]driver.Notice, error) {
	if err := s.need(ctx, notices); err != nil {
		return nil, err
	}
	for {
		taken, later, err := s.takeNotices(ctx, events, limit, lease)
		if err != nil || len(taken) > 0 {
			return taken, err
		}
		found, err := s.changeRows(ctx, "find_notices", events, 10*limit) // a search costs more than one of its notices
		if err != nil || found+later == 0 {
			return nil, err
		}
	}
}

// takeNotices also returns how many notices it put off, because their operations aren't settled yet.
func (s *Store) takeNotices(ctx context.Context, events []string, limit int, lease time.Duration) (taken []driver.Notice, later int, err error) {
	lock, due, now := s.lockNotices(events, true, limit)
	err = s.change(ctx, ordinary, lock, func() (steps []step) {
		for _, n := range *due {
			before, pause := n.Attempts, lease
			if n.Event == driver.EventSettled && !n.Operation.Status.Settled() {
				pause = max(time.Second, now.Sub(n.Operation.CreatedAt)/8) // an outage of a provider can leave very many
				later++
			} else {
				n.Attempts, n.DueAt = n.Attempts+1, now.Add(lease)
				taken = append(taken, n)
			}
			steps = append(steps, step{sql: s.sql["update_notice"], args: []any{[16]byte(n.Operation.ID), n.Event, before, n.Attempts, n.Problem, pause}})
		}
		return steps
	})
	if err != nil {
		return nil, 0, err
	}
	return taken, later, nil
}

// lockNotices returns the statement that locks notices, and where they and the time after that appear.
func (s *Store) lockNotices(events []string, due bool, limit int) (lock step, found *[]driver.Notice, now *time.Time) {
	found, now = &[]driver.Notice{}, &time.Time{}
	return step{sql: s.sql["lock_notices"], args: []any{events, due, limit}, row: read(func(c columns) {
		*now = c.time()
		*found = append(*found, driver.Notice{Event: c.text(), Attempts: int(c.number()), Problem: c.text(), DueAt: c.time(), Operation: c.operation()})
	})}, found, now
}

// changeRows runs a statement that returns a row for each one that it wrote, and returns how many.
func (s *Store) changeRows(ctx context.Context, name string, args ...any) (int, error) {
	return call(ctx, s, driver.ErrUnavailable, func(ctx context.Context, on session) (n int, err error) {
		err = on.run(ctx, step{sql: s.sql[name], args: args, row: func(pgx.Rows) error { n++; return nil }})
		return n, err
	})
}

// AnswerNotice implements driver.Notifier.
func (s *Store) AnswerNotice(ctx context.Context, n driver.Notice, problem string, pause time.Duration) error {
	key := []any{[16]byte(n.Operation.ID), n.Event, n.Attempts}
	answer := step{sql: s.sql["update_notice"], args: append(key, n.Attempts, problem, pause)}
	if problem == "" {
		answer.args[5] = nil
	}
	if problem == "" && n.Event == driver.EventSettled { // the search is past it
		answer = step{sql: s.sql["delete_notice"], args: key}
	}
	_, err := call(ctx, s, driver.ErrUnavailable, func(ctx context.Context, on session) (any, error) { return nil, on.run(ctx, answer) })
	if driver.ClassOf(err) == driver.ErrMisconfigured { // TakeNotices has just checked, so only an error is worth a round trip
		return cmp.Or(s.need(ctx, notices), err)
	}
	return err
}

// Notices implements driver.Notifier.
func (s *Store) Notices(ctx context.Context, limit int) ([]driver.Notice, error) {
	if err := s.need(ctx, notices); err != nil {
		return nil, err
	}
	lock, found, _ := s.lockNotices(nil, false, limit)
	err := s.change(ctx, lister, lock, func() []step { return nil })
	return *found, err
}

// RetryNotices implements driver.Notifier.
func (s *Store) RetryNotices(ctx context.Context) (int, error) {
	if err := s.need(ctx, notices); err != nil {
		return 0, err
	}
	return s.changeRows(ctx, "retry_notices")
}

var _ driver.Pacer = (*Store)(nil)

// ChangePace implements driver.Pacer.
func (s *Store) ChangePace(ctx context.Context, receiver string, decide func(string, time.Time) string) error {
	err := s.swapPace(ctx, receiver, decide)
	if driver.ClassOf(err) == driver.ErrMisconfigured { // a sender calls each second, so only an error is worth the check
		return cmp.Or(s.need(ctx, notices), err)
	}
	return err
}

// swapPace compares instead of locking, because most calls change nothing, and a row's lock is a write.
func (s *Store) swapPace(ctx context.Context, receiver string, decide func(string, time.Time) string) error {
	type reading struct {
		now   time.Time
		state string
	}
	for {
		find := query{name: "find_pace", args: []any{receiver}}
		rows, err := list(ctx, s, find, func(c columns) reading { return reading{now: c.time(), state: c.text()} })
		if err != nil {
			return err
		}
		if len(rows) == 0 { // the session was changed, and is right again
			continue
		}
		next := decide(rows[0].state, rows[0].now)
		if next == rows[0].state {
			return nil
		}
		written, err := s.changeRows(ctx, "put_pace", receiver, rows[0].state, next)
		if err != nil || written > 0 {
			return err
		}
	}
}
