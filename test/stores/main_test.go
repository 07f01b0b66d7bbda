// These tests run a gate on each real store.
package stores_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/mongostore"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/sqlitestore"
	"github.com/pawl-go/pawl/timings"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Main(m)) }

// opener opens the same store each time, and adopts the timings.
type opener func(ctx context.Context, tm timings.Timings) (driver.Store, error)

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

func onSQLite(path string) opener {
	return func(ctx context.Context, tm timings.Timings) (driver.Store, error) {
		return sqlitestore.Open(ctx, path, &sqlitestore.Options{Timings: tm, AdoptTimings: true, Logger: quiet()})
	}
}

func newFile(t *testing.T) string { return filepath.Join(t.TempDir(), "pawl.db") }

// eachStore runs a test on a new store of each real kind.
func eachStore(t *testing.T, test func(*testing.T, opener)) {
	t.Run("SQLite", func(t *testing.T) {
		t.Parallel()
		test(t, onSQLite(newFile(t)))
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		dsn := pgtest.Shared(t, pgtest.Newest(t)).Database(t)
		test(t, func(ctx context.Context, tm timings.Timings) (driver.Store, error) {
			return pgstore.Open(ctx, dsn, &pgstore.Options{Timings: tm, AdoptTimings: true, Logger: quiet()})
		})
	})
	t.Run("MongoDB", func(t *testing.T) {
		t.Parallel()
		uri := mongotest.URI(mongotest.Lab{TB: t}.Set("set", 1).Members...)
		test(t, func(ctx context.Context, tm timings.Timings) (driver.Store, error) {
			return mongostore.Open(ctx, uri, &mongostore.Options{Timings: tm, AdoptTimings: true, Logger: quiet()})
		})
	})
}

func (o opener) open(t *testing.T, tm timings.Timings) driver.Store {
	t.Helper()
	s, err := o(t.Context(), tm)
	must(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
