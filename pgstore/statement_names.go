package pgstore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// This file reuses prepared statements behind a connection pooler. Parsing and planning a statement costs the
// server several times as much as running it, but each transaction can run in a different server session. Pawl
// therefore prepares each frequent statement under a hash of its text, leaves it in the session, and assumes
// that the next session has it too. If that is wrong, the transaction fails (a "miss"), and Pawl sends it again
// with the SQL text.

// statementNames caches the names of a store's prepared statements, and suspends their use if misses are
// frequent.
type statementNames struct {
	hashes sync.Map // maps [2]string{scope, text} to the name

	mu             sync.Mutex
	misses         int // recent transactions with a miss, minus those without; at least 0
	suspendedUntil time.Time
}

const (
	// maxUnnamedLength is the length in bytes up to which a statement is sent as text. A name saves nothing for
	// a statement such as COMMIT.
	maxUnnamedLength = 56

	// After maxMisses, names aren't used for namesSuspension. If a pooler resets its sessions, each name
	// only costs a round trip and an error in the server's log.
	maxMisses       = 256
	namesSuspension = 10 * time.Minute
)

// nameOf returns the name of a prepared statement. The text includes the schema, the store's ID, and the
// settings, so a statement of another store or version either has a different name or is equivalent.
func (n *statementNames) nameOf(scope, sql string) string {
	key := [2]string{scope, sql}
	if name, ok := n.hashes.Load(key); ok {
		return name.(string)
	}
	hash := sha256.Sum256([]byte(scope + "\x00" + sql))
	name := "pawl_" + hex.EncodeToString(hash[:20])
	n.hashes.Store(key, name)
	return name
}

// isEnabled reports whether a transaction that begins now should use names.
func (n *statementNames) isEnabled() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !time.Now().Before(n.suspendedUntil)
}

// addMisses adds change, which can be negative, to the miss count. It suspends the use of names at maxMisses.
func (n *statementNames) addMisses(change int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.misses = max(0, n.misses+change)
	if n.misses >= maxMisses {
		n.misses = 0
		n.suspendedUntil = time.Now().Add(namesSuspension)
	}
}

// errStatementLost means that a session lacked a prepared statement at a point where Pawl can't resend the
// transaction. Nothing was committed.
var errStatementLost = errors.New("the session has lost a prepared statement")

// isStatementMiss reports whether err means that the session's prepared statements aren't the expected ones: a
// statement is missing, already exists, or was invalidated by a schema change.
func isStatementMiss(err error) bool {
	server, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return false
	}
	switch server.Code {
	case "26000", "42P05": // invalid_sql_statement_name, duplicate_prepared_statement
		return true
	case "0A000": // feature_not_supported
		return server.Routine == "RevalidateCachedQuery"
	case "08P01": // protocol_violation, from a PgBouncer that tracks prepared statements
		return strings.Contains(server.Message, "prepared statement")
	}
	return false
}

// A namedTx is one transaction that uses named statements behind a pooler.
//
// Only its first round trip can be resent after a miss, because a user's function or a decision may have run by
// the second. The first round trip therefore also ensures that the session has the statements of the second.
type namedTx struct {
	names      *statementNames
	secondTrip []string // the statements of the second round trip

	// scope is part of each name. It is a hash of secondTrip and of the first round trip's last statement,
	// which is prepared after them. A session that has that last statement therefore has secondTrip too.
	scope    string
	prepared []string // the statements to run by name; nil before the first round trip
}

// withNamedStatements returns a copy of sess for one transaction, in which sendBinary uses named statements if they are
// enabled. If the transaction has a second round trip, secondTrip lists its long statements.
func (s *Store) withNamedStatements(sess session, secondTrip ...string) session {
	if s.statementNames != nil && s.statementNames.isEnabled() {
		sess.namedTx = &namedTx{names: s.statementNames, secondTrip: secondTrip}
	}
	return sess
}

// sendBinary implements session.sendBinary with named statements.
func (t *namedTx) sendBinary(ctx context.Context, pg *pgconn.PgConn, stmts []statement) error {
	var err error
	if t.prepared == nil {
		err = t.sendFirstTrip(ctx, pg, stmts)
	} else {
		err = t.sendPipeline(ctx, pg, stmts, false)
	}
	// This miss can't be retried here. Suspend the use of names, so that the caller's retry sends SQL text and
	// succeeds.
	if isStatementMiss(err) {
		t.names.addMisses(maxMisses)
		return fmt.Errorf("%w: %w", errStatementLost, err)
	}
	return err
}

// sentNamesKey is the key, in a connection's CustomData, of the names that the connection has prepared. A
// pooler that tracks prepared statements closes a connection that uses any other name.
const sentNamesKey = "pawl: names"

// sendFirstTrip sends the first round trip, which starts with BEGIN. If the connection has prepared all names
// before, it tries them first. Otherwise, or after a miss, it prepares them.
func (t *namedTx) sendFirstTrip(ctx context.Context, pg *pgconn.PgConn, stmts []statement) error {
	t.prepared = slices.Clone(t.secondTrip)
	for _, stmt := range stmts {
		if len(stmt.sql) > maxUnnamedLength {
			t.prepared = append(t.prepared, stmt.sql)
		}
	}
	if len(t.secondTrip) > 0 {
		for _, sql := range t.secondTrip {
			t.scope = t.names.nameOf(t.scope, sql)
		}
		t.scope = t.names.nameOf(t.scope, stmts[len(stmts)-1].sql)
	}
	known, _ := pg.CustomData()[sentNamesKey].(map[string]bool)
	if known == nil {
		known = map[string]bool{}
		pg.CustomData()[sentNamesKey] = known
	}
	if !slices.ContainsFunc(t.prepared, func(sql string) bool { return !known[t.name(sql)] }) {
		err := t.sendPipeline(ctx, pg, stmts, false)
		if err == nil {
			t.names.addMisses(-1)
		}
		// Resend only if the server reports that the transaction has failed. In any other case, something may
		// have been written [A2].
		if !isStatementMiss(err) || pg.IsClosed() || pg.TxStatus() != 'E' {
			return err
		}
		t.names.addMisses(1)
		// Roll back in the same round trip, so that the pooler doesn't switch to another session.
		stmts = slices.Insert(stmts, 0, statement{sql: "ROLLBACK"})
	}
	err := t.sendPipeline(ctx, pg, stmts, true)
	for _, sql := range t.prepared {
		known[t.name(sql)] = err == nil
	}
	return err
}

func (t *namedTx) name(sql string) string { return t.names.nameOf(t.scope, sql) }

// sendPipeline sends one round trip. If prepare is true, it prepares each named statement just before running
// it, so that the settings of earlier statements apply.
//
// It delivers rows only after all statements have succeeded. Otherwise, an admission that was rolled back would
// still count as successful after its retry had lost to a competing request [A2].
func (t *namedTx) sendPipeline(ctx context.Context, pg *pgconn.PgConn, stmts []statement, prepare bool) error {
	formats := []int16{pgx.BinaryFormatCode}
	pipeline := pg.StartPipeline(ctx)
	for i, stmt := range stmts {
		if !slices.Contains(t.prepared, stmt.sql) {
			pipeline.SendQueryParams(stmt.sql, stmt.binaryArgs, nil, formats, formats)
			continue
		}
		name := t.name(stmt.sql)
		if prepare {
			pipeline.SendDeallocate(name) // the session may already have it
			if i == len(stmts)-1 {
				t.prepareSecondTrip(pipeline)
			}
			pipeline.SendPrepare(name, stmt.sql, nil)
		}
		pipeline.SendQueryPrepared(name, stmt.binaryArgs, formats, formats)
	}
	rows, err := collectRows(pipeline, stmts)
	if closing := pipeline.Close(); err == nil {
		err = closing
	}
	if err != nil {
		return err
	}
	for _, row := range rows {
		row.readRow(row.values)
	}
	return nil
}

func (t *namedTx) prepareSecondTrip(pipeline *pgconn.Pipeline) {
	for _, sql := range t.secondTrip {
		pipeline.SendDeallocate(t.name(sql))
		pipeline.SendPrepare(t.name(sql), sql, nil)
	}
}

// A bufferedRow is a result row that hasn't been delivered to its statement yet.
type bufferedRow struct {
	readRow func(columns)
	values  columns
}

// collectRows flushes the pipeline, and returns copies of the statements' result rows.
func collectRows(pipeline *pgconn.Pipeline, stmts []statement) (buffered []bufferedRow, _ error) {
	if err := pipeline.Sync(); err != nil {
		return nil, err
	}
	for len(stmts) > 0 {
		result, err := pipeline.GetResults()
		if err != nil {
			return nil, err
		}
		switch rows := result.(type) {
		case nil:
			return nil, errors.New("the response lacks the result of a statement")
		case *pgconn.ResultReader:
			for readRow := stmts[0].readRow; readRow != nil && rows.NextRow(); {
				values := slices.Clone(rows.Values())
				for i, value := range values {
					values[i] = bytes.Clone(value)
				}
				buffered = append(buffered, bufferedRow{readRow: readRow, values: values})
			}
			if _, err := rows.Close(); err != nil {
				return nil, err
			}
			stmts = stmts[1:]
		}
	}
	return buffered, nil
}
