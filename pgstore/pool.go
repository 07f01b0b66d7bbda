package pgstore

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// rank says how long a call may wait for its turn, and which connections it may use.
type rank uint8

const (
	ordinary rank = iota
	owner         // continues an operation that was admitted
	borrower      // runs a caller's function, or waits at the server for one
	lister        // reads a list, which can be slow, and which no action waits for
)

// longestWait returns how long a call may wait until it is sent.
func (s *Store) longestWait(r rank) time.Duration {
	if r == owner {
		return rules.WriteBound(&s.identity.Timings)
	}
	return s.identity.Timings.StoreCallTimeout
}

// openPools creates the pool. Borrowers never get all of its connections, so that the store's own writes needn't wait for a
// caller's function. If the pool has only one connection, they get a pool of their own.
//
// Lists get at most half of the connections, out of the borrowers' share. A pool of one connection has nothing to reserve.
func (s *Store) openPools(ctx context.Context, config *pgxpool.Config) (err error) {
	s.pool, err = pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	s.line = newLine(config.MaxConns)
	s.lists = newLine(max(1, config.MaxConns/2))
	if config.MaxConns > 1 {
		s.lent = s.pool
		s.loans = newLine(config.MaxConns - max(1, config.MaxConns/4))
		return nil
	}
	onDemand := config.Copy()
	onDemand.MinConns, onDemand.MinIdleConns = 0, 0
	s.loans = newLine(1)
	s.lent, err = pgxpool.NewWithConfig(ctx, onDemand)
	if err != nil {
		s.pool.Close()
	}
	return err
}

// pools returns each pool once.
func (s *Store) pools() []*pgxpool.Pool {
	if s.lent == s.pool {
		return []*pgxpool.Pool{s.pool}
	}
	return []*pgxpool.Pool{s.pool, s.lent}
}

// borrowed is a connection of a pool.
type borrowed interface {
	Conn() *pgx.Conn
	Release()
}

// source returns a connection of the pool for borrowers.
type source func(context.Context) (borrowed, error)

func (s *Store) fromPool(ctx context.Context) (borrowed, error) { return s.lent.Acquire(ctx) }

// acquire waits for a connection as long as the caller does, and as its rank allows. Nothing was sent yet.
func (s *Store) acquire(ctx context.Context, r rank, lost driver.Class) (borrowed, error) {
	return s.acquireFrom(ctx, s.fromPool, r, lost)
}

// acquireFrom is acquire with the source for a borrower.
func (s *Store) acquireFrom(ctx context.Context, lent source, r rank, lost driver.Class) (conn borrowed, err error) {
	if err := s.enter(lost); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.longestWait(r))
	defer cancel()
	switch r {
	case borrower:
		conn, err = s.borrow(ctx, lent)
	case lister:
		conn, err = s.takeForList(ctx)
	default:
		conn, err = s.take(ctx, r == owner)
	}
	if err != nil {
		s.running.Done()
		return nil, noConnection(err, lost)
	}
	return conn, nil
}

// release gives back a connection that acquire returned for the same rank.
func (s *Store) release(conn borrowed, r rank) {
	switch r {
	case borrower:
		conn.Release()
		s.endLoan()
	case lister:
		s.giveBack(conn)
		s.endList()
	default:
		s.giveBack(conn)
	}
	s.running.Done()
}

func (s *Store) borrow(ctx context.Context, lent source) (borrowed, error) {
	if err := s.waitIn(ctx, s.loans, false); err != nil {
		return nil, err
	}
	if s.lent == s.pool {
		if err := s.waitIn(ctx, s.line, false); err != nil {
			s.loans.leave()
			return nil, err
		}
	}
	conn, err := lent(ctx)
	if err != nil {
		s.endLoan()
	}
	return conn, err
}

func (s *Store) endLoan() {
	if s.lent == s.pool {
		s.line.leave()
	}
	s.loans.leave()
}

// takeForList waits for a connection that actions can spare. A list also counts as a loan, so that lists and borrowers
// together leave connections for admissions and outcomes. It gets the next loan that ends, however many borrowers wait.
func (s *Store) takeForList(ctx context.Context) (borrowed, error) {
	if err := s.waitIn(ctx, s.lists, false); err != nil {
		return nil, err
	}
	if s.lent == s.pool {
		if err := s.waitIn(ctx, s.loans, true); err != nil {
			s.lists.leave()
			return nil, err
		}
	}
	conn, err := s.take(ctx, false)
	if err != nil {
		s.endList()
		return nil, err
	}
	return conn, nil
}

func (s *Store) endList() {
	if s.lent == s.pool {
		s.loans.leave()
	}
	s.lists.leave()
}

// take waits for a connection for the store's own statements. Unless it returns an error, call giveBack.
func (s *Store) take(ctx context.Context, urgent bool) (*pgxpool.Conn, error) {
	if err := s.waitIn(ctx, s.line, urgent); err != nil {
		return nil, err
	}
	conn, err := s.pool.Acquire(ctx)
	if err != nil {
		s.line.leave()
	}
	return conn, err
}

func (s *Store) giveBack(conn borrowed) {
	conn.Release()
	s.line.leave()
}

// waitIn enters a line, and counts the wait for Stats.
func (s *Store) waitIn(ctx context.Context, l line, urgent bool) error {
	if l.tryEnter() {
		return nil
	}
	waited := wait.Start()
	err := l.enter(ctx, urgent)
	s.waits.Add(1)
	s.waited.Add(int64(waited.Elapsed()))
	return err
}
