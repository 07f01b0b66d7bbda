package pgstore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
)

// This file adds the columns and the indexes that keep a name to one holder [A19]. The format stays 4, because version
// 1.12 can keep running: its rows have no value in the column claims, and so never violate the unique index.
//
// The two tables change in separate transactions. Running instances lock them in both orders, so under load, one
// transaction would never get both locks in time.

const uniqueKeyIndex = "operations_key"

// isKeyIndex reports whether every admission of a key needs the index, so that no instance can start without it.
func isKeyIndex(i index) bool { return i.name == uniqueKeyIndex || i.name == "operations_erased_key" }

func (s *Store) keyIndexes() []index {
	return slices.DeleteFunc(slices.Clone(s.knownIndexes), func(i index) bool { return !isKeyIndex(i) })
}

// canClaim reports whether the store has everything that this file adds.
func (s *Store) canClaim(v serverInfo) bool {
	return v.hasKeyScopes && v.hasClaims && !slices.ContainsFunc(s.missingIndexes(v), isKeyIndex)
}

// claimsMissing is the error for a store that this instance can't migrate.
func claimsMissing() error {
	return misconfigured("%s", storekit.OutdatedMessage("as the owner of the tables, "+storekit.MigrateBesideInstances))
}

// addColumnsSQL returns a statement that adds columns to a table if it lacks the first of them. Instances queue behind
// a wait for the table's lock, which a backup can hold for hours, so each attempt is short.
func addColumnsSQL(table, first, alterations string) string {
	return fmt.Sprintf(`DO $$
DECLARE
    timeout text := current_setting('lock_timeout');
BEGIN
IF EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'pawl.%[1]s'::regclass AND attname = '%[2]s') THEN
    RETURN;
END IF;
LOCK TABLE pawl.%[1]s IN SHARE UPDATE EXCLUSIVE MODE; -- blocks no instance, and ends an autovacuum
PERFORM set_config('lock_timeout', '100ms', true);
FOR attempt IN 1..20 LOOP
    BEGIN
        ALTER TABLE pawl.%[1]s
%[3]s;
        PERFORM set_config('lock_timeout', timeout, true);
        RETURN;
    EXCEPTION WHEN lock_not_available THEN
        PERFORM pg_sleep(1);
    END;
END LOOP;
RAISE EXCEPTION 'a backup or another long transaction uses the table %[1]s; run the same migration again when it has ended'
    USING ERRCODE = '%[4]s';
END $$;
`, table, first, alterations, tableBusyCode)
}

// tableBusyCode is the SQLSTATE with which addColumnsSQL gives up.
const tableBusyCode = "PW001"

func keyScopeColumnsSQL() string {
	return addColumnsSQL("meta", "keys_per_caller",
		"            ADD COLUMN IF NOT EXISTS keys_per_caller text[] NOT NULL DEFAULT '{}',\n"+
			"            ADD COLUMN IF NOT EXISTS keys_per_caller_undone text[] NOT NULL DEFAULT '{}'")
}

func claimColumnsSQL() string {
	return addColumnsSQL("operations", "claims",
		"            ADD COLUMN IF NOT EXISTS claims boolean,\n"+
			"            ADD COLUMN IF NOT EXISTS no_effect boolean NOT NULL DEFAULT false")
}

// checkCanAddClaims returns an error, before anything changes, if this call can't complete the migration.
func (s *Store) checkCanAddClaims(ctx context.Context, conn *pgx.Conn) error {
	if s.mode.Purpose == storekit.ToOpen {
		var size int64
		err := newDirectSession(conn).run(ctx, statement{
			sql:     s.sql["operations_size"],
			scanRow: func(rows pgx.Rows) error { return rows.Scan(&size) },
		})
		if err != nil {
			return err
		}
		if size > smallTableBytes { // the scan and the index build would delay the start for too long
			return claimsMissing()
		}
	}
	if s.server.hasClaims { // after an attempt that changed only meta, 1.12 can have gained more callers
		return nil
	}
	return storekit.CheckAnswered(s.options.KeysPerCaller, func(callers *storekit.KeyCallers) error {
		return s.scanKeys(ctx, conn, storekit.KeyScan{Callers: callers}, nil)
	})
}

// addKeyScopeColumns changes the table meta in the current transaction. Its lock blocks all instances until the commit.
func (s *Store) addKeyScopeColumns(ctx context.Context, sess session) error {
	if s.server.hasKeyScopes {
		return nil
	}
	err := sess.run(ctx, s.startupSettings(), statement{sql: withSchema(s.options.Schema, keyScopeColumnsSQL())})
	s.server.hasKeyScopes = err == nil
	return explainAlterError(err)
}

// addClaims changes the table operations in its own transaction. It also builds the indexes, unless Migrate will.
func (s *Store) addClaims(ctx context.Context, conn *pgx.Conn) (err error) {
	stmts := []statement{{sql: withSchema(s.options.Schema, claimColumnsSQL())}}
	if s.mode.Purpose != storekit.ToMigrate {
		stmts = append(stmts, statement{sql: withSchema(s.options.Schema, repairIndexesSQL(s.keyIndexes()))})
	}
	sess := newDirectSession(conn)
	if err := sess.send(ctx, sess.begin, []statement{s.startupSettings()}, stmts, sess.commit); err != nil {
		return explainAlterError(err)
	}
	return s.rereadSchema(ctx, sess)
}

func explainAlterError(err error) error {
	e, ok := errors.AsType[*pgconn.PgError](err)
	switch {
	case ok && e.Code == "42501": // the role doesn't own the tables
		return claimsMissing()
	case ok && e.Code == tableBusyCode:
		return driver.Errorf(driver.ErrUnavailable, "the migration isn't complete, because %s", e.Message)
	}
	return err
}
