package pgstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file has the optional indexes, which an existing store can lack. The server maintains them for the writes of every version
// of Pawl. Without one, the store runs a slower statement instead.

// The names of the optional indexes.
const (
	requestsByAction    = "requests_action"
	requestsByPrincipal = "requests_principal"
	requestsByTenant    = "requests_tenant"
	requestsByKind      = "requests_kind"
	failedNotices       = "requests_failed"
	operationsByAction  = "operations_action"
)

type index struct{ name, table, keys, condition string }

// optionalIndexes returns their definitions. Each has a condition that only its own statements repeat. Otherwise, a plan that was
// made for an empty table could use it for another statement, and read all of it later.
func optionalIndexes() []index {
	const (
		details = `split_part(split_part(record, ',"Details":', 2), '},"Why":', 1)` // as in part_quoted.sql
		action  = `(hashtextextended(%s, 0) # hashtextextended(tenant || ' ' || kind, 0))`
		listed  = `answer_by > '-infinity'`
	)
	return []index{
		{name: requestsByAction, table: "requests", keys: fmt.Sprintf(action, details), condition: "record <> ''"},
		{name: requestsByPrincipal, table: "requests", keys: "principal, asked_at, id", condition: listed},
		{name: requestsByTenant, table: "requests", keys: "tenant, asked_at, id", condition: listed},
		{name: requestsByKind, table: "requests", keys: "kind, asked_at, id", condition: listed},
		{name: failedNotices, table: "requests", keys: "notice_at", condition: "notice_failed"},
		{name: operationsByAction, table: "operations", keys: fmt.Sprintf(action, "details"), condition: "status >= 50 AND kind <> ''"},
	}
}

// create returns the statement that creates the index. how is "CONCURRENTLY" or "IF NOT EXISTS".
func (i index) create(how string) string {
	return fmt.Sprintf("CREATE INDEX %s %s ON pawl.%s (%s) WHERE %s;\n", how, i.name, i.table, i.keys, i.condition)
}

// indexesOf returns the statements that create a table's optional indexes in a transaction, which blocks writes to it.
func indexesOf(table string) string {
	var sql strings.Builder
	for _, i := range optionalIndexes() {
		if i.table == table {
			sql.WriteString(i.create("IF NOT EXISTS"))
		}
	}
	return sql.String()
}

// indexComments returns the statements for all optional indexes as SQL comments.
func indexComments() string {
	var sql strings.Builder
	for _, i := range optionalIndexes() {
		sql.WriteString("--   " + i.create("CONCURRENTLY IF NOT EXISTS"))
	}
	return sql.String()
}

func (s *Store) hasIndex(name string) bool { return slices.Contains(*s.indexes.Load(), name) }

// missingIndexes returns the optional indexes that a store of this version should have, and that are absent or invalid.
func (v server) missingIndexes(version int) []index {
	return slices.DeleteFunc(optionalIndexes(), func(i index) bool {
		unneeded := i.name == operationsByAction && version < approvalsRule // it would make every operation write more WAL
		return unneeded || slices.Contains(v.indexes, i.name) || !slices.Contains(v.tables, i.table)
	})
}

func indexWarnings(missing []index) []string {
	if len(missing) == 0 {
		return nil
	}
	var names []string
	for _, i := range missing {
		names = append(names, i.name)
	}
	return []string{"some indexes are missing (" + strings.Join(names, ", ") + "), so reading approval requests is slower; " +
		"run pawl migrate as the owner of the tables"}
}

// indexSmallTable returns the step that adds operationsByAction along with a new rule, if the table is so small that admissions
// won't notice the wait. A new store then needs no second migration. The transaction must have locked the table.
func (s *Store) indexSmallTable() step {
	return step{sql: in(s.options.Schema, `DO $$
BEGIN
IF pg_total_relation_size('pawl.operations') <= 16 * 1024 * 1024 THEN
    `+indexesOf("operations")+`END IF;
EXCEPTION WHEN insufficient_privilege THEN NULL; -- pawl check warns
END $$`)}
}

// buildIndexes builds the missing optional indexes while other instances keep writing.
func (s *Store) buildIndexes(ctx context.Context, config *pgxpool.Config) error {
	if len(s.server.missingIndexes(s.versionAtStart)) == 0 {
		return nil
	}
	defer s.lookout.start()()
	conn, err := s.connectDirectly(ctx, config)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	on := direct(conn)
	if !s.server.pooled { // behind a pooler, the settings would stay in a session that other clients share
		if err := on.run(ctx, s.set(s.withoutTimeouts(), false)); err != nil {
			return classify(err, driver.ErrUnavailable)
		}
	}
	for {
		missing, err := s.buildNextIndex(ctx, on)
		var code string
		if e, ok := errors.AsType[*pgconn.PgError](err); ok {
			code = e.Code
		}
		switch {
		case code == "42501": // the role doesn't own the tables
			s.options.Logger.WarnContext(ctx, indexWarnings(missing)[0], "realm", s.identity.Realm)
			return nil
		case code == "40P01" || code == "42P07" || code == "23505": // another migration started the same build
		case err != nil || len(missing) == 0:
			return classify(err, driver.ErrUnavailable)
		}
	}
}

// buildNextIndex builds one of the missing indexes, or waits a moment if another session is building one. It returns those that
// were missing before.
func (s *Store) buildNextIndex(ctx context.Context, on session) (missing []index, err error) {
	// An unfinished index is invalid, whether its build is running or was interrupted. Only the lock tells them apart.
	building := false
	err = on.run(ctx, step{sql: s.sql["building_index"], row: func(rows pgx.Rows) error { return rows.Scan(&building) }})
	if err != nil {
		return optionalIndexes(), err
	}
	v, err := s.examine(ctx, on)
	if err != nil {
		return optionalIndexes(), err
	}
	missing = v.missingIndexes(s.versionAtStart)
	if len(missing) == 0 {
		return nil, nil
	}
	if building {
		wait.Sleep(ctx, 200*time.Millisecond)
		return missing, ctx.Err()
	}
	next := missing[0]
	s.options.Logger.InfoContext(ctx, "building an index; instances can keep running", "index", next.name)
	for _, sql := range []string{"DROP INDEX CONCURRENTLY IF EXISTS pawl." + next.name, next.create("CONCURRENTLY")} {
		// Only the simple protocol runs a statement outside a transaction on every supported server version.
		if _, err := on.conn.PgConn().Exec(ctx, in(s.options.Schema, sql)).ReadAll(); err != nil {
			return missing, err
		}
	}
	return missing, nil
}
