package pgstore

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// A statement is one SQL statement, with its arguments and a callback for its result rows.
type statement struct {
	sql     string
	args    []any
	scanRow func(rows pgx.Rows) error // called for each row; may be nil

	// The most frequent statements set these fields instead of args and scanRow. See session.sendBinary.
	binaryArgs [][]byte
	readRow    func(c columns)
}

// A session runs statements on one connection. It pipelines them, so that sending several takes one round trip.
// The statements that begin and end a transaction are fields, because they differ between a direct connection,
// a pooler, and a call inside a user's transaction.
type session struct {
	conn       *pgx.Conn
	autocommit bool // whether statements can run without begin and commit
	begin      []statement
	commit     []statement
	rollback   []statement
	namedTx    *namedTx // nil unless sendBinary uses named statements behind a pooler
}

// newDirectSession returns a session for a connection that only Pawl uses, and that needs no settings applied
// for each transaction.
func newDirectSession(conn *pgx.Conn) session {
	return session{
		conn: conn, autocommit: true,
		begin:    []statement{{sql: "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE"}},
		commit:   []statement{{sql: "COMMIT"}},
		rollback: []statement{{sql: "ROLLBACK"}},
	}
}

// newSessionTemplate returns the template for all of the store's sessions. Behind a pooler, each transaction
// can run in a different server session, so each one begins by applying Pawl's settings; see trustedServer.
func (s *Store) newSessionTemplate() session {
	sess := newDirectSession(nil)
	sess.autocommit = !s.server.pooled
	return sess
}

// newSession returns a session for one call. Its slices are shared, so don't modify or append to them.
func (s *Store) newSession(conn *pgx.Conn) session {
	sess := s.sessionTemplate
	sess.conn = conn
	if s.server.pooled {
		sess.begin = s.trusted.Load().pooledBegin
	}
	return sess
}

// run runs statements as one transaction.
func (sess session) run(ctx context.Context, stmts ...statement) error {
	if sess.autocommit {
		return sess.send(ctx, stmts)
	}
	return sess.send(ctx, sess.begin, stmts, sess.commit)
}

// beginWithLock begins a transaction with a statement that locks rows, and reports whether it found any. If so,
// it calls next and returns its statements, which the caller must send and commit. If there are no statements,
// beginWithLock rolls back.
func (sess session) beginWithLock(
	ctx context.Context, lock statement, next func() []statement,
) (stmts []statement, found bool, err error) {
	row := lock.scanRow
	lock.scanRow = func(rows pgx.Rows) error {
		found = true
		return row(rows)
	}
	if err := sess.send(ctx, sess.begin, []statement{lock}); err != nil {
		return nil, false, err
	}
	if found {
		stmts = next()
	}
	if len(stmts) == 0 {
		err = sess.send(ctx, sess.rollback)
	}
	return stmts, found, err
}

// send sends all statements in one round trip. If one fails, the later ones don't run.
func (sess session) send(ctx context.Context, parts ...[]statement) error {
	if len(parts[0]) > 0 && parts[0][0].binaryArgs != nil {
		return sess.sendBinary(ctx, parts...)
	}
	if len(parts) == 1 && len(parts[0]) == 1 {
		rows, err := sess.conn.Query(ctx, parts[0][0].sql, parts[0][0].args...)
		if err != nil {
			return err
		}
		return parts[0][0].scanAll(rows)
	}
	batch := &pgx.Batch{}
	for _, part := range parts {
		for _, stmt := range part {
			batch.Queue(stmt.sql, stmt.args...).Query(stmt.scanAll)
		}
	}
	return sess.conn.SendBatch(ctx, batch).Close()
}

// scanAll calls scanRow for each row, and closes rows.
func (stmt statement) scanAll(rows pgx.Rows) error {
	defer rows.Close()
	for rows.Next() {
		if stmt.scanRow == nil {
			continue
		}
		if err := stmt.scanRow(rows); err != nil {
			return err
		}
	}
	rows.Close()
	return rows.Err()
}
