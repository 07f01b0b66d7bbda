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

// withSession runs do on a connection of the pool. If ctx ends, withSession returns, but do runs to completion:
// the caller's context never cancels a statement [A3].
//
// outageClass is the class of the error to return if no response arrives, or after any other transient failure.
// Throughout this package, it is ErrNotConfirmed for admissions and user transactions, and otherwise
// ErrUnavailable.
func withSession[T any](
	ctx context.Context, s *Store, outageClass driver.Class, do func(context.Context, session) (T, error),
) (T, error) {
	return withSessionAs(ctx, s, workloadDefault, outageClass, do)
}

// withSessionAs is like withSession for a call of the workload w.
func withSessionAs[T any](
	ctx context.Context, s *Store, w workload, outageClass driver.Class, do func(context.Context, session) (T, error),
) (none T, err error) {
	conn, err := s.acquire(ctx, w, outageClass)
	if err != nil {
		return none, s.addStandbyAdvice(err)
	}
	var value T
	err = runDetached(ctx, outageClass, func() error {
		defer s.release(conn, w)
		return classifyError(s.runWithDeadline(conn.Conn(), func(ctx context.Context) (err error) {
			value, err = do(ctx, s.newSession(conn.Conn()))
			return err
		}), outageClass)
	})
	if err != nil {
		return none, s.addStandbyAdvice(err) // do may still be running, so don't read value
	}
	return value, nil
}

// runDetached runs work and returns its error. If ctx ends first, runDetached returns immediately, and work
// continues in the background.
func runDetached(ctx context.Context, outageClass driver.Class, work func() error) error {
	if ctx.Done() == nil {
		return work()
	}
	done := make(chan error, 1)
	go func() { done <- work() }() // Close waits for it through Store.running
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return newAbandonedError(ctx, outageClass)
	}
}

// newAbandonedError returns the error for a caller whose context ended while its request may be in flight.
func newAbandonedError(ctx context.Context, outageClass driver.Class) error {
	return &driver.Error{
		Class: outageClass,
		Text:  "the caller stopped waiting; the request can still take effect; retry it",
		Cause: context.Cause(ctx),
	}
}

// runWithDeadline runs do under the store's own timeout, independently of the caller's context. If the server
// canceled a wait for a standby, it returns errUnreplicated even though the commit succeeded [A3].
func (s *Store) runWithDeadline(conn *pgx.Conn, do func(context.Context) error) error {
	pg := conn.PgConn()
	// A socket deadline avoids the allocations of a context or a timer.
	_ = pg.Conn().SetDeadline(time.Now().Add(s.connTimeout()))
	defer func() { _ = pg.Conn().SetDeadline(time.Time{}) }()
	delete(pg.CustomData(), unreplicatedKey)
	err := do(context.Background())
	if err == nil && pg.CustomData()[unreplicatedKey] != nil {
		err = errUnreplicated
	}
	return err
}

// lockAndWrite runs a read-modify-write transaction in two round trips. The first runs settings and lock. If
// lock returns any rows, next returns the statements that the second round trip runs and commits. If it returns
// none, the transaction rolls back, except as described at forceCommitIfReplicated.
//
// ctx can cancel the first round trip, because nothing is committed yet, but not the second. next runs on the
// caller's goroutine.
func (s *Store) lockAndWrite(
	ctx context.Context, w workload, lock statement, next func() []statement, settings ...statement,
) error {
	const outageClass = driver.ErrUnavailable
	conn, err := s.acquire(ctx, w, outageClass)
	if err != nil {
		return s.addStandbyAdvice(err)
	}
	limited, cancel := context.WithTimeout(ctx, s.connTimeout())
	defer cancel()
	sess := s.newSession(conn.Conn())
	sess.begin = slices.Concat(sess.begin, settings)
	if w == workloadOwner {
		if err := sess.prepareWrites(limited, s.changeWriteSQL()); err != nil {
			s.release(conn, w)
			return classifyError(err, outageClass)
		}
	}
	stmts, found, err := sess.beginWithLock(limited, lock, func() []statement {
		return s.forceCommitIfReplicated(next())
	})
	if err == nil && !found {
		err = s.checkSession(limited, sess)
	}
	if err != nil || len(stmts) == 0 {
		err = classifyError(err, outageClass)
		s.release(conn, w)
		return s.addStandbyAdvice(err)
	}
	err = runDetached(ctx, outageClass, func() error {
		defer s.release(conn, w)
		return classifyError(s.runWithDeadline(conn.Conn(), func(ctx context.Context) error {
			return sess.send(ctx, stmts, sess.commit)
		}), outageClass)
	})
	return s.addStandbyAdvice(err)
}

// forceCommitIfReplicated returns stmts, or a no-op statement if stmts is empty and the store is replicated. A
// transaction that only locked rows then commits instead of rolling back. Row locks are written to the WAL, so
// the commit waits until a standby has the rows that were read, and a failover can't lose them [A13].
func (s *Store) forceCommitIfReplicated(stmts []statement) []statement {
	if len(stmts) == 0 && s.replicated {
		return []statement{{sql: "SELECT"}}
	}
	return stmts
}

// connTimeout returns how long the store waits for a response. It exceeds all of the server's own timeouts, so
// that a working server responds first.
func (s *Store) connTimeout() time.Duration {
	t := s.identity.Timings
	return t.AdmissionBound + t.ReplicationWaitBound + 10*time.Second
}

// unreplicatedKey is set in a connection's CustomData when the server has canceled a wait for a standby.
const unreplicatedKey = "pawl: not replicated"

// detectCanceledStandbyWait records the server's warning that it canceled a wait for a standby. That warning is
// the only sign, because the server still acknowledges the commit. It matches the name of the routine in the
// server's source, because the warning's text is localized.
func detectCanceledStandbyWait(c *pgconn.PgConn, n *pgconn.Notice) {
	if n.Routine == "SyncRepWaitForLSN" {
		c.CustomData()[unreplicatedKey] = true
	}
}

// beginCall registers a call in s.running, or fails if the store is closed. After a success, the caller must
// call s.running.Done.
func (s *Store) beginCall(outageClass driver.Class) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return &driver.Error{Class: outageClass, Reason: rules.ReasonClosed, Text: "the store is closed"}
	}
	s.running.Add(1)
	return nil
}

// Close rejects new calls, waits for those in progress, and closes all connections. It implements
// [driver.Store].
//
// It also waits for statements whose callers have stopped waiting. Those end when the server's timeout expires,
// or when their wait for a standby ends.
func (s *Store) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.stopLooking()
	s.running.Wait()
	_ = s.sqlDB.Close() // it has no connections of its own
	for _, pool := range s.pools() {
		pool.Close()
	}
	s.stopMonitor()
	return nil
}
