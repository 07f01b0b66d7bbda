package pgstore

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// A workload classifies a call. It determines how long the call may be queued, its priority, and its share of
// the pool.
type workload uint8

const (
	workloadDefault workload = iota
	workloadOwner            // continues an operation that was already admitted; has priority
	workloadUserTx           // runs a user's function, or may wait on the server for one
	workloadList             // reads a list, which can be slow, and which no action waits for
)

// queueTimeout returns how long a call may wait before it is sent.
func (s *Store) queueTimeout(w workload) time.Duration {
	if w == workloadOwner {
		return rules.WriteBound(&s.identity.Timings)
	}
	return s.identity.Timings.StoreCallTimeout
}

// openPools creates the connection pool, and the semaphores that divide it among the workloads.
//
// User transactions never get all connections, so that the store's own writes never wait for a user's function.
// If the pool has only one connection, user transactions get a second pool.
//
// Lists get at most half of the connections, out of the share of user transactions. A pool of one connection
// has nothing to reserve, so lists use that connection.
func (s *Store) openPools(ctx context.Context, config *pgxpool.Config) (err error) {
	s.verifying.Lock() // a pool's first connections, which it opens in the background, can reset the pools
	defer s.verifying.Unlock()
	s.pool, err = pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	s.poolSlots = newSemaphore(config.MaxConns)
	s.listSlots = newSemaphore(max(1, config.MaxConns/2))
	if config.MaxConns > 1 {
		s.userTxPool = s.pool
		s.userTxSlots = newSemaphore(config.MaxConns - max(1, config.MaxConns/4))
		return nil
	}
	onDemand := config.Copy()
	onDemand.MinConns, onDemand.MinIdleConns = 0, 0
	s.userTxSlots = newSemaphore(1)
	s.userTxPool, err = pgxpool.NewWithConfig(ctx, onDemand)
	if err != nil {
		s.pool.Close()
	}
	return err
}

// pools returns the store's distinct pools.
func (s *Store) pools() []*pgxpool.Pool {
	if s.userTxPool == s.pool {
		return []*pgxpool.Pool{s.pool}
	}
	return []*pgxpool.Pool{s.pool, s.userTxPool}
}

// A pooledConn is a connection that was acquired from a pool, directly or through database/sql.
type pooledConn interface {
	Conn() *pgx.Conn
	Release()
}

// A connSource acquires a connection from Store.userTxPool.
type connSource func(context.Context) (pooledConn, error)

func (s *Store) acquireFromUserTxPool(ctx context.Context) (pooledConn, error) {
	return s.userTxPool.Acquire(ctx)
}

// acquire waits for a connection until ctx ends or the workload's queue timeout expires. If it succeeds, the
// caller must call release. If it fails, nothing was sent.
func (s *Store) acquire(ctx context.Context, w workload, outageClass driver.Class) (pooledConn, error) {
	return s.acquireFrom(ctx, s.acquireFromUserTxPool, w, outageClass)
}

// acquireFrom is like acquire, but gets the connection of a user transaction from source.
func (s *Store) acquireFrom(
	ctx context.Context, source connSource, w workload, outageClass driver.Class,
) (conn pooledConn, err error) {
	if err := s.beginCall(outageClass); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.queueTimeout(w))
	defer cancel()
	switch w {
	case workloadUserTx:
		conn, err = s.acquireForUserTx(ctx, source)
	case workloadList:
		conn, err = s.acquireForList(ctx)
	default:
		conn, err = s.acquireInternal(ctx, w == workloadOwner)
	}
	if err != nil {
		s.running.Done()
		return nil, classifyAcquireError(err, outageClass)
	}
	return conn, nil
}

// release returns a connection that acquire returned for the same workload.
func (s *Store) release(conn pooledConn, w workload) {
	switch w {
	case workloadUserTx:
		conn.Release()
		s.releaseUserTxSlots()
	case workloadList:
		s.releaseInternal(conn)
		s.releaseListSlots()
	default:
		s.releaseInternal(conn)
	}
	s.running.Done()
}

func (s *Store) acquireForUserTx(ctx context.Context, source connSource) (conn pooledConn, err error) {
	if err := s.acquireSlot(ctx, s.userTxSlots, false); err != nil {
		return nil, err
	}
	if s.userTxPool == s.pool {
		conn, err = acquireFromPool(ctx, s, false, source)
	} else {
		conn, err = source(ctx)
	}
	if err != nil {
		s.userTxSlots.release()
	}
	return conn, err
}

func (s *Store) releaseUserTxSlots() {
	if s.userTxPool == s.pool {
		s.poolSlots.release()
	}
	s.userTxSlots.release()
}

// acquireForList waits for a connection that actions don't need. A list also takes one of userTxSlots, so that
// lists and user transactions together leave connections for admissions and outcomes. It has priority for that
// slot, so that a backlog of user transactions can't starve it.
func (s *Store) acquireForList(ctx context.Context) (pooledConn, error) {
	if err := s.acquireSlot(ctx, s.listSlots, false); err != nil {
		return nil, err
	}
	if s.userTxPool == s.pool {
		if err := s.acquireSlot(ctx, s.userTxSlots, true); err != nil {
			s.listSlots.release()
			return nil, err
		}
	}
	conn, err := s.acquireInternal(ctx, false)
	if err != nil {
		s.releaseListSlots()
		return nil, err
	}
	return conn, nil
}

func (s *Store) releaseListSlots() {
	if s.userTxPool == s.pool {
		s.userTxSlots.release()
	}
	s.listSlots.release()
}

// acquireInternal waits for a connection for the store's own statements. If it succeeds, the caller must call
// releaseInternal.
func (s *Store) acquireInternal(ctx context.Context, urgent bool) (*pgxpool.Conn, error) {
	return acquireFromPool(ctx, s, urgent, s.pool.Acquire)
}

// connectionLimitBackoff is how long the pool stays smaller after the server has rejected one more connection.
const connectionLimitBackoff = 5 * time.Second

// acquireFromPool takes one of s.poolSlots, and then a connection from source.
//
// If the server allows no more connections, or new ones lead to a pooler, but the pool already has some, the slot stays
// taken for a while. The number of usable slots then matches the pool's real size, so calls queue for the existing
// connections as usual.
func acquireFromPool[C any](
	ctx context.Context, s *Store, urgent bool, source func(context.Context) (C, error),
) (none C, _ error) {
	for {
		if err := s.acquireSlot(ctx, s.poolSlots, urgent); err != nil {
			return none, err
		}
		conn, err := source(ctx)
		if err == nil {
			return conn, nil
		}
		isNewPooler := errors.Is(err, errNewPooler)
		if !isNewPooler && !mayBeConnectionLimit(err) || s.pool.Stat().TotalConns() == 0 {
			s.poolSlots.release()
			return none, err
		}
		time.AfterFunc(connectionLimitBackoff, s.poolSlots.release)
		if isNewPooler {
			continue
		}
		s.connectionLimitWarning.Do(func() {
			s.options.Logger.WarnContext(ctx, "PostgreSQL or its pooler rejected another connection, "+
				"so calls wait for the existing ones; "+
				"if it allows fewer connections than pool_max_conns, raise its limit, or lower pool_max_conns",
				"error", summarizeError(err))
		})
	}
}

func (s *Store) releaseInternal(conn pooledConn) {
	conn.Release()
	s.poolSlots.release()
}

// acquireSlot acquires a slot of sem, and records any wait for Stats.
func (s *Store) acquireSlot(ctx context.Context, sem semaphore, urgent bool) error {
	if sem.tryAcquire() {
		return nil
	}
	waited := wait.Start()
	err := sem.acquire(ctx, urgent)
	s.waitCount.Add(1)
	s.waitNanos.Add(int64(waited.Elapsed()))
	return err
}
