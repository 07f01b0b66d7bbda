package sqlitestore

import (
	"context"
	sqldriver "database/sql/driver"
	"embed"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"modernc.org/sqlite"

	"github.com/pawl-go/pawl/internal/wait"
)

// statements holds the SQL, one statement a file.
//
//go:embed sql/*.sql
var statements embed.FS

// connector opens connections to one file.
type connector struct {
	path     string
	opened   os.FileInfo   // the file that the store has opened; nil before
	patience time.Duration // how long to wait for another connection's lock
	first    bool          // prepare the file for the others
	modeOf   string        // create the file if necessary, with the mode of this one
}

// Connect implements database/sql's driver.Connector. Only InTx can commit on these connections.
func (f connector) Connect(ctx context.Context) (sqldriver.Conn, error) {
	c, err := f.connect(ctx)
	if err != nil {
		return nil, err
	}
	c.guard()
	return c, nil
}

// Driver implements database/sql's driver.Connector.
func (connector) Driver() sqldriver.Driver { return &sqlite.Driver{} }

// connect opens a connection, and checks that it can't lose what it acknowledges.
func (f connector) connect(ctx context.Context) (*conn, error) {
	if f.opened != nil && !sameFile(f.path, f.opened) {
		return nil, errMoved
	}
	c, err := f.open(ctx)
	if err != nil {
		return nil, err
	}
	if err = c.verify(ctx); err == nil {
		c.beside, err = f.beside()
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (f connector) open(ctx context.Context) (c *conn, err error) {
	var settings []string
	if f.first {
		settings = []string{"journal_mode(WAL)"} // the file remembers it
	}
	err = f.whenFree(ctx, func() error {
		if err := f.findBeside(ctx); err != nil {
			return err
		}
		raw, err := f.dial(ctx, settings...)
		if err != nil {
			return err
		}
		c = newConn(raw)
		if err := c.query(ctx, "PRAGMA schema_version", func(*row) {}); err != nil { // the first read opens the log
			return errors.Join(err, c.Close())
		}
		return nil
	})
	return c, err
}

// findBeside reports an error if another process has the file open, and its log or its index of the log isn't
// here. They were deleted, or that process knows the file by another path. Either way, it has uses that this
// connection wouldn't see [A2].
func (f connector) findBeside(ctx context.Context) error {
	if _, err := f.beside(); err == nil || f.modeOf != "" {
		return nil
	}
	// The last process that closes the file deletes both. So now, a connection must get the file alone.
	c, err := f.dial(ctx, "locking_mode(EXCLUSIVE)")
	if err == nil {
		err = c.Close()
	}
	if isBusy(err) {
		return fmt.Errorf("%w: %w", errNoLog, err)
	}
	return nil // dial meets any other error again
}

// dial opens a connection with the settings that the guarantees need, and others.
func (f connector) dial(ctx context.Context, settings ...string) (sqldriver.Conn, error) {
	q := url.Values{
		"mode":    {"rw"},
		"_txlock": {"immediate"},
		"_pragma": append(settings,
			"busy_timeout(0)",   // whenFree waits
			"synchronous(FULL)", // a commit is on the disk before it is acknowledged [A3]
			"fullfsync(ON)",     // the same on macOS
			"checkpoint_fullfsync(ON)",
		),
	}
	if f.modeOf != "" {
		q.Set("mode", "rwc")
		q.Set("modeof", f.modeOf)
	}
	name := filepath.ToSlash(f.path)
	if !strings.HasPrefix(name, "/") {
		name = "/" + name // a drive letter
	}
	opener, err := sqlite.NewConnector((&url.URL{Scheme: "file", Path: name, RawQuery: q.Encode()}).String())
	if err != nil {
		return nil, err
	}
	return opener.Connect(ctx)
}

// lock begins a transaction that writes.
func (f connector) lock(ctx context.Context, c *conn) error {
	return f.whenFree(ctx, func() error {
		_, err := c.exec(context.Background(), "BEGIN IMMEDIATE")
		return err
	})
}

// engineConn is what database/sql uses of a connection.
type engineConn interface {
	sqldriver.Conn
	sqldriver.ConnPrepareContext
	sqldriver.ConnBeginTx
	sqldriver.ExecerContext
	sqldriver.QueryerContext
	sqldriver.SessionResetter
	sqldriver.Validator
	sqlite.HookRegisterer
	sqlite.FileControl
}

// conn is one connection with its prepared statements. The store calls the engine's driver directly,
// because database/sql takes longer than the engine. One goroutine at a time uses a conn.
type conn struct {
	engineConn
	beside   []os.FileInfo // what connector.beside returned
	stage    atomic.Int32  // of a transaction that is lent to a caller
	prepared map[string]sqldriver.Stmt
	args     []sqldriver.NamedValue // of the last statement
	keep     bool                   // the present transaction keeps the store's time
	cached   meta                   // was read last
	version  uint32                 // of the file, if cached was up to date after the last commit; otherwise 0
}

func newConn(raw sqldriver.Conn) *conn {
	return &conn{engineConn: raw.(engineConn), prepared: map[string]sqldriver.Stmt{}}
}

// Close closes the statements first, because they would keep the engine's connection open.
func (c *conn) Close() error {
	var errs []error
	for _, s := range c.prepared {
		errs = append(errs, s.Close())
	}
	return errors.Join(append(errs, c.engineConn.Close())...)
}

// verify reads back what the guarantees depend on [A11].
func (c *conn) verify(ctx context.Context) error {
	var version, journal string
	var synchronous int64
	err := errors.Join(
		c.query(ctx, "SELECT sqlite_version()", func(r *row) { version = r.text() }),
		c.query(ctx, "PRAGMA journal_mode", func(r *row) { journal = r.text() }),
		c.query(ctx, "PRAGMA synchronous", func(r *row) { synchronous = r.int() }),
	)
	if err != nil {
		return err
	}
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err != nil || major != 3 || minor < 53 {
		return fmt.Errorf("%w: SQLite %s can lose commits; build with 3.53 or later", errUnsafe, version)
	}
	if journal != "wal" || synchronous < 2 {
		return fmt.Errorf("%w: journal_mode is %s and synchronous is %d; the store needs wal and 2 (FULL)", errUnsafe, journal, synchronous)
	}
	return nil
}

// statement prepares a statement once. name is that of a file in sql, or a short statement itself.
func (c *conn) statement(ctx context.Context, name string) (sqldriver.Stmt, error) {
	if s := c.prepared[name]; s != nil {
		return s, nil
	}
	text := name
	if file, err := statements.ReadFile("sql/" + name + ".sql"); err == nil {
		text = string(file)
	}
	s, err := c.PrepareContext(ctx, text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	c.prepared[name] = s
	return s, nil
}

func (c *conn) arguments(args []any) []sqldriver.NamedValue {
	c.args = c.args[:0]
	for i, a := range args {
		c.args = append(c.args, sqldriver.NamedValue{Ordinal: i + 1, Value: a})
	}
	return c.args
}

// remember notes after a commit that cached is up to date, unless the transaction kept the time.
func (c *conn) remember() {
	if !c.keep {
		c.version, _ = c.FileControlDataVersion("main") // 0 after an error
	}
}

// unchanged reports whether cached is up to date, because no other connection has committed since remember. The
// present transaction must have the write lock.
func (c *conn) unchanged() bool {
	was := c.version
	c.version = 0
	if was == 0 {
		return false
	}
	now, err := c.FileControlDataVersion("main")
	return err == nil && now == was
}

// exec runs a statement and returns how many rows it changed.
func (c *conn) exec(ctx context.Context, name string, args ...any) (int64, error) {
	s, err := c.statement(ctx, name)
	if err != nil {
		return 0, err
	}
	r, err := s.(sqldriver.StmtExecContext).ExecContext(ctx, c.arguments(args))
	if err != nil {
		return 0, fmt.Errorf("%s: %w", name, err)
	}
	return r.RowsAffected()
}

// query runs a statement and calls read for each row of its result.
func (c *conn) query(ctx context.Context, name string, read func(*row), args ...any) (err error) {
	s, err := c.statement(ctx, name)
	if err != nil {
		return err
	}
	rows, err := s.(sqldriver.StmtQueryContext).QueryContext(ctx, c.arguments(args))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	values := make([]sqldriver.Value, len(rows.Columns()))
	for {
		switch err := rows.Next(values); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("%s: %w", name, err)
		}
		read(&row{values})
	}
}

// whenFree calls do again while another connection holds the lock that it needs. The engine's own way to
// wait sleeps ever longer, and lets others pass.
func (f connector) whenFree(ctx context.Context, do func() error) error {
	err := do()
	if !isBusy(err) {
		return err
	}
	waited := wait.Start()
	pauses := wait.Backoff{First: time.Millisecond / 16, Longest: time.Millisecond, Jitter: true}
	for isBusy(err) && waited.Elapsed() < f.patience {
		if !pauses.Sleep(ctx, nil) {
			return ctx.Err()
		}
		err = do()
	}
	return err
}
