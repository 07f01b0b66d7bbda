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

// baseSchema creates the tables that every store needs. They never change, because older instances use them too.
//
//go:embed schema.sql
var baseSchema string

func baseTables() []string { return []string{"meta", "operations", "grants", "entries"} }

// Migration returns the SQL that creates the tables in a schema, and the rights that an instance needs, for
// those who want to run it themselves. Then [Migrate] creates the store in them, and needs no right to create tables.
//
// In an existing store, the SQL adds only the tables of capabilities that are missing. Instances can keep running.
func Migration(schema string) string {
	return in(schema, "-- The tables of one store. Run this as their owner. After an upgrade, run it again; instances can keep running.\n"+
		"BEGIN READ WRITE;\n"+migration(capabilities())+`
COMMIT;

-- If your program connects as another role, such as app, that one needs these rights, also after tables were added:
--   GRANT USAGE ON SCHEMA pawl TO app;
--   GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA pawl TO app;

-- A store that has approval rules also needs these indexes. pawl migrate builds the missing ones, as the owner of the tables.
-- To build them yourself, run each statement outside a transaction. If one is interrupted, drop its index, and run it again.
`+indexComments())
}

// Each block ends early if its tables exist, because even CREATE INDEX IF NOT EXISTS would make all writes wait. The
// blocks read the catalog's tables, because to_regclass can miss what another migration has just created.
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

// migration returns the statements that create what is missing in the schema pawl.
func migration(all []capability) string {
	sql := fmt.Sprintf(createBase, baseSchema)
	for _, c := range all {
		skip := fmt.Sprintf("'{%s}' <@ ARRAY(SELECT tablename FROM pg_tables WHERE schemaname = 'pawl')", strings.Join(c.tables, ","))
		if c.rule > 0 { // empty tables in place of lost ones would allow what the rule forbids
			skip += fmt.Sprintf(" OR EXISTS (SELECT FROM pawl.meta WHERE version >= %d)", c.rule)
		}
		sql += fmt.Sprintf(createCapability, skip, c.schema)
	}
	return sql
}

// migrate creates missing tables in the present transaction. If the role may not add to an existing store, that is no
// error: the capabilities stay off.
func (s *Store) migrate(ctx context.Context, conn *pgx.Conn) error {
	if len(s.server.tables) == len(s.tables()) {
		return nil
	}
	// The simple protocol runs several statements.
	_, err := conn.PgConn().Exec(ctx, "SAVEPOINT migration;"+in(s.options.Schema, migration(s.capabilities))).ReadAll()
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == "42501" && len(s.server.tables) > 0 {
		_, err = conn.PgConn().Exec(ctx, "ROLLBACK TO migration").ReadAll()
	}
	if err != nil {
		return err
	}
	v, err := s.examine(ctx, session{conn: conn})
	// The other facts must be from before Pawl changed the settings.
	s.server.tables, s.server.indexes, s.server.off = v.tables, v.indexes, v.off
	return err
}
