package pgstore

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
)

// lending has the statements that lend a session to the caller's function, and take it back.
type lending struct {
	usual   string // an expression that gives the function the settings of its role and connection string
	save    string // only for a shared session: reads its role and the settings that are known by name
	restore string // gives the session its settings and its role again; for a shared session, $1 is from save
	confirm string // restore, which also fails unless the transaction began at its last parameter, and its commit is durable
}

// noCommit makes each commit fail until the cursor is closed, because the server runs the query of such a cursor when it
// commits. So the function can't commit a part of its work, or commit with weaker settings, also with SQL that the watcher
// doesn't see [A3].
const (
	noCommit  = "DECLARE pawl_no_commit NO SCROLL CURSOR WITH HOLD FOR SELECT pg_catalog.current_setting('" + onlyPawl + "')"
	onlyPawl  = "only Pawl may commit this transaction"
	resetRole = "pg_catalog.set_config('session_authorization', NULL, false), pg_catalog.set_config('role', NULL, false)"
)

// newLending builds the statements. usual are the function's settings. A session is shared if a pooler, a login trigger, or
// AfterConnect can give it settings, of which the server lists those in given.
// others are the remaining settings that any role can change.
func (s *Store) newLending(usual []setting, shared bool, given, others []string) lending {
	usual = slices.DeleteFunc(slices.Clone(usual), func(u setting) bool {
		return slices.ContainsFunc(s.settings, func(p setting) bool { return p.name == u.name && p.value == u.value })
	})
	l := lending{usual: assign(usual, "true"), restore: "SELECT " + resetRole + ", " + assign(s.settings, "false")}
	begun := "$1"
	if shared { // other clients of a pooler use the session next, and mustn't get Pawl's settings either
		for _, p := range s.settings {
			if !slices.Contains(given, p.name) && (p.use != required || p.name == readOnly) {
				given = append(given, p.name)
			}
		}
		given = append([]string{"session_authorization", "role"}, given...)
		others = slices.DeleteFunc(others, func(name string) bool { return slices.Contains(given, name) })
		names := "pg_catalog.unnest(" + literal("{"+strings.Join(slices.Concat(given, others), ",")+"}") + "::pg_catalog.text[])"
		l.save = "SELECT ARRAY(SELECT pg_catalog.current_setting(" + names + ", true))"
		// If the default is the saved value, the session keeps following the server's configuration. The others only get their
		// default, because the configuration can have changed them meanwhile.
		l.restore = "SELECT pg_catalog.count(CASE WHEN pg_catalog.set_config(name, NULL, false) OPERATOR(pg_catalog.<>) value" +
			" AND n OPERATOR(pg_catalog.<=) " + strconv.Itoa(len(given)) + " THEN pg_catalog.set_config(name, value, false) END)" +
			" FROM ROWS FROM (" + names + ", pg_catalog.unnest($1::pg_catalog.text[])) WITH ORDINALITY AS saved (name, value, n)" +
			" WHERE value OPERATOR(pg_catalog.<>) pg_catalog.current_setting(name, true)"
		begun = "$2"
	}
	holds := "pg_catalog.now() OPERATOR(pg_catalog.=) " + begun + "::pg_catalog.timestamptz"
	for _, p := range s.settings {
		if p.use == required { // [A3] an operator can change it while the function runs
			holds += " AND pg_catalog.current_setting('" + p.name + "') OPERATOR(pg_catalog.=) " + literal(p.value)
		}
	}
	if s.replicated {
		holds += " AND pg_catalog.current_setting('synchronous_standby_names') OPERATOR(pg_catalog.<>) ''"
	}
	l.confirm = strings.Replace(l.restore, "SELECT ", "SELECT 1 OPERATOR(pg_catalog./) ("+holds+")::integer, ", 1)
	return l
}

// setsSession matches a statement that changes a setting beyond its transaction.
var setsSession = regexp.MustCompile(`(?i)(^|;)(\s|--.*\n|/\*.*?\*/)*set\s+(session\s|time\s|schema\s|[\w."]+\s*(=|\sto\b))|set_config\s*\([^;]*,\s*false\s*\)`)

// erasesCustom matches a statement that can erase a custom setting, which only a new session gets again.
var erasesCustom = regexp.MustCompile(`(?i)(^|;)\s*reset\s+(all\b|[\w"]+\.)`)

// watched is the key of a connection's transaction, while its function runs.
const watched = "pawl.watched"

// watcher sees a function's SQL before pgx sends it. The server can't refuse a ROLLBACK, and would commit what follows it in the
// same text or batch, without the operation's row [A2].
type watcher struct{}

// see closes the connection if sql would end the transaction, or run after its end. The server then rolls back.
//
// It also notes whether sql changes a shared session. Only then is RESET ALL worth its cost: it also erases the custom settings
// that the operator gave the session. The role and the commit's durability don't depend on that note.
func (watcher) see(ctx context.Context, conn *pgx.Conn, sql string) context.Context {
	pg := conn.PgConn()
	t, ok := pg.CustomData()[watched].(*transaction)
	if ok && t.s.names != nil && strings.Contains(strings.ToLower(sql), "deallocate") { // it can remove Pawl's statements too
		t.on.named = nil
		delete(pg.CustomData(), introduced)
	}
	switch {
	case !ok:
	case pg.TxStatus() == 'I' || endsTransaction(sql, pg.ParameterStatus("standard_conforming_strings") == "off"):
		t.stopped = true
		_ = conn.Close(ctx)
	case t.saved != nil && (setsSession.MatchString(sql) || !t.s.server.pooled && erasesCustom.MatchString(sql)):
		t.changed = true
	}
	return ctx
}

func (w watcher) TraceQueryStart(ctx context.Context, conn *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	if isWord(strings.Trim(q.SQL, "; \n"), "rollback") { // usual before a function returns its error, and nothing follows it
		return ctx
	}
	return w.see(ctx, conn, q.SQL)
}

func (w watcher) TraceBatchStart(ctx context.Context, conn *pgx.Conn, b pgx.TraceBatchStartData) context.Context {
	for _, q := range b.Batch.QueuedQueries {
		w.see(ctx, conn, q.SQL)
	}
	return ctx
}

func (w watcher) TracePrepareStart(ctx context.Context, conn *pgx.Conn, q pgx.TracePrepareStartData) context.Context {
	return w.see(ctx, conn, q.SQL)
}

func (w watcher) TraceCopyFromStart(ctx context.Context, conn *pgx.Conn, _ pgx.TraceCopyFromStartData) context.Context {
	return w.see(ctx, conn, "")
}

func (watcher) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)       {}
func (watcher) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData)   {}
func (watcher) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)       {}
func (watcher) TracePrepareEnd(context.Context, *pgx.Conn, pgx.TracePrepareEndData)   {}
func (watcher) TraceCopyFromEnd(context.Context, *pgx.Conn, pgx.TraceCopyFromEndData) {}

// assign returns an expression that changes settings: for the transaction if local is "true", else for the session.
func assign(list []setting, local string) string {
	var calls []string
	for _, p := range list {
		value := literal(p.value)
		if p.name == durability { // as in set.sql
			value = "CASE WHEN pg_catalog.current_setting('" + durability + "') OPERATOR(pg_catalog.=) 'remote_apply'" +
				" THEN 'remote_apply' ELSE " + value + " END"
		}
		if p.use != required {
			calls = append(calls, "pg_catalog.set_config('"+p.name+"', "+value+", "+local+")")
		}
	}
	return array(calls) + " IS NULL"
}

func array(texts []string) string {
	return "ARRAY[" + strings.Join(texts, ", ") + "]::pg_catalog.text[]"
}

// literal quotes a text so that no setting changes its meaning.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`'`, `''`, `\`, `\\`).Replace(text) + "'"
}
