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

// Behind a pooler, each transaction can run in another session, and reading and planning a statement costs the server several times as
// much as running it. So a frequent statement stays in each session that has run it, under the hash of its text. Pawl assumes that
// the next session has it too. If not, the server rolls back, and Pawl sends the transaction again with its texts.

// names names the statements of one store.
type names struct {
	hashes sync.Map // of strings, by [2]string{scope, text}

	mu          sync.Mutex
	misses      int // how many more transactions have missed a statement lately than have found all
	pausedUntil time.Time
}

const (
	longestUnnamed = 56 // bytes; a statement such as COMMIT costs no more with its text

	// If a pooler resets its sessions, names only cost a round trip, and a line in the server's log.
	mostMisses = 256
	namesPause = 10 * time.Minute
)

// of returns the name of a statement. The text has the schema, the store's ID, and the settings, so the statements of other stores and
// versions have other names, or mean the same.
func (n *names) of(scope, sql string) string {
	key := [2]string{scope, sql}
	if name, ok := n.hashes.Load(key); ok {
		return name.(string)
	}
	hash := sha256.Sum256([]byte(scope + "\x00" + sql))
	name := "pawl_" + hex.EncodeToString(hash[:20])
	n.hashes.Store(key, name)
	return name
}

// inUse reports whether a transaction that begins now should use names.
func (n *names) inUse() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !time.Now().Before(n.pausedUntil)
}

// count adds a change to the misses, and begins a pause if there are too many.
func (n *names) count(change int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.misses = max(0, n.misses+change)
	if n.misses >= mostMisses {
		n.misses = 0
		n.pausedUntil = time.Now().Add(namesPause)
	}
}

// errForgotten is the error of a transaction whose session lacked a statement that it was given. Nothing was committed.
var errForgotten = errors.New("the session has lost a prepared statement")

// isMiss reports whether a session lacks a statement, or has one that a change of the tables has outdated.
func isMiss(err error) bool {
	server, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return false
	}
	switch server.Code {
	case "26000", "42P05":
		return true
	case "0A000":
		return server.Routine == "RevalidateCachedQuery"
	case "08P01": // from PgBouncer, if it tracks statements
		return strings.Contains(server.Message, "prepared statement")
	}
	return false
}

// named is one transaction that uses names.
type named struct {
	names *names
	later []string // the statements of its second round trip, which can't be sent again

	// The scope is a hash of later and of the last statement of the first round trip, which is prepared after them. So a session that
	// has this statement has them too.
	scope   string
	present []string // the statements that the session has; nil before the first round trip
}

// withNames returns a session for one transaction, whose calls of exchange use names if that helps. If there is a second round trip,
// later has its long statements.
func (s *Store) withNames(on session, later ...string) session {
	if s.names != nil && s.names.inUse() {
		on.named = &named{names: s.names, later: later}
	}
	return on
}

// exchange is session.exchange.
func (t *named) exchange(ctx context.Context, pg *pgconn.PgConn, steps []step) error {
	var err error
	if t.present == nil {
		err = t.begin(ctx, pg, steps)
	} else {
		err = t.send(ctx, pg, steps, false)
	}
	if isMiss(err) { // with texts, the repeat will work
		t.names.count(mostMisses)
		return fmt.Errorf("%w: %w", errForgotten, err)
	}
	return err
}

// introduced is the key of the names that a connection has sent with their texts. A pooler that tracks statements would close the
// connection at any other name.
const introduced = "pawl: names"

// begin sends the first round trip, which starts with BEGIN.
func (t *named) begin(ctx context.Context, pg *pgconn.PgConn, steps []step) error {
	t.present = slices.Clone(t.later)
	for _, st := range steps {
		if len(st.sql) > longestUnnamed {
			t.present = append(t.present, st.sql)
		}
	}
	if len(t.later) > 0 {
		for _, sql := range t.later {
			t.scope = t.names.of(t.scope, sql)
		}
		t.scope = t.names.of(t.scope, steps[len(steps)-1].sql)
	}
	known, _ := pg.CustomData()[introduced].(map[string]bool)
	if known == nil {
		known = map[string]bool{}
		pg.CustomData()[introduced] = known
	}
	if !slices.ContainsFunc(t.present, func(sql string) bool { return !known[t.name(sql)] }) {
		err := t.send(ctx, pg, steps, false)
		if err == nil {
			t.names.count(-1)
		}
		// Only if the server says that the transaction has failed is it certain that nothing was written [A2].
		if !isMiss(err) || pg.IsClosed() || pg.TxStatus() != 'E' {
			return err
		}
		t.names.count(1)
		steps = slices.Insert(steps, 0, step{sql: "ROLLBACK"}) // in the same round trip, so the pooler keeps the session
	}
	err := t.send(ctx, pg, steps, true)
	for _, sql := range t.present {
		known[t.name(sql)] = err == nil
	}
	return err
}

func (t *named) name(sql string) string { return t.names.of(t.scope, sql) }

// send is one round trip. With prepare, each statement is prepared just before it runs, and so with the settings of those before it.
//
// The steps get their rows only if all of them have succeeded. Otherwise, an admission that was rolled back would still count after
// the repeat has lost to a rival [A2].
func (t *named) send(ctx context.Context, pg *pgconn.PgConn, steps []step, prepare bool) error {
	formats := []int16{pgx.BinaryFormatCode}
	pipeline := pg.StartPipeline(ctx)
	for i, st := range steps {
		if !slices.Contains(t.present, st.sql) {
			pipeline.SendQueryParams(st.sql, st.values, nil, formats, formats)
			continue
		}
		name := t.name(st.sql)
		if prepare {
			pipeline.SendDeallocate(name) // the session may have it
			if i == len(steps)-1 {
				t.prepareLater(pipeline)
			}
			pipeline.SendPrepare(name, st.sql, nil)
		}
		pipeline.SendQueryPrepared(name, st.values, formats, formats)
	}
	rows, err := collect(pipeline, steps)
	if closing := pipeline.Close(); err == nil {
		err = closing
	}
	if err != nil {
		return err
	}
	for _, row := range rows {
		row.take(row.values)
	}
	return nil
}

func (t *named) prepareLater(pipeline *pgconn.Pipeline) {
	for _, sql := range t.later {
		pipeline.SendDeallocate(t.name(sql))
		pipeline.SendPrepare(t.name(sql), sql, nil)
	}
}

// heldRow is a row that its step hasn't got yet.
type heldRow struct {
	take   func(columns)
	values columns
}

// collect sends what a pipeline has, and returns copies of the steps' rows.
func collect(pipeline *pgconn.Pipeline, steps []step) (held []heldRow, _ error) {
	if err := pipeline.Sync(); err != nil {
		return nil, err
	}
	for len(steps) > 0 {
		result, err := pipeline.GetResults()
		if err != nil {
			return nil, err
		}
		switch rows := result.(type) {
		case nil:
			return nil, errors.New("the response lacks the result of a statement")
		case *pgconn.ResultReader:
			for take := steps[0].take; take != nil && rows.NextRow(); {
				values := slices.Clone(rows.Values())
				for i, value := range values {
					values[i] = bytes.Clone(value)
				}
				held = append(held, heldRow{take: take, values: values})
			}
			if _, err := rows.Close(); err != nil {
				return nil, err
			}
			steps = steps[1:]
		}
	}
	return held, nil
}
