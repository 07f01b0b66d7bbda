package sqlitestore

import (
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"sync"

	"github.com/pawl-go/pawl/driver"
)

// Tx is the transaction that [Store.InTx] passes: the usual one of database/sql.
type Tx = sql.Tx

// inTx is the context key of the store whose transaction a function runs in.
type inTx struct{}

// InTx implements driver.TxStore. Your own tables must be in the store's file.
//
// The transaction holds the file's write lock, so all other writes wait until do returns: do nothing slow in
// it, and call the store only through in. After Timings.AdmissionBound, the transaction is rolled back. The store's own
// writes get their turn between two transactions. If a transaction doesn't get its turn within Timings.AdmissionBound, do
// isn't called, and the error is ErrNotConfirmed.
//
// If do ignores the error of a statement, SQLite can have rolled back the whole transaction: that happens if
// a statement that writes is interrupted, or has the conflict clause ROLLBACK. do's later writes then fail, and
// InTx returns ErrNotConfirmed. The same happens if do commits or rolls back by itself.
func (s *Store) InTx(ctx context.Context, do func(ctx context.Context, tx *Tx, in driver.Writer) error) error {
	if err := s.enter(ctx, driver.ErrNotConfirmed); err != nil {
		return err
	}
	defer s.calls.Done()
	waiting, cancel := context.WithTimeout(ctx, s.patience(usual))
	defer cancel()
	select {
	case s.lent <- struct{}{}: // one at a time, because the others would keep the readers' connections
		defer func() { <-s.lent }()
	case <-waiting.Done():
		return answer(unbegun{waiting.Err()}, driver.ErrNotConfirmed)
	}
	t, err := s.begin(context.WithValue(ctx, inTx{}, s), waiting)
	if err != nil {
		return answer(unbegun{err}, driver.ErrNotConfirmed)
	}
	committed := false
	defer func() { t.end(committed) }()
	err = t.commit(t.ctx, do(t.ctx, t.tx, t))
	committed = err == nil
	return err
}

// The stages of a transaction that is lent to a caller.
const (
	txLent       = iota
	txCommitting // by InTx
	txEnded      // SQLite or the caller rolled it back
	txRefused    // something else than InTx tried to commit
)

// guard lets only InTx commit. If SQLite rolls back a transaction by itself, each later statement would be a
// commit of its own, without the use of the grant [A2].
func (c *conn) guard() {
	c.RegisterCommitHook(func() int32 {
		if c.stage.Load() == txCommitting {
			return 0
		}
		c.stage.Store(txRefused)
		return 1
	})
	c.RegisterRollbackHook(func() {
		if c.stage.Load() < txEnded {
			c.stage.Store(txEnded)
		}
	})
}

// BeginTx begins a transaction that is lent to a caller.
func (c *conn) BeginTx(ctx context.Context, o sqldriver.TxOptions) (sqldriver.Tx, error) {
	c.stage.Store(txLent)
	return c.engineConn.BeginTx(ctx, o)
}

// transaction is a caller's transaction. It is a driver.Writer in it.
type transaction struct {
	store  *Store
	conn   *sql.Conn
	on     *conn // the same connection
	tx     *sql.Tx
	broken error // why it can't be committed

	ctx     context.Context // when it ends, database/sql rolls back
	cancel  func()
	endTurn func()
	unwatch func() bool // stops the call of endTurn at the end of ctx
}

// commit commits if the caller's function returned no error, and nothing ended the transaction before.
func (t *transaction) commit(ctx context.Context, err error) error {
	reason := ctx.Err()
	switch {
	case reason != nil:
	case err != nil && t.on.stage.Load() != txRefused:
		return err
	case t.broken != nil:
		reason = t.broken
	case !t.on.stage.CompareAndSwap(txLent, txCommitting):
		reason = errEnded
	default:
		return answer(t.store.writer.hooks.end(t.tx.Commit), driver.ErrNotConfirmed)
	}
	if driver.ClassOf(err) == "" {
		reason = errors.Join(reason, err)
	}
	return answer(reason, driver.ErrNotConfirmed)
}

// begin begins a transaction that ends with ctx at the latest. It waits for its turn until waiting ends.
func (s *Store) begin(ctx, waiting context.Context) (*transaction, error) {
	c, err := s.pool.Conn(waiting)
	if err != nil {
		return nil, err
	}
	w := s.writer
	select {
	case w.turn <- struct{}{}:
	case <-waiting.Done():
		return nil, errors.Join(waiting.Err(), c.Close())
	}
	w.pause(true)
	t := &transaction{store: s, conn: c, endTurn: sync.OnceFunc(w.endTurn)}
	err = c.Raw(func(c any) error {
		t.on = c.(*conn)
		return w.files.inPlace(t.on)
	})
	if err == nil {
		err = w.files.whenFree(waiting, func() error { return t.lock(ctx) })
	}
	if err != nil {
		t.endTurn()
		return nil, errors.Join(err, c.Close())
	}
	w.gotLock()
	t.unwatch = context.AfterFunc(t.ctx, t.endTurn) // the function may not return for a long time
	return t, nil
}

// lock makes one attempt to get the file's lock. The transaction's time counts from then.
func (t *transaction) lock(ctx context.Context) (err error) {
	t.ctx, t.cancel = context.WithTimeout(ctx, t.store.identity.Timings.AdmissionBound)
	t.tx, err = t.conn.BeginTx(t.ctx, nil)
	if err != nil {
		t.cancel()
	}
	return err
}

// end rolls back what isn't committed. It then closes the connection for good, because the caller may have
// ended the transaction and changed a setting [A11].
func (t *transaction) end(committed bool) {
	_ = t.tx.Rollback() // after a commit, there is nothing to do
	if !committed {
		_ = t.conn.Raw(func(any) error { return sqldriver.ErrBadConn })
	}
	_ = t.conn.Close()
	t.unwatch()
	t.endTurn()
	t.cancel()
}

// run runs f in the transaction. After an error of the store's own, nothing may be committed.
func (t *transaction) run(_ context.Context, class driver.Class, f func(*txn) error) error {
	err := t.conn.Raw(func(any) error {
		if t.on.stage.Load() != txLent {
			return errEnded
		}
		return t.on.run(context.Background(), t.store.writer.hooks, f)
	})
	if err != nil {
		t.broken = err
	}
	return answer(err, class)
}

// Admit implements driver.Writer.
func (t *transaction) Admit(ctx context.Context, n driver.NewOperation) (driver.Operation, bool, error) {
	return t.store.admit(ctx, t, n)
}

// Change implements driver.Writer.
func (t *transaction) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	return change(ctx, t, id, decide)
}

// Find implements driver.Writer.
func (t *transaction) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	return write(ctx, t, driver.ErrUnavailable, func(x *txn) (driver.Known, error) { return t.store.find(x, id) })
}
