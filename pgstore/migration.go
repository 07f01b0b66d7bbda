package pgstore

import (
	"context"
	_ "embed" // for the schema
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// baseSchema creates the tables that every store needs. They never change, because older versions of Pawl use
// them too.
//
//go:embed schema.sql
var baseSchema string

func baseTables() []string { return []string{"meta", "operations", "grants", "entries"} }

// Migration returns the SQL that creates the store's tables in a schema, for use with your own migration tool.
// Comments at its end list the privileges that an instance needs. After you run the SQL, [Migrate] creates the
// store in those tables, and needs no privilege to create tables.
//
// In an existing store, the SQL only adds the missing tables of optional features, and the missing indexes of tables of
// up to 16 MB. Instances can keep running. For a larger table, it raises a warning, and its comments have the
// statements that build indexes without blocking writes.
func Migration(schema string) string {
	return withSchema(schema, "-- The tables of one store. Run this as their owner. After an upgrade, run it again; "+
		"instances can keep running.\n"+
		"BEGIN READ WRITE;\n"+migrationSQL(capabilities())+repairIndexesSQL()+`
COMMIT;

-- If your application connects as another role, such as app, grant it these privileges, and again after tables are added:
--   GRANT USAGE ON SCHEMA pawl TO app;
--   GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA pawl TO app;

-- pawl migrate builds missing indexes without blocking writes, as the owner of the tables.
-- To build them yourself, run each statement outside a transaction. If one is interrupted, drop its index, and run it again.
`+indexComments(1)+"-- A store that has approval rules also needs these:\n"+indexComments(approvalsVersion))
}

// Each block returns early if its tables exist, because even CREATE INDEX IF NOT EXISTS would block all writes.
// The blocks query pg_tables, because to_regclass can miss a table that a concurrent migration has just
// created.
const (
	createBase = `
DO $$
BEGIN
PERFORM pg_advisory_xact_lock(5006417920);                       -- one migration at a time
IF EXISTS (SELECT FROM pg_tables WHERE schemaname = 'pawl' AND tablename = 'meta') THEN
    RETURN;
END IF;
IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'pawl') THEN -- its owner may not be allowed to create one
    CREATE SCHEMA pawl;
END IF;

%s
END $$;
`
	createCapability = `
DO $$
DECLARE
    caller text := current_setting('role');
BEGIN
IF %s THEN
    RETURN;
END IF;
PERFORM set_config('role', tableowner, true)                     -- all tables have the same owner
   FROM pg_tables WHERE schemaname = 'pawl' AND tablename = 'meta';

%s
PERFORM set_config('role', caller, true);
END $$;
`
)

// migrationSQL returns the statements that create the missing tables in the schema pawl.
func migrationSQL(all []capability) string {
	sql := fmt.Sprintf(createBase, baseSchema)
	for _, c := range all {
		skip := fmt.Sprintf("'{%s}' <@ ARRAY(SELECT tablename FROM pg_tables WHERE schemaname = 'pawl')",
			strings.Join(c.tables, ","))
		// Never recreate the lost tables of an enabled rule. Empty tables would allow what the rule forbids.
		if c.ruleVersion > 0 {
			skip += fmt.Sprintf(" OR EXISTS (SELECT FROM pawl.meta WHERE version >= %d)", c.ruleVersion)
		}
		sql += fmt.Sprintf(createCapability, skip, c.schema)
	}
	return sql
}

// createMissingTables runs the migration in the current transaction. It is not an error if the role may not add
// tables to an existing store. The capabilities then stay disabled.
func (s *Store) createMissingTables(ctx context.Context, conn *pgx.Conn) error {
	if len(s.server.tables) == len(s.tables()) {
		return nil
	}
	// Only the simple protocol accepts several statements in one string.
	_, err := conn.PgConn().Exec(ctx,
		"SAVEPOINT migration;"+withSchema(s.options.Schema, migrationSQL(s.capabilities))).ReadAll()
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == "42501" && len(s.server.tables) > 0 {
		_, err = conn.PgConn().Exec(ctx, "ROLLBACK TO migration").ReadAll()
	}
	if err != nil {
		return err
	}
	v, err := s.readServerInfo(ctx, session{conn: conn})
	// Keep the other fields, which must describe the session before Pawl changed its settings.
	s.server.tables, s.server.indexes, s.server.disabled = v.tables, v.indexes, v.disabled
	return err
}
