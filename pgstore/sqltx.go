package pgstore

import (
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/pawl-go/pawl/driver"
)

// This file presents a pgx transaction as a *sql.Tx. Pawl begins and ends the transaction as usual. pgx's own
// database/sql driver sends the function's statements on the same connection, so txGuard checks them too.

// TxStores returns a view of the store whose transactions have the type *sql.Tx, so that ExecuteTx and the HTTP
// middleware can pass one to your function. The rules of [Store.InTx] apply to it. TxStores implements
// [driver.MultiTxStore].
func (s *Store) TxStores() []driver.Store { return []driver.Store{sqlStore{s}} }

// A sqlStore is a view of a Store whose transactions have the type *sql.Tx.
type sqlStore struct{ *Store }

var (
	_ driver.TxStore[*sql.Tx]     = sqlStore{}
	_ driver.TxPerformer[*sql.Tx] = sqlStore{}
)

func (s sqlStore) Itself(other driver.Store) bool { return other == driver.Store(s) }

func (s sqlStore) InTx(ctx context.Context, do func(context.Context, *sql.Tx, driver.Writer) error) error {
	conn := &sqlConn{store: s.Store}
	return s.runInTx(ctx, conn.acquire, func(ctx context.Context, tx pgx.Tx, in driver.Writer) error {
		return conn.run(tx, func(tx *sql.Tx) error { return do(ctx, tx, in) })
	})
}

func (s sqlStore) PerformTx(
	ctx context.Context, n driver.NewOperation, write func(context.Context, *sql.Tx, driver.Operation) ([]byte, error),
) (time.Time, bool, error) {
	conn := &sqlConn{store: s.Store}
	return s.performTx(ctx, conn.acquire, n,
		func(ctx context.Context, tx pgx.Tx, o driver.Operation) (result []byte, err error) {
			err = conn.run(tx, func(tx *sql.Tx) error {
				result, err = write(ctx, tx, o)
				return err
			})
			return result, err
		})
}

// A sqlConn adapts one pooled connection to database/sql for one transaction. It acts as both the driver's
// connection and that connection's only transaction.
type sqlConn struct {
	driverConn
	store    *Store
	tx       pgx.Tx
	finished atomic.Bool // whether the user's function has returned
}

type driverConn = *stdlib.Conn

// acquire is a connSource. It uses pgx's database/sql driver, which can only wrap a connection that it has
// acquired itself.
func (c *sqlConn) acquire(ctx context.Context) (pooledConn, error) {
	conn, err := c.store.connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	c.driverConn = conn.(driverConn)
	return c, nil
}

// Release returns the connection to the pool, which can't fail.
func (c *sqlConn) Release() { _ = c.driverConn.Close() }

// run calls do with a *sql.Tx for tx. Afterward, even after a panic, it closes any rows that do left open, and
// makes the *sql.Tx unusable.
func (c *sqlConn) run(tx pgx.Tx, do func(*sql.Tx) error) error {
	c.tx = tx
	// The context must never end, or database/sql would roll back from another goroutine, and use the
	// connection concurrently.
	sqlTx, err := c.store.sqlDB.BeginTx(context.WithValue(context.Background(), sqlConnKey{}, c), nil)
	if err != nil {
		return err
	}
	defer func() {
		c.finished.Store(true)
		_ = sqlTx.Rollback() // finished is set, so this sends nothing to the server
	}()
	return do(sqlTx)
}

func (c *sqlConn) BeginTx(context.Context, sqldriver.TxOptions) (sqldriver.Tx, error) { return c, nil }

func (c *sqlConn) Close() error { return nil }

// Commit is called only if the user's function tries to commit. txGuard then closes the connection.
func (c *sqlConn) Commit() error { return c.tx.Commit(context.Background()) }

func (c *sqlConn) Rollback() error {
	if c.finished.Load() {
		return nil
	}
	return c.tx.Rollback(context.Background())
}

// PrepareContext has the server validate a statement, but leaves it unnamed, because a pooler could pass a
// named statement on to other clients. pgx caches its own prepared statements anyway.
func (c *sqlConn) PrepareContext(ctx context.Context, query string) (sqldriver.Stmt, error) {
	description, err := c.Conn().Prepare(ctx, "", query)
	if err != nil {
		return nil, err
	}
	return sqlStmt{conn: c.driverConn, sql: query, parameters: len(description.ParamOIDs)}, nil
}

// A sqlStmt is a database/sql prepared statement that passes its SQL text to pgx for each execution.
type sqlStmt struct {
	conn       driverConn
	sql        string
	parameters int
}

func (s sqlStmt) NumInput() int { return s.parameters }

func (s sqlStmt) Close() error { return nil }

func (s sqlStmt) ExecContext(ctx context.Context, args []sqldriver.NamedValue) (sqldriver.Result, error) {
	return s.conn.ExecContext(ctx, s.sql, args)
}

func (s sqlStmt) QueryContext(ctx context.Context, args []sqldriver.NamedValue) (sqldriver.Rows, error) {
	return s.conn.QueryContext(ctx, s.sql, args)
}

// Exec and Query are never called, because database/sql prefers the methods that take a context.
func (sqlStmt) Exec([]sqldriver.Value) (sqldriver.Result, error) { return nil, errors.ErrUnsupported }

func (sqlStmt) Query([]sqldriver.Value) (sqldriver.Rows, error) { return nil, errors.ErrUnsupported }

// sqlConnKey is the context key of the sqlConn that sqlConnector returns.
type sqlConnKey struct{}

// A sqlConnector opens no connections. It returns the sqlConn from its caller's context.
type sqlConnector struct{}

func (sqlConnector) Connect(ctx context.Context) (sqldriver.Conn, error) {
	return ctx.Value(sqlConnKey{}).(*sqlConn), nil
}

func (sqlConnector) Driver() sqldriver.Driver { return stdlib.GetDefaultDriver() }

// openSQLDB sets up the store for database/sql transactions.
func (s *Store) openSQLDB() {
	s.connector = stdlib.GetPoolConnector(s.userTxPool)
	s.sqlDB = sql.OpenDB(sqlConnector{})
	// Without idle connections, each transaction calls Connect, in its caller's goroutine.
	s.sqlDB.SetMaxIdleConns(0)
}
