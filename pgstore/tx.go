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
)

var _ driver.TxPerformer[pgx.Tx] = (*Store)(nil)

// InTx implements driver.TxStore. do's own statements run with the settings of the role and of the connection
// string, such as search_path, and at their isolation level; see [WithIsolation].
//
// If do changes a setting or the role, the change ends with the transaction. If do commits
// by itself, that commit fails. After that, or after a rollback, each statement fails. Don't use tx after do returned.
//
// Transactions leave a quarter of the pool, and at least one connection, to the store's own calls. If a transaction gets no
// connection within Timings.StoreCallTimeout, do isn't called, and the error is ErrNotConfirmed.
func (s *Store) InTx(ctx context.Context, do func(ctx context.Context, tx pgx.Tx, in driver.Writer) error) error {
	return s.inTx(ctx, s.fromPool, do)
}

func (s *Store) inTx(ctx context.Context, from source, do func(context.Context, pgx.Tx, driver.Writer) error) error {
	t := &transaction{s: s, from: from}
	frozen := true
	first := step{sql: "SELECT now(), " + readOnlySetting + ", " + s.lending.usual, take: func(c columns) {
		t.begun = c.bytes()
		frozen = c.text() != "off"
	}}
	return t.run(ctx, first, func(ctx context.Context, tx pgx.Tx) ([]step, error) {
		if frozen {
			_ = tx.Conn().Close(ctx) // only a new connection looks for the primary
			return nil, classify(errReadOnly, driver.ErrNotConfirmed)
		}
		ours := append(slices.Clone(s.settings), setting{name: readOnly, value: "off"}) // do can change its session's default
		on := session{conn: tx.Conn(), begin: []step{s.set(ours, true)}, commit: []step{s.usual}, cancel: []step{s.usual}}
		return nil, do(ctx, tx, inTx{s, on})
	})
}

// errNotAdmitted rolls back a transaction that has written nothing.
var errNotAdmitted = errors.New("not admitted")

// Itself implements driver.TxPerformer.
func (s *Store) Itself(other driver.Store) bool { return other == driver.Store(s) }

// PerformTx implements driver.TxPerformer, with one round trip before write and one after it. The rules of [Store.InTx] apply.
func (s *Store) PerformTx(
	ctx context.Context, n driver.NewOperation, write func(ctx context.Context, tx pgx.Tx, o driver.Operation) ([]byte, error),
) (time.Time, bool, error) {
	return s.performTx(ctx, s.fromPool, n, write)
}

func (s *Store) performTx(
	ctx context.Context, from source, n driver.NewOperation, write func(context.Context, pgx.Tx, driver.Operation) ([]byte, error),
) (time.Time, bool, error) {
	a := s.admission(n)
	if a == nil {
		return time.Time{}, false, nil
	}
	waiting, cancel := context.WithTimeout(ctx, s.identity.Timings.AdmissionBound)
	end, err := s.writes.takeTurn(waiting, a.id, a.lost) // the transaction locks the row
	cancel()
	if err != nil {
		return time.Time{}, false, s.suspectStandby(err)
	}
	defer end()
	t := &transaction{s: s, from: from}
	first := step{sql: s.sql[a.name+"_tx"], args: a.args, take: func(c columns) {
		a.take(c)
		t.begun = slices.Clone(c[3])
	}}
	var settled time.Time
	err = t.run(ctx, first, func(ctx context.Context, tx pgx.Tx) ([]step, error) {
		if !a.found {
			if err := s.fault(ctx, session{conn: tx.Conn()}); err != nil {
				return nil, classify(err, a.lost)
			}
			return nil, errNotAdmitted
		}
		result, err := write(ctx, tx, a.operation())
		return []step{{sql: s.sql["succeed"], values: [][]byte{a.id[:], result}, take: func(c columns) { settled = c.time() }}}, err
	})
	switch {
	case errors.Is(err, errNotAdmitted), isConflict(err) && !a.found: // a rival's row is newer than the transaction's snapshot
		return time.Time{}, false, nil
	case err != nil:
		return time.Time{}, false, err // the commit may still be answered
	}
	return settled, true, nil
}

// transaction is a transaction in which the caller's function runs.
type transaction struct {
	s       *Store
	from    source
	conn    borrowed
	on      session
	begun   []byte   // the server's now(), which tells this transaction from one that the function began
	saved   [][]byte // the parameters of lending.restore
	changed bool     // see watcher
	stopped bool     // the watcher closed the connection
}

// reset returns the statements that undo all settings of the function.
func (t *transaction) reset() []step {
	if t.saved != nil && !t.changed {
		return nil
	}
	return []step{{sql: "RESET ALL"}}
}

// run begins the transaction with the statement first, calls do, and commits together with the statements that do returns.
func (t *transaction) run(ctx context.Context, first step, do func(context.Context, pgx.Tx) ([]step, error)) (err error) {
	const lost = driver.ErrNotConfirmed
	level, err := namedIsolation(ctx)
	if err != nil {
		return err
	}
	t.conn, err = t.s.acquireFrom(ctx, t.from, borrower, lost)
	if err != nil {
		return t.s.suspectStandby(err)
	}
	t.on = t.s.withNames(t.s.session(t.conn.Conn()), t.s.lending.confirm, t.s.sql["succeed"])
	committing := false
	defer func() {
		if !committing { // also after a panic
			_ = t.end(ctx, t.rollBack)
		}
	}()
	limited, cancel := context.WithTimeout(ctx, t.s.longestFunction)
	defer cancel()
	tx, err := t.begin(limited, level, first)
	if err != nil {
		return classify(err, lost)
	}
	tx.Conn().PgConn().CustomData()[watched] = t
	last, err := do(limited, tx)
	if err == nil {
		err = limited.Err() // too late to commit
	}
	server, _ := errors.AsType[*pgconn.PgError](err)
	switch {
	case err != nil && limited.Err() != nil:
		const text = "the transaction took longer than the caller, AdmissionBound, or transaction_timeout allows, and was rolled back; "
		return &driver.Error{Class: lost, Text: text + "repeat the request", Cause: err}
	case t.stopped, err == nil && tx.Conn().PgConn().TxStatus() != 'T', server != nil && strings.Contains(server.Message, onlyPawl):
		return endedByFunction()
	case isConflict(err):
		return conflict(err)
	case err != nil:
		return err
	}
	committing = true
	err = t.end(ctx, func(ctx context.Context) error { return t.commit(ctx, last) })
	if isConflict(err) {
		return conflict(err)
	}
	return err
}

func endedByFunction() error {
	return driver.Errorf(driver.ErrNotConfirmed, "the function ended the transaction, or ignored an error in it; return the error instead, or nil to commit")
}

// begin is the round trip before the function.
func (t *transaction) begin(ctx context.Context, level pgx.TxIsoLevel, first step) (pgx.Tx, error) {
	s, conn := t.s, t.conn.Conn()
	if level == "" {
		level, _ = conn.PgConn().CustomData()[usualIsolation].(pgx.TxIsoLevel)
	}
	batch := &pgx.Batch{}
	batch.BeginTx(pgx.TxOptions{IsoLevel: level, AccessMode: pgx.ReadWrite}) // [A14]
	steps := make([]step, 0, 6)
	if level != pgx.ReadCommitted {
		steps = append(steps, step{sql: s.sql["lock_before_snapshot"]})
	}
	if s.lending.save != "" {
		steps = append(steps, step{sql: s.lending.save, take: func(c columns) { t.saved = [][]byte{c.bytes()} }})
	}
	if s.server.pooled {
		steps = append(steps, s.ours)
	} else if _, err := conn.Prepare(ctx, s.sql["succeed"], s.sql["succeed"]); err != nil { // the function's role may not be allowed to
		return nil, err
	}
	steps = append(steps, step{sql: noCommit}, first)

	if t.on.named != nil {
		steps[len(steps)-1].values = encode(first.args)
		if err := t.on.exchange(ctx, []step{{sql: batch.QueuedQueries[0].SQL}}, steps); err != nil {
			return nil, err
		}
		// pgx can't send these names, and makes a pgx.Tx only for a transaction of its own. An empty batch needs no round trip.
		steps, batch.QueuedQueries = nil, nil
	}
	for _, st := range steps {
		queued := batch.Queue(st.sql, st.args...)
		if st.take != nil {
			queued.Query(step{row: read(st.take)}.read)
		}
	}
	results := conn.SendBatch(ctx, batch)
	return results.Tx(), results.Close()
}

// commit is the round trip after the function.
func (t *transaction) commit(ctx context.Context, last []step) error {
	s, on := t.s, t.on
	back := []step{
		{sql: "SET CONSTRAINTS ALL IMMEDIATE"}, // deferred triggers are the caller's code too: they need its settings, and can change them
		{sql: "CLOSE ALL"},
	}
	back = append(append(back, t.reset()...), step{sql: s.lending.confirm, values: append(t.saved, t.begun)}) // [A3, A11]
	if s.server.pooled {
		back = append(back, s.ours)
	}
	err := on.exchange(ctx, back, last, on.commit)
	if err == nil || t.rollBack(ctx) != nil {
		return err
	}
	if server, ok := errors.AsType[*pgconn.PgError](err); ok && server.Code == "22012" && server.Where == "" { // the division in confirm
		if err = s.fault(ctx, on); err == nil {
			err = endedByFunction()
		}
	}
	return err
}

// rollBack ends the transaction. It also restores the session, which the function can have changed through PgConn.
func (t *transaction) rollBack(ctx context.Context) error {
	on := t.s.session(t.conn.Conn())
	var restore []step
	if t.begun != nil { // else the function didn't run
		restore = append(t.reset(), step{sql: t.s.lending.restore, values: t.saved})
	}
	on.single = false // a failed transaction can't prepare statements
	err := on.exchange(ctx, on.cancel, restore)
	if err != nil {
		_ = on.conn.Close(ctx)
	}
	return err
}

// end ends the transaction with do, and gives its connection back.
func (t *transaction) end(ctx context.Context, do func(context.Context) error) error {
	delete(t.conn.Conn().PgConn().CustomData(), watched)
	err := await(ctx, driver.ErrNotConfirmed, func() error {
		defer t.s.release(t.conn, borrower)
		err := t.s.finish(t.conn.Conn(), do)
		if t.changed && !t.s.server.pooled { // only a new session gets the custom settings again that RESET ALL has erased
			_ = t.conn.Conn().Close(context.WithoutCancel(ctx))
		}
		return classify(err, driver.ErrNotConfirmed)
	})
	return t.s.suspectStandby(err)
}

// inTx is a driver.Writer in the caller's transaction.
type inTx struct {
	s  *Store
	on session
}

func (t inTx) Admit(ctx context.Context, n driver.NewOperation) (driver.Operation, bool, error) {
	return t.s.admit(n, func(r *request) error { return classify(t.s.alone(ctx, t.on, r), r.lost) })
}

func (t inTx) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	find, k := t.s.find(&id)
	err := t.s.alone(ctx, t.on, find)
	return *k, classify(err, find.lost)
}

func (t inTx) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	return decideWith(id, decide, func(r *request) error {
		lock, next := t.s.lockFor(r)
		steps, found, err := t.on.lock(ctx, lock, next)
		switch {
		case err == nil && !found:
			err = t.s.fault(ctx, t.on)
		case err == nil && len(steps) > 0:
			err = t.on.send(ctx, steps, t.on.commit)
		}
		return classify(err, driver.ErrUnavailable)
	})
}
