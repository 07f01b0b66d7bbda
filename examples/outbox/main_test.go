package main

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver for PostgreSQL

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pagetest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/pawltest"
)

var _ Gate = (*client.Client)(nil)

func TestMain(m *testing.M) {
	needtest.IsolateEnvironment()
	m.Run()
}

// pageSQL returns the guide's SQL block that starts with a keyword.
func pageSQL(t *testing.T, keyword string) string {
	page := pagetest.Read(t, "../../docs/guides/existing-application.md") +
		pagetest.Read(t, "../../docs/operating/restore.md")
	return regexp.MustCompile("(?s)```sql\n(" + keyword + ".*?)```").FindStringSubmatch(page)[1]
}

func openDatabase(t *testing.T, driver, address string) *sql.DB {
	db := must.Value(sql.Open(driver, address))
	t.Cleanup(func() { must.Succeed(t, db.Close()) })
	db.SetMaxOpenConns(1)
	must.Value(db.Exec(schema))
	return db
}

// alertedIDs returns the rows that the guide's alert finds, whatever their age.
func alertedIDs(t *testing.T, db *sql.DB) (ids []string) {
	rows := must.Value(db.Query(pageSQL(t, "SELECT"), time.Now().Unix()+1))
	defer rows.Close()
	for rows.Next() {
		var id string
		must.Succeed(t, rows.Scan(&id))
		ids = append(ids, id)
	}
	must.Succeed(t, rows.Err())
	return ids
}

func TestProgramPaysOnceAndStops(t *testing.T) {
	t.Chdir(t.TempDir())
	var output strings.Builder
	log.SetOutput(&output)
	defer log.SetOutput(os.Stderr)
	synctest.Test(t, func(t *testing.T) {
		for _, firstRun := range []string{"1", ""} {
			t.Setenv("FIRST_RUN", firstRun)
			ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
			must.Succeed(t, run(ctx))
			cancel()
		}
	})
	if text := output.String(); strings.Count(text, "refunding") != 1 || !strings.Contains(text, "status: succeeded") {
		t.Errorf("two runs print:\n%s", text)
	}
}

func TestSQLRunsOnBothDatabases(t *testing.T) {
	if !strings.HasPrefix(schema, pageSQL(t, "CREATE")) {
		t.Error("the guide's table differs from schema.sql")
	}
	t.Run("SQLite", func(t *testing.T) { testSQL(t, openDatabase(t, "sqlite", ":memory:")) })
	t.Run("PostgreSQL", func(t *testing.T) {
		testSQL(t, openDatabase(t, "pgx", pgtest.Start(t, pgtest.NewestVersion(t), nil).Database(t)))
	})
}

func testSQL(t *testing.T, db *sql.DB) {
	ctx, refund := t.Context(), Refund{Order: "17", Cents: 500}
	for _, id := range []string{"form-1", "form-1", "form-2"} { // a double click, and an equal partial refund
		must.Value(submitForm(ctx, db, id, refund))
	}
	if _, err := submitForm(ctx, db, "form-1", Refund{Order: "17", Cents: 5000}); !errors.Is(err, ErrFormReused) {
		t.Errorf("a form with another amount returns %v", err)
	}
	outbox := Outbox{DB: db, Gate: pawltest.NewGate(t, nil, pawl.Handle(Payments{}))}
	for range 3 {
		must.Value(outbox.CheckNext(ctx))
	}
	must.Value(submitForm(ctx, db, "form-3", refund))
	must.Value(db.Exec(pageSQL(t, "UPDATE")))
	if _, err := outbox.CheckNext(ctx); !errors.Is(err, pawl.ErrNotFound) {
		t.Errorf("the check of a flagged row returns %v", err)
	}
	var total int
	must.Succeed(t, db.QueryRow("SELECT cents FROM refunded_totals").Scan(&total))
	if alerted := strings.Join(alertedIDs(t, db), " "); total != 1000 || alerted != "form-3" {
		t.Errorf("the total is %d, and the alert finds %q; want 1000 and form-3", total, alerted)
	}
}
