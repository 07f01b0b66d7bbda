package pgstore

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

var _ driver.TxPerformer[pgx.Tx] = (*Store)(nil)

// InTx runs do in a transaction, and commits if do returns nil. Writes through in are part of the same
// transaction. It implements [driver.TxStore]; applications call pawl.ExecuteTx instead.
//
// The statements that do sends through tx run with the settings of the role and the connection string, such as
// search_path, and at their isolation level; see [WithIsolation]. If do changes a setting or the role, the
// change ends with the transaction. If do tries to commit, that commit fails. After such an attempt, or after a
// rollback, every statement fails. Don't use tx after do has returned.
//
// Transactions leave a quarter of the pool, and at least one connection, to the store's own calls. If a
// transaction gets no connection within Timings.StoreCallTimeout, InTx doesn't call do, and returns
// ErrNotConfirmed.
func (s *Store) InTx(ctx context.Context, do func(ctx context.Context, tx pgx.Tx, in driver.Writer) error) error {
	return s.runInTx(ctx, s.acquireFromUserTxPool, do)
}

func (s *Store) runInTx(
	ctx context.Context, source connSource, do func(context.Context, pgx.Tx, driver.Writer) error,
) error {
	t := &userTx{s: s, source: source}
	readOnly := true
	first := statement{
		sql: "SELECT now(), " + readOnlyExpr + ", " + s.userTxSQL.applyUserSettings,
		readRow: func(c columns) {
			t.startedAt = c.bytes()
			readOnly = c.text() != "off"
		},
	}
	return t.run(ctx, first, func(ctx context.Context, tx pgx.Tx) ([]statement, error) {
		if readOnly {
			_ = tx.Conn().Close(ctx) // only a new connection searches for the primary
			return nil, classifyError(errReadOnly, driver.ErrNotConfirmed)
		}
		// The Writer applies Pawl's settings before each of its calls, and the user's afterward. Here Pawl's
		// settings include the read-only default, because do can change that for its session.
		settings := append(slices.Clone(s.settings), setting{name: readOnlySetting, value: "off"})
		sess := session{
			conn:     tx.Conn(),
			begin:    []statement{s.setStatement(settings, true)},
			commit:   []statement{s.setUserSettings},
			rollback: []statement{s.setUserSettings},
		}
		return nil, do(ctx, tx, txWriter{s, sess})
	})
}

// errNotAdmitted makes performTx roll back a transaction whose admission inserted nothing.
var errNotAdmitted = errors.New("not admitted")

// Itself reports whether other is this store, as opposed to a wrapper that embeds it. It implements
// [driver.TxPerformer].
func (s *Store) Itself(other driver.Store) bool { return other == driver.Store(s) }

// PerformTx admits an operation, calls write, and records its result as a success, all in one transaction. It
// returns the time at which the operation settled. If it returns false and no error, the operation wasn't
// admitted, and write didn't run.
//
// It takes one round trip before write and one after it. The rules of [Store.InTx] apply. PerformTx implements
// [driver.TxPerformer].
func (s *Store) PerformTx(
	ctx context.Context, n driver.NewOperation,
	write func(ctx context.Context, tx pgx.Tx, o driver.Operation) ([]byte, error),
) (time.Time, bool, error) {
	return s.performTx(ctx, s.acquireFromUserTxPool, n, write)
}

func (s *Store) performTx(
	ctx context.Context, source connSource, n driver.NewOperation,
	write func(context.Context, pgx.Tx, driver.Operation) ([]byte, error),
) (time.Time, bool, error) {
	a := s.newAdmission(n)
	if a == nil {
		return time.Time{}, false, nil
	}
	waitCtx, cancel := context.WithTimeout(ctx, s.identity.Timings.AdmissionBound)
	// The transaction will hold the row's lock, so keep other requests for the row out of batches.
	unlock, err := s.writes.lockRow(waitCtx, a.id, a.outageClass)
	cancel()
	if err != nil {
		return time.Time{}, false, s.addStandbyAdvice(err)
	}
	defer unlock()
	t := &userTx{s: s, source: source}
	first := statement{sql: s.sql[a.name+"_tx"], args: a.args, readRow: func(c columns) {
		a.acceptRow(c)
		t.startedAt = slices.Clone(c[4])
	}}
	var settled time.Time
	err = t.run(ctx, first, func(ctx context.Context, tx pgx.Tx) ([]statement, error) {
		if !a.found {
			if err := s.checkSession(ctx, session{conn: tx.Conn()}); err != nil {
				return nil, classifyError(err, a.outageClass)
			}
			return nil, errNotAdmitted
		}
		result, err := write(ctx, tx, a.operation())
		return []statement{{
			sql:        s.sql["succeed"],
			binaryArgs: [][]byte{a.id[:], result},
			readRow:    func(c columns) { settled = c.time() },
		}}, err
	})
	switch {
	// A conflict during the admission means that a competing request's row is newer than the snapshot.
	case errors.Is(err, errNotAdmitted), (isConflict(err) || lostRaceForName(err)) && !a.found:
		return time.Time{}, false, nil
	case err != nil:
		return time.Time{}, false, err // the commit may still be running, so don't read settled
	}
	return settled, true, nil
}

// A userTx is a transaction in which a user's function runs, on one of Pawl's connections.
//
// The function could commit, roll back, or change the session. None of that may commit its writes without the
// operation's row, weaken the commit, or affect the session's next user. So begin opens a cursor that makes any
// commit fail, txGuard checks the function's SQL while it runs, and commit restores and verifies the session
// before it commits. This protects against bugs, not against a malicious function. See
// docs/internals/decisions.md#postgresql-sessions.
type userTx struct {
	s      *Store
	source connSource
	conn   pooledConn
	sess   session
	// startedAt is the server's now(). It distinguishes this transaction from one that the function began.
	startedAt      []byte
	savedSettings  [][]byte // result of userTxSQL.save; nil unless the session is shared
	sessionChanged bool     // txGuard saw the function change a shared session
	closedByGuard  bool     // txGuard closed the connection
}

// resetStatements returns RESET ALL, which undoes the function's settings. For a shared session, it does so
// only if txGuard saw a change, because RESET ALL also erases the operator's custom settings.
func (t *userTx) resetStatements() []statement {
	if t.savedSettings != nil && !t.sessionChanged {
		return nil
	}
	return []statement{{sql: "RESET ALL"}}
}

// run begins the transaction with the statement first, and calls do. It then runs the statements that do
// returns, and commits. If do fails, panics, or exceeds userTxTimeout, run rolls back.
func (t *userTx) run(
	ctx context.Context, first statement, do func(context.Context, pgx.Tx) ([]statement, error),
) (err error) {
	const outageClass = driver.ErrNotConfirmed
	level, err := isolationFromContext(ctx)
	if err != nil {
		return err
	}
	t.conn, err = t.s.acquireFrom(ctx, t.source, workloadUserTx, outageClass)
	if err != nil {
		return t.s.addStandbyAdvice(err)
	}
	t.sess = t.s.withNamedStatements(t.s.newSession(t.conn.Conn()), t.s.userTxSQL.verifyAndRestore, t.s.sql["succeed"])
	committing := false
	defer func() {
		if !committing { // also after a panic
			_ = t.end(ctx, t.rollBack)
		}
	}()
	limited, cancel := context.WithTimeout(ctx, t.s.userTxTimeout)
	defer cancel()
	tx, err := t.begin(limited, level, first)
	if err != nil {
		return classifyError(err, outageClass)
	}
	tx.Conn().PgConn().CustomData()[userTxKey] = t
	last, err := do(limited, tx)
	if err == nil {
		err = wait.Err(limited) // too late to commit
	}
	server, _ := errors.AsType[*pgconn.PgError](err)
	switch {
	case err != nil && wait.Err(limited) != nil:
		const text = "the transaction took longer than the caller, AdmissionBound, or transaction_timeout allows, " +
			"and was rolled back; "
		return &driver.Error{Class: outageClass, Text: text + "retry the request", Cause: err}
	case t.closedByGuard,
		err == nil && tx.Conn().PgConn().TxStatus() != 'T',
		server != nil && strings.Contains(server.Message, commitBlockedText):
		return newEndedByFunctionError()
	case isConflict(err):
		return newConflictError(err)
	case err != nil:
		return err
	}
	committing = true
	err = t.end(ctx, func(ctx context.Context) error { return t.commit(ctx, last) })
	if isConflict(err) {
		return newConflictError(err)
	}
	return err
}

func newEndedByFunctionError() error {
	return driver.Errorf(driver.ErrNotConfirmed,
		"the function ended the transaction, or ignored an error in it; return the error instead, or nil to commit")
}

// begin sends the round trip that precedes the user's function. If level is "", the transaction uses the
// isolation level that the session would have without Pawl.
func (t *userTx) begin(ctx context.Context, level pgx.TxIsoLevel, first statement) (pgx.Tx, error) {
	s, conn := t.s, t.conn.Conn()
	if level == "" {
		level, _ = conn.PgConn().CustomData()[defaultIsolationKey].(pgx.TxIsoLevel)
	}
	batch := &pgx.Batch{}
	batch.BeginTx(pgx.TxOptions{IsoLevel: level, AccessMode: pgx.ReadWrite}) // [A14]
	stmts := make([]statement, 0, 6)
	if level != pgx.ReadCommitted {
		stmts = append(stmts, statement{sql: s.sql["lock_before_snapshot"]})
	}
	if s.userTxSQL.save != "" {
		stmts = append(stmts, statement{
			sql:     s.userTxSQL.save,
			readRow: func(c columns) { t.savedSettings = [][]byte{c.bytes()} },
		})
	}
	if s.server.pooled {
		stmts = append(stmts, s.trusted.Load().pooledBegin[1:]...)
		// Prepare the final statement now, because the function can switch to a role that isn't allowed to.
	} else if _, err := conn.Prepare(ctx, s.sql["succeed"], s.sql["succeed"]); err != nil {
		return nil, err
	}
	stmts = append(stmts, statement{sql: declareCommitBlocker}, first)

	if t.sess.namedTx != nil {
		stmts[len(stmts)-1].binaryArgs = encodeArgs(first.args)
		if err := t.sess.sendBinary(ctx, []statement{{sql: batch.QueuedQueries[0].SQL}}, stmts); err != nil {
			return nil, err
		}
		// pgx can't run these named statements, but creates a pgx.Tx only for a batch that begins a
		// transaction. Send it an emptied batch, which needs no round trip.
		stmts, batch.QueuedQueries = nil, nil
	}
	for _, stmt := range stmts {
		queued := batch.Queue(stmt.sql, stmt.args...)
		if stmt.readRow != nil {
			queued.Query(statement{scanRow: scanColumns(stmt.readRow)}.scanAll)
		}
	}
	results := conn.SendBatch(ctx, batch)
	return results.Tx(), results.Close()
}

// commit sends the round trip that follows the user's function. It restores and verifies the session, runs
// last, and commits.
func (t *userTx) commit(ctx context.Context, last []statement) error {
	s, sess := t.s, t.sess
	cleanup := []statement{
		// Run deferred triggers now. They are the user's code too, so they need the user's settings, and can
		// change them.
		{sql: "SET CONSTRAINTS ALL IMMEDIATE"},
		{sql: "CLOSE ALL"}, // closes the cursor that blocks the commit
	}
	// The commit must use Pawl's settings, and be durable [A3, A11].
	cleanup = append(append(cleanup, t.resetStatements()...), statement{
		sql:        s.userTxSQL.verifyAndRestore,
		binaryArgs: append(t.savedSettings, t.startedAt),
	})
	if s.server.pooled {
		cleanup = append(cleanup, s.setPawlSettings)
	}
	err := sess.sendBinary(ctx, cleanup, last, sess.commit)
	if err == nil || t.rollBack(ctx) != nil {
		return err
	}
	// A division by zero outside any function is the failed check in verifyAndRestore.
	if server, ok := errors.AsType[*pgconn.PgError](err); ok && server.Code == "22012" && server.Where == "" {
		if err = s.checkSession(ctx, sess); err == nil {
			err = newEndedByFunctionError()
		}
	}
	return err
}

// rollBack rolls back the transaction. It also restores the session, because the function can have made changes
// through PgConn that outlast a rollback. If that fails, it closes the connection.
func (t *userTx) rollBack(ctx context.Context) error {
	sess := t.s.newSession(t.conn.Conn())
	var restore []statement
	if t.startedAt != nil { // otherwise, the function didn't run
		restore = append(t.resetStatements(), statement{sql: t.s.userTxSQL.restore, binaryArgs: t.savedSettings})
	}
	sess.autocommit = false // a failed transaction can't prepare statements, so send text
	err := sess.sendBinary(ctx, sess.rollback, restore)
	if err != nil {
		_ = sess.conn.Close(ctx)
	}
	return err
}

// end ends the transaction by calling do, and releases its connection. do continues even if ctx ends.
func (t *userTx) end(ctx context.Context, do func(context.Context) error) error {
	delete(t.conn.Conn().PgConn().CustomData(), userTxKey)
	err := runDetached(ctx, driver.ErrNotConfirmed, func() error {
		defer t.s.release(t.conn, workloadUserTx)
		err := t.s.runWithDeadline(t.conn.Conn(), do)
		// RESET ALL has erased the session's custom settings, and only a new session gets them again.
		if t.sessionChanged && !t.s.server.pooled {
			_ = t.conn.Conn().Close(context.WithoutCancel(ctx))
		}
		return classifyError(err, driver.ErrNotConfirmed)
	})
	return t.s.addStandbyAdvice(err)
}

// A txWriter is the driver.Writer of InTx. Its calls run in the user's transaction.
type txWriter struct {
	s    *Store
	sess session
}

func (t txWriter) Admit(ctx context.Context, n driver.NewOperation) (driver.Operation, bool, error) {
	return t.s.admit(n, func(r *rowRequest) error {
		return classifyError(t.s.runRequest(ctx, t.sess, r), r.outageClass)
	})
}

func (t txWriter) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	find, k := t.s.newFindRequest(&id)
	err := t.s.runRequest(ctx, t.sess, find)
	return *k, classifyError(err, find.outageClass)
}

func (t txWriter) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	return sendChange(id, decide, func(r *rowRequest) error {
		lock, next := t.s.splitChange(r)
		stmts, found, err := t.sess.beginWithLock(ctx, lock, next)
		switch {
		case err == nil && !found:
			err = t.s.checkSession(ctx, t.sess)
		case err == nil && len(stmts) > 0:
			err = t.sess.send(ctx, stmts, t.sess.commit)
		}
		return classifyError(err, driver.ErrUnavailable)
	})
}
