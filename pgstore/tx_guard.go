package pgstore

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
)

// userTxSQL holds the SQL that prepares a session for a user's function, and restores it afterward. See userTx.
type userTxSQL struct {
	// applyUserSettings is an expression that applies the settings of the role and the connection string for
	// the transaction.
	applyUserSettings string
	// save reads the session's role and the settings whose names are known. It is "" unless the session is
	// shared.
	save string
	// restore restores the session's role and settings. For a shared session, $1 is the result of save.
	restore string
	// verifyAndRestore is like restore, but fails with a division by zero unless the transaction began at the
	// time in its last parameter, and its commit will be durable.
	verifyAndRestore string
}

// declareCommitBlocker opens a cursor that makes every commit fail until the cursor is closed. The server runs
// the query of a WITH HOLD cursor at commit time, and this query fails, with commitBlockedText in its error.
// The user's function therefore can't commit part of its work, or commit with weaker settings, even with SQL
// that txGuard doesn't see [A3].
const (
	declareCommitBlocker = "DECLARE pawl_no_commit NO SCROLL CURSOR WITH HOLD FOR " +
		"SELECT pg_catalog.current_setting('" + commitBlockedText + "')"
	commitBlockedText = "only Pawl may commit this transaction"
	resetRole         = "pg_catalog.set_config('session_authorization', NULL, false), " +
		"pg_catalog.set_config('role', NULL, false)"
)

// newUserTxSQL builds the SQL for user transactions. user is the settings for the user's function.
//
// A session is shared if a pooler, a login trigger, or AfterConnect can give it settings of its own. preset
// names those that the server lists, and userSettable names the settings that any role can change.
func (s *Store) newUserTxSQL(user []setting, shared bool, preset, userSettable []string) userTxSQL {
	user = slices.DeleteFunc(slices.Clone(user), func(u setting) bool {
		return slices.ContainsFunc(s.settings, func(p setting) bool { return p.name == u.name && p.value == u.value })
	})
	l := userTxSQL{
		applyUserSettings: setConfigExpr(user, "true"),
		restore:           "SELECT " + resetRole + ", " + setConfigExpr(s.settings, "false"),
	}
	startParam := "$1"
	// Restore a shared session to its saved state. A pooler's other clients use it next, and must get neither
	// the function's settings nor Pawl's.
	if shared {
		for _, p := range s.settings {
			if !slices.Contains(preset, p.name) && (p.use != useVerifyOnly || p.name == readOnlySetting) {
				preset = append(preset, p.name)
			}
		}
		preset = append([]string{"session_authorization", "role"}, preset...)
		userSettable = slices.DeleteFunc(userSettable, func(name string) bool { return slices.Contains(preset, name) })
		names := "pg_catalog.unnest(" + quoteLiteral("{"+strings.Join(slices.Concat(preset, userSettable), ",")+"}") +
			"::pg_catalog.text[])"
		l.save = "SELECT ARRAY(SELECT pg_catalog.current_setting(" + names + ", true))"
		// Reset each changed setting to its default, and set the saved value only if that differs, so that the
		// session keeps following the server's configuration where it can. The settings in others are only
		// reset, because a reload of the configuration may be what changed them.
		l.restore = "SELECT pg_catalog.count(CASE WHEN pg_catalog.set_config(name, NULL, false)" +
			" OPERATOR(pg_catalog.<>) value AND n OPERATOR(pg_catalog.<=) " + strconv.Itoa(len(preset)) +
			" THEN pg_catalog.set_config(name, value, false) END)" +
			" FROM ROWS FROM (" + names +
			", pg_catalog.unnest($1::pg_catalog.text[])) WITH ORDINALITY AS saved (name, value, n)" +
			" WHERE value OPERATOR(pg_catalog.<>) pg_catalog.current_setting(name, true)"
		startParam = "$2"
	}
	condition := "pg_catalog.now() OPERATOR(pg_catalog.=) " + startParam + "::pg_catalog.timestamptz"
	for _, p := range s.settings {
		if p.use == useVerifyOnly { // an operator can change it while the function runs [A3]
			condition += " AND pg_catalog.current_setting('" + p.name + "') OPERATOR(pg_catalog.=) " +
				quoteLiteral(p.value)
		}
	}
	if s.replicated {
		condition += " AND pg_catalog.current_setting('synchronous_standby_names') OPERATOR(pg_catalog.<>) ''"
	}
	l.verifyAndRestore = strings.Replace(l.restore, "SELECT ",
		"SELECT 1 OPERATOR(pg_catalog./) ("+condition+")::integer, ", 1)
	return l
}

// sessionSetPattern matches a statement that changes a setting beyond its transaction.
var sessionSetPattern = regexp.MustCompile(`(?i)(^|;)(\s|--.*\n|/\*.*?\*/)*` +
	`set\s+(session\s|time\s|schema\s|[\w."]+\s*(=|\sto\b))` +
	`|set_config\s*\([^;]*,\s*false\s*\)`)

// customResetPattern matches a statement that can erase a custom setting, such as app.tenant. Only a new
// session gets such a setting again.
var customResetPattern = regexp.MustCompile(`(?i)(^|;)\s*reset\s+(all\b|[\w"]+\.)`)

// userTxKey is the key, in a connection's CustomData, of the userTx whose function is running.
const userTxKey = "pawl.watched"

// txGuard is a pgx tracer that inspects the SQL of a user's function before pgx sends it. The server can't
// reject a ROLLBACK, and would commit the statements that follow it in the same string or batch, without the
// operation's row [A2].
type txGuard struct{}

// inspect closes the connection if sql would end the user's transaction, or would run after it has ended. The
// server then rolls back. Outside a user's function, inspect does nothing.
//
// It also records whether sql changes a shared session. Only then is RESET ALL worth its cost, because it also
// erases the custom settings that the operator gave the session. Restoring the role and the commit's durability
// doesn't depend on this detection.
func (txGuard) inspect(ctx context.Context, conn *pgx.Conn, sql string) context.Context {
	pg := conn.PgConn()
	t, ok := pg.CustomData()[userTxKey].(*userTx)
	// DEALLOCATE can remove Pawl's prepared statements too, so send the rest of the transaction as text.
	if ok && t.s.statementNames != nil && strings.Contains(strings.ToLower(sql), "deallocate") {
		t.sess.namedTx = nil
		delete(pg.CustomData(), sentNamesKey)
	}
	switch {
	case !ok:
	case pg.TxStatus() == 'I' || endsTransaction(sql, pg.ParameterStatus("standard_conforming_strings") == "off"):
		t.closedByGuard = true
		_ = conn.Close(ctx)
	case t.savedSettings != nil && (sessionSetPattern.MatchString(sql) ||
		!t.s.server.pooled && customResetPattern.MatchString(sql)):
		t.sessionChanged = true
	}
	return ctx
}

func (g txGuard) TraceQueryStart(ctx context.Context, conn *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	// Allow a ROLLBACK on its own. Functions often send one before they return an error, and no other statement
	// comes with it.
	if isWord(strings.Trim(q.SQL, "; \n"), "rollback") {
		return ctx
	}
	return g.inspect(ctx, conn, q.SQL)
}

func (g txGuard) TraceBatchStart(ctx context.Context, conn *pgx.Conn, b pgx.TraceBatchStartData) context.Context {
	for _, q := range b.Batch.QueuedQueries {
		g.inspect(ctx, conn, q.SQL)
	}
	return ctx
}

func (g txGuard) TracePrepareStart(ctx context.Context, conn *pgx.Conn, q pgx.TracePrepareStartData) context.Context {
	return g.inspect(ctx, conn, q.SQL)
}

func (g txGuard) TraceCopyFromStart(ctx context.Context, conn *pgx.Conn, _ pgx.TraceCopyFromStartData) context.Context {
	return g.inspect(ctx, conn, "")
}

func (txGuard) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)       {}
func (txGuard) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData)   {}
func (txGuard) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)       {}
func (txGuard) TracePrepareEnd(context.Context, *pgx.Conn, pgx.TracePrepareEndData)   {}
func (txGuard) TraceCopyFromEnd(context.Context, *pgx.Conn, pgx.TraceCopyFromEndData) {}

// setConfigExpr returns an expression that applies settings, except for those of useVerifyOnly. They last for
// the transaction if local is "true", and otherwise for the session.
//
// Use it only as an output column. The planner can skip a call whose value doesn't reach the result: PostgreSQL 19
// replaces "ARRAY[...] IS NULL" with false.
func setConfigExpr(list []setting, local string) string {
	var calls []string
	for _, p := range list {
		value := quoteLiteral(p.value)
		if p.name == syncCommitSetting { // never weaken remote_apply, as in "apply_settings"
			value = "CASE WHEN pg_catalog.current_setting('" + syncCommitSetting +
				"') OPERATOR(pg_catalog.=) 'remote_apply'" +
				" THEN 'remote_apply' ELSE " + value + " END"
		}
		if p.use != useVerifyOnly {
			calls = append(calls, "pg_catalog.set_config('"+p.name+"', "+value+", "+local+")")
		}
	}
	return "ARRAY[" + strings.Join(calls, ", ") + "]::pg_catalog.text[]"
}

// quoteLiteral returns a string literal whose meaning doesn't depend on standard_conforming_strings.
func quoteLiteral(text string) string {
	return "E'" + strings.NewReplacer(`'`, `''`, `\`, `\\`).Replace(text) + "'"
}
