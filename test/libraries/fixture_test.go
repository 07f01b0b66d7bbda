package libraries

import (
	"context"
	"database/sql"
	"log/slog"
	"os"
	"testing"

	"github.com/jmoiron/sqlx"
	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect/pgdialect"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/pgstore"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Main(m)) }

// fixture is a program with its own pool, each library on that pool, and two instances of Pawl.
type fixture struct {
	*testing.T
	dsn   string
	appDB *sql.DB
	gorm  *gorm.DB
	bun   *bun.DB
	sqlx  *sqlx.DB
	gates [2]*pawl.Gate
}

func newFixture(t *testing.T, pooled bool, defaults ...string) *fixture {
	server := pgtest.SharedServer(t, pgtest.NewestVersion(t))
	w := &fixture{T: t, dsn: server.Database(t)}
	var err error
	w.appDB, err = sql.Open("pgx", w.dsn)
	must.Succeed(w, err)
	t.Cleanup(func() { w.appDB.Close() })
	schema, err := os.ReadFile("ledger/schema.sql")
	must.Succeed(w, err)
	w.exec(string(schema))
	for _, assignment := range defaults {
		w.exec("DO $$BEGIN EXECUTE format('ALTER DATABASE %I SET " + assignment + "', current_database()); END$$")
	}
	w.gorm, err = gorm.Open(postgres.New(postgres.Config{Conn: w.appDB}),
		&gorm.Config{Logger: logger.Discard, PrepareStmt: true})
	must.Succeed(w, err)
	w.bun = bun.NewDB(w.appDB, pgdialect.New())
	w.sqlx = sqlx.NewDb(w.appDB, "pgx")

	dsn := w.dsn
	if pooled {
		dsn = server.Pooler(t, dsn)
	}
	quiet := slog.New(slog.DiscardHandler)
	for i := range w.gates {
		store, err := opentest.OpenOrCreate(t.Context(), pgstore.Open, pgstore.Create, dsn,
			&pgstore.Options{Logger: quiet, Timings: timingstest.LongTransactions()})
		must.Succeed(w, err)
		t.Cleanup(func() { store.Close() })
		w.gates[i], err = pawl.New(t.Context(), store, &pawl.Config{Logger: quiet, Passive: true})
		must.Succeed(w, err)
		t.Cleanup(func() { w.gates[i].Close() })
	}
	return w
}

// directAndPooled runs a test with direct connections, and behind PgBouncer.
func directAndPooled(t *testing.T, test func(*fixture), defaults ...string) {
	t.Run("direct", func(t *testing.T) { test(newFixture(t, false, defaults...)) })
	t.Run("behind PgBouncer", func(t *testing.T) { test(newFixture(t, true, defaults...)) })
}

func (w *fixture) exec(query string, args ...any) {
	w.Helper()
	_, err := w.appDB.ExecContext(w.Context(), query, args...)
	must.Succeed(w, err)
}

// wantCommitted checks the number of credits, and that each has its operation.
func (w *fixture) wantCommitted(want int) {
	w.Helper()
	var credits, paired, operations int
	must.Succeed(w, w.appDB.QueryRowContext(w.Context(), `SELECT count(*), count(DISTINCT o.id), (SELECT count(*) FROM pawl.operations)
		FROM credits AS c LEFT JOIN pawl.operations AS o ON o.id::text = c.operation`).Scan(&credits, &paired, &operations))
	if credits != want || paired != want || operations != want {
		w.Errorf("there are %d credits, %d of them with their operation, and %d operations; want %d",
			credits, paired, operations, want)
	}
}

func keyRequest(key string) pawl.Request {
	return pawl.Request{Under: pawl.Key(key), Caller: pawl.Caller{Principal: "alice"}, Intent: Credit{Cents: 250}}
}

// write is the function's part of a transaction.
type write func(ctx context.Context, tx *sql.Tx, credit Credit) error

func (w *fixture) execute(gate int, key string, writes ...write) error {
	_, err := pawl.ExecuteTx(w.Context(), w.gates[gate], keyRequest(key), func(ctx context.Context, tx *sql.Tx,
		c pawl.Call[Credit],
	) (any, error) {
		for _, do := range writes {
			if err := do(ctx, tx, Credit{Operation: c.OperationID, Cents: c.Intent.Cents}); err != nil {
				return nil, err
			}
		}
		return "done", nil
	})
	return err
}
