package pgstore

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// call runs do on a connection of the pool. The caller's context ends the caller's wait, and never a
// statement [A3]. lost is the class of the error if the response is missing.
func call[T any](ctx context.Context, s *Store, lost driver.Class, do func(context.Context, session) (T, error)) (T, error) {
	return callAs(ctx, s, ordinary, lost, do)
}

func callAs[T any](ctx context.Context, s *Store, r rank, lost driver.Class, do func(context.Context, session) (T, error)) (none T, err error) {
	conn, err := s.acquire(ctx, r, lost)
	if err != nil {
		return none, s.suspectStandby(err)
	}
	var value T
	err = await(ctx, lost, func() error {
		defer s.release(conn, r)
		return classify(s.finish(conn.Conn(), func(ctx context.Context) (err error) {
			value, err = do(ctx, s.session(conn.Conn()))
			return err
		}), lost)
	})
	if err != nil {
		return none, s.suspectStandby(err) // do may still run
	}
	return value, nil
}

// await runs work to its end, and waits for it as long as the caller does.
func await(ctx context.Context, lost driver.Class, work func() error) error {
	if ctx.Done() == nil {
		return work()
	}
	done := make(chan error, 1)
	go func() { done <- work() }() // Close waits for it
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return left(ctx, lost)
	}
}

func left(ctx context.Context, lost driver.Class) error {
	return &driver.Error{Class: lost, Text: "the caller stopped waiting; the request can still take effect; repeat it", Cause: context.Cause(ctx)}
}

// finish runs do under the store's own time limit. A commit counts only without the notice that the wait
// for a standby was canceled [A3].
func (s *Store) finish(conn *pgx.Conn, do func(context.Context) error) error {
	pg := conn.PgConn()
	_ = pg.Conn().SetDeadline(time.Now().Add(s.patience())) // a context or a timer would need allocations
	defer func() { _ = pg.Conn().SetDeadline(time.Time{}) }()
	delete(pg.CustomData(), unreplicated)
	err := do(context.Background())
	if err == nil && pg.CustomData()[unreplicated] != nil {
		err = errUnreplicated
	}
	return err
}

// change runs a transaction of two round trips: lock locks rows, and next returns what to write. The first
// one ends with the caller's context, because nothing was written yet, and next runs while the caller waits.
func (s *Store) change(ctx context.Context, r rank, lock step, next func() []step, settings ...step) error {
	const lost = driver.ErrUnavailable
	conn, err := s.acquire(ctx, r, lost)
	if err != nil {
		return s.suspectStandby(err)
	}
	limited, cancel := context.WithTimeout(ctx, s.patience())
	defer cancel()
	on := s.session(conn.Conn())
	on.begin = slices.Concat(on.begin, settings)
	if r == owner {
		if err := on.prepareWrites(limited, s.changeWrites()); err != nil {
			s.release(conn, r)
			return classify(err, lost)
		}
	}
	steps, found, err := on.lock(limited, lock, func() []step { return s.orConfirm(next()) })
	if err == nil && !found {
		err = s.fault(limited, on)
	}
	if err != nil || len(steps) == 0 {
		err = classify(err, lost)
		s.release(conn, r)
		return s.suspectStandby(err)
	}
	err = await(ctx, lost, func() error {
		defer s.release(conn, r)
		return classify(s.finish(conn.Conn(), func(ctx context.Context) error { return on.send(ctx, steps, on.commit) }), lost)
	})
	return s.suspectStandby(err)
}

// orConfirm makes a transaction that only locked rows commit all the same, if a failover could lose what it read. The
// locks are in the server's log, so the commit waits until a standby has the rows [A13].
func (s *Store) orConfirm(steps []step) []step {
	if len(steps) == 0 && s.replicated {
		return []step{{sql: "SELECT"}}
	}
	return steps
}

// patience is how long a call can last without its caller: longer than all limits of the server, so that
// the server's response comes first.
func (s *Store) patience() time.Duration {
	t := s.identity.Timings
	return t.AdmissionBound + t.ReplicationWaitBound + 10*time.Second
}

// unreplicated is where a connection keeps that the notice came.
const unreplicated = "pawl: not replicated"

// onNotice notices that the wait for a standby was canceled. The commit is then acknowledged all the same.
// The notice's text is in the server's language, but its place in the server's source isn't.
func onNotice(c *pgconn.PgConn, n *pgconn.Notice) {
	if n.Routine == "SyncRepWaitForLSN" {
		c.CustomData()[unreplicated] = true
	}
}

// enter begins a call, unless the store is closed.
func (s *Store) enter(lost driver.Class) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return &driver.Error{Class: lost, Reason: rules.ReasonClosed, Text: "the store is closed"}
	}
	s.running.Add(1)
	return nil
}

// Close implements driver.Store. It also waits for statements whose callers stopped waiting. They end by the
// server's time limit, or with the wait for a standby.
func (s *Store) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.running.Wait()
	_ = s.loansDB.Close() // it has no connections of its own
	for _, pool := range s.pools() {
		pool.Close()
	}
	s.unwatch()
	return nil
}
