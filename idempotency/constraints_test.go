package idempotency

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"modernc.org/sqlite"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/sqlitestore"
)

func loggingGate(t *testing.T, store driver.Store, log *strings.Builder) *pawl.Gate {
	config := &pawl.Config{Passive: true, Logger: slog.New(slog.NewTextHandler(log, nil))}
	gate := must.Value(pawl.New(t.Context(), store, config))
	t.Cleanup(func() { must.Succeed(t, gate.Close()) })
	return gate
}

// openLoggingSQLite returns a database whose store and gate write to log.
func openLoggingSQLite(t *testing.T, name string, log *strings.Builder) database {
	return openSQLiteWith(t, name, log, nil)
}

func openSQLiteWith(t *testing.T, name string, log *strings.Builder, foreignKeys *bool) database {
	path := filepath.Join(t.TempDir(), name)
	logger := slog.New(slog.NewTextHandler(log, nil))
	options := sqlitestore.Options{Timings: timingstest.LongTransactions(), Logger: logger, ForeignKeys: foreignKeys}
	store := must.Value(sqlitestore.Create(t.Context(), path, &options))
	t.Cleanup(func() { must.Succeed(t, store.Close()) })
	db := open(t, path)
	db.inTx = InTx[*sqlitestore.Tx](loggingGate(t, store, log), callerOf, nil)
	return db
}

// wantCredits runs statements under a key. The handler responds with the number of credits.
func (db database) wantCredits(t *testing.T, want, name string, statements ...string) {
	t.Helper()
	newRoute(db.inTx, func(w http.ResponseWriter, r *http.Request) {
		for _, statement := range statements {
			must.Succeed(t, db.exec(r, statement))
		}
		var credits int
		must.Succeed(t, db.queryInt(r, "SELECT count(*) FROM credits", &credits))
		fmt.Fprint(w, "credits: ", credits)
	}).want(t, want, 1, key(name))
}

func (db database) createCredit(t *testing.T) {
	db.wantCredits(t, "200 credits: 1", "create", "CREATE TABLE accounts (id int PRIMARY KEY)",
		"CREATE TABLE credits (account int REFERENCES accounts ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED)",
		"INSERT INTO accounts VALUES (1)", "INSERT INTO credits VALUES (1)")
}

func testForeignKeysAreEnforced(t *testing.T, db database, log *strings.Builder, wantCode string) {
	db.createCredit(t)
	db.wantCredits(t, "200 credits: 0", "delete", "DELETE FROM accounts")
	const credit = "INSERT INTO credits VALUES (7)"
	db.wantCredits(t, "500 internal error", "credit", credit)
	db.wantCredits(t, "200 credits: 1", "credit", credit, "INSERT INTO accounts VALUES (7)")
	if text := log.String(); !strings.Contains(text, wantCode) || strings.Contains(strings.ToLower(text), "foreign") {
		t.Errorf("want %s, and neither a warning nor the database's message:\n%s", wantCode, text) // [S2]
	}
}

func TestForeignKeys_EnabledOnSQLite(t *testing.T) {
	sqlite.RegisterConnectionHook(func(c sqlite.ExecQuerierContext, dsn string) error {
		if !strings.Contains(dsn, "/shop.db?") { // the hook runs for every database in the process
			return nil
		}
		_, err := c.ExecContext(context.Background(), "PRAGMA foreign_keys = ON", nil)
		return err
	})
	var log strings.Builder
	testForeignKeysAreEnforced(t, openLoggingSQLite(t, "shop.db", &log), &log, "result_code=787")
}

func TestForeignKeys_Postgres(t *testing.T) {
	var log strings.Builder
	db := open(t, pgtest.Start(t, pgtest.NewestVersion(t), nil).Database(t))
	db.inTx = InTx[pgx.Tx](loggingGate(t, db.store, &log), callerOf, nil)
	testForeignKeysAreEnforced(t, db, &log, "sqlstate=23503")
}

func TestForeignKeys_DeclaredOnSQLite(t *testing.T) {
	var log strings.Builder
	testForeignKeysAreEnforced(t, openSQLiteWith(t, "pawl.db", &log, new(true)), &log, "result_code=787")

	db := openSQLiteWith(t, "pawl.db", &log, new(false))
	db.createCredit(t)
	db.wantCredits(t, "200 credits: 1", "delete", "DELETE FROM accounts")
}

func TestForeignKeys_UndeclaredOnSQLite(t *testing.T) {
	var log strings.Builder
	db := openLoggingSQLite(t, "pawl.db", &log)
	db.createCredit(t)
	route := newRoute(db.inTx, func(http.ResponseWriter, *http.Request) { t.Error("the handler ran") })
	route.post()
	if !strings.Contains(log.String(), "Options.ForeignKeys") {
		t.Errorf("the log doesn't name the option:\n%s", &log)
	}
}

func TestAbortedTransactionIsLogged(t *testing.T) {
	var log strings.Builder
	db := openLoggingSQLite(t, "pawl.db", &log)
	defer func() {
		if recover() == nil || !strings.Contains(log.String(), "handler panicked") {
			t.Errorf("want a panic, and its log line:\n%s", &log)
		}
	}()
	newRoute(db.inTx, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }).post()
}
