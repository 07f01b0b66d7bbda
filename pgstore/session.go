package pgstore

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// step is one statement. row is called for each of its rows.
type step struct {
	sql  string
	args []any
	row  func(rows pgx.Rows) error

	// The most frequent statements have these in place of args and row. See exchange.
	values [][]byte
	take   func(c columns)
}

// session runs statements on one connection, each call in one round trip. What a call needs before and
// after its statements depends on who else uses the connection.
type session struct {
	conn   *pgx.Conn
	single bool // a statement needs no transaction around it
	begin  []step
	commit []step
	cancel []step
	named  *named // nil unless exchange uses names behind a pooler
}

// direct returns a session on a connection that only Pawl uses and whose settings are right.
func direct(conn *pgx.Conn) session {
	return session{
		conn: conn, single: true,
		begin:  []step{{sql: "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE"}},
		commit: []step{{sql: "COMMIT"}},
		cancel: []step{{sql: "ROLLBACK"}},
	}
}

// newFrame returns what all sessions of a store share. Behind a pooler, each transaction can run in another session of
// the server, so it sets what it needs.
func (s *Store) newFrame() session {
	on := direct(nil)
	if s.server.pooled {
		on.single = false
		on.begin = append(on.begin, s.ours)
	}
	return on
}

// session returns a session for one call. Don't change the elements of its slices, and don't append to them.
func (s *Store) session(conn *pgx.Conn) session {
	on := s.frame
	on.conn = conn
	return on
}

// run runs statements as one transaction.
func (on session) run(ctx context.Context, steps ...step) error {
	if on.single {
		return on.send(ctx, steps)
	}
	return on.send(ctx, on.begin, steps, on.commit)
}

// lock begins a transaction with a statement that locks rows, and returns what next makes of them, which is
// still to be written. If that is nothing, the transaction is over. found says whether there were rows.
func (on session) lock(ctx context.Context, lock step, next func() []step) (steps []step, found bool, err error) {
	row := lock.row
	lock.row = func(rows pgx.Rows) error {
		found = true
		return row(rows)
	}
	if err := on.send(ctx, on.begin, []step{lock}); err != nil {
		return nil, false, err
	}
	if found {
		steps = next()
	}
	if len(steps) == 0 {
		err = on.send(ctx, on.cancel)
	}
	return steps, found, err
}

// send sends all statements at once. If one fails, those after it don't run.
func (on session) send(ctx context.Context, parts ...[]step) error {
	if len(parts[0]) > 0 && parts[0][0].values != nil {
		return on.exchange(ctx, parts...)
	}
	if len(parts) == 1 && len(parts[0]) == 1 {
		rows, err := on.conn.Query(ctx, parts[0][0].sql, parts[0][0].args...)
		if err != nil {
			return err
		}
		return parts[0][0].read(rows)
	}
	batch := &pgx.Batch{}
	for _, part := range parts {
		for _, st := range part {
			batch.Queue(st.sql, st.args...).Query(st.read)
		}
	}
	return on.conn.SendBatch(ctx, batch).Close()
}

func (st step) read(rows pgx.Rows) error {
	defer rows.Close()
	for rows.Next() {
		if st.row == nil {
			continue
		}
		if err := st.row(rows); err != nil {
			return err
		}
	}
	rows.Close()
	return rows.Err()
}
