// Package bench compares Pawl with other ways to run an operation only once, and measures how Pawl behaves as a store
// grows. "make bench" writes the results to docs/internals/measurements.md.
package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/sqlitestore"
)

// system is one way to run an operation once, with PostgreSQL.
type system struct {
	name      string
	open      func(tb testing.TB, dsn string) *bench.Workload // in an empty database
	replays   bool                                            // whether it replays results, which is also measured
	guarantee string
}

func systems() []system {
	return []system{
		{"Two statements by hand", twoStatements, true, "One caller may run the action. After a crash, its outcome stays unknown."},
		{"The same, batched by hand", twoBatchedStatements, false, "The same."},
		{"Pawl, with a key", func(tb testing.TB, dsn string) *bench.Workload {
			return postgresGate(tb, dsn, pgstore.Options{}).KeyWorkload()
		}, true, "One owner at a time may call the provider. " +
			"After a crash, recovery or an operator determines the outcome."},
		{"Pawl, with a stored grant", func(tb testing.TB, dsn string) *bench.Workload {
			return grantWorkload(postgresGate(tb, dsn, pgstore.Options{}))
		}, false, "The same, and only what was approved runs, before the grant expires."},
		{"Three transactions by hand", threeTransactions, false, "As two statements, and the record also shows whether the call had started."},
		{"River, only the insert", riverInsert, false, "There is one job for each key. A worker would run it, at least once."},
		{"DBOS Transact", dbosWorkflow, true, "There is one workflow for each ID. After a crash, its step runs again."},
		{"Fiber's middleware, its own lock", func(tb testing.TB, dsn string) *bench.Workload {
			return fiberMiddleware(tb, dsn, nil)
		}, true, "One process runs one request for each key at a time. " +
			"After a crash during the action, it runs again."},
		{"Fiber's middleware, a lock in PostgreSQL", func(tb testing.TB, dsn string) *bench.Workload {
			return fiberMiddleware(tb, dsn, &advisoryLocks{db: connect(tb, dsn)})
		}, false, "The same for all processes together."},
	}
}

// transactions are the ways to commit an action together with its record.
func transactions() []system {
	return []system{
		{
			"One transaction by hand", oneTransaction, false,
			"The action is a write to the same database. It, the record, and the result are one commit.",
		},
		{"Pawl, ExecuteTx", inTransaction, false, "The same, even if the action changes settings or commits by itself."},
	}
}

func (s system) subject(tb testing.TB, server *pgtest.Server) *bench.Workload {
	return withName(s.name, s.open(tb, database(tb, server)))
}

func withName(name string, s *bench.Workload) *bench.Workload {
	s.Name = name
	return s
}

// database returns an empty database, with the same number of connections for each subject.
func database(tb testing.TB, server *pgtest.Server) string {
	return server.Database(tb) + "&pool_max_conns=64"
}

func postgresGate(tb testing.TB, dsn string, o pgstore.Options) *bench.Pawl {
	o.Logger = bench.WarningLogger()
	s, err := opentest.OpenOrCreate(tb.Context(), pgstore.Open, pgstore.Create, dsn, &o)
	return newGate(tb, s, err)
}

// newGate returns a gate on a store that was just opened.
func newGate(tb testing.TB, s driver.Store, err error) *bench.Pawl {
	tb.Helper()
	must.Succeed(tb, err)
	tb.Cleanup(func() { _ = s.Close() })
	p, err := bench.New(tb.Context(), s)
	must.Succeed(tb, err)
	tb.Cleanup(func() { _ = p.Close() })
	return p
}

func inTransaction(tb testing.TB, dsn string) *bench.Workload {
	p := postgresGate(tb, dsn, pgstore.Options{})
	connect(tb, dsn, createCredits)
	return creditTxSubject(p)
}

// creditTxSubject inserts a credit in the operation's transaction.
func creditTxSubject(p *bench.Pawl) *bench.Workload {
	return &bench.Workload{Do: func(ctx context.Context, n int) error {
		r := pawl.Request{Under: pawl.Key(keyOf(n)), Caller: bench.Alice(), Intent: bench.NewCredit()}
		_, err := pawl.ExecuteTx(ctx, p.Gate, r, func(
			ctx context.Context, tx pgx.Tx, c pawl.Call[bench.Credit],
		) (any, error) {
			_, err := tx.Exec(ctx, insertCredit, c.OperationID, c.Intent.Account, c.Intent.Amount)
			return "done", err
		})
		return err
	}}
}

// retrySubject sends the requests of a thousand finished operations again.
func retrySubject(s *bench.Workload, name string) *bench.Workload {
	again := func(ctx context.Context, n int) error { return s.Do(ctx, -1-n%1000) }
	return &bench.Workload{Name: name, Do: again, Prepare: func(ctx context.Context, from, _ int) error {
		if from > 0 {
			return nil
		}
		return bench.Each(ctx, 0, 1000, again)
	}}
}

// group is what one table compares. All others are compared with its first subject.
type group struct {
	title    string
	subjects []*bench.Workload
	results  [][]bench.Result // for each number of callers
	note     func() string    // printed below the table; optional

	// ratiosOnly omits rates and latencies. Set it if another table already has the baseline's, because two runs on one
	// machine give different rates for the same work.
	ratiosOnly bool

	onlyPrinted bool // the page omits this table

	perCaller time.Duration // lengthens each time slice, if an operation of many callers could outlast one
}

func callerCounts() []int { return []int{1, 16, 64, 256} }

// groups opens everything that is compared.
func groups(tb testing.TB, server *pgtest.Server) []*group {
	firstRuns := &group{title: "PostgreSQL"}
	again := &group{title: "PostgreSQL, retries of finished operations", onlyPrinted: true}
	for _, system := range systems() {
		s := system.subject(tb, server)
		firstRuns.subjects = append(firstRuns.subjects, s)
		if system.replays {
			again.subjects = append(again.subjects, retrySubject(s, s.Name))
		}
	}
	refused := rejectionWorkload(postgresGate(tb, database(tb, server), pgstore.Options{}))
	again.subjects = append(again.subjects, retrySubject(refused, "Pawl, a retried rejection"), refused)

	file, err := sqlitestore.Create(tb.Context(), filepath.Join(diskTempDir(tb), "pawl.db"), nil)
	sqlite := newGate(tb, file, err)
	inMemory, err := memstore.New(nil)
	memory := newGate(tb, inMemory, err)
	return []*group{
		firstRuns, sameTransaction(tb, server), again, accessPathGroup(tb, server),
		{title: "SQLite", subjects: []*bench.Workload{twoStatementsOnSQLite(tb), sqlite.KeyWorkload(), grantWorkload(sqlite), retrySubject(sqlite.KeyWorkload(), "Pawl, a retry"), rejectionWorkload(sqlite)}},
		{title: "Memory", onlyPrinted: true, subjects: []*bench.Workload{memory.KeyWorkload(), grantWorkload(memory), retrySubject(memory.KeyWorkload(), "Pawl, a retry"), rejectionWorkload(memory)}},
	}
}

func sameTransaction(tb testing.TB, server *pgtest.Server) *group {
	g := &group{title: "PostgreSQL, an action in the same transaction"}
	for _, system := range transactions() {
		g.subjects = append(g.subjects, system.subject(tb, server))
	}
	return g
}

func (g *group) measure(tb testing.TB, passes int, timeSlice time.Duration) {
	tb.Helper()
	for i, n := range callerCounts() {
		progress("%s, callers: %d", g.title, n)
		if len(g.results) == i {
			g.results = append(g.results, make([]bench.Result, len(g.subjects)))
		}
		for range passes {
			must.Succeed(tb,
				bench.RunPass(tb.Context(), g.subjects, g.results[i], n, timeSlice+time.Duration(n)*g.perCaller))
		}
	}
}

func progress(format string, args ...any) {
	fmt.Fprintln(os.Stderr, time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// TestEachSubjectRuns runs each subject for a moment. It checks no times.
func TestEachSubjectRuns(t *testing.T) {
	server := startPostgres(t)
	for _, g := range groups(t, server) {
		g.measure(t, 1, 50*time.Millisecond)
	}
	measureStalledRecovery(t, server, 100)
}

// BenchmarkTable prints one table of the comparison, such as Table/SQLite.
func BenchmarkTable(b *testing.B) {
	names := []string{"PostgreSQL", "Transaction", "Repeats", "Ways", "SQLite", "Memory"}
	for i, g := range groups(b, startPostgres(b)) {
		b.Run(names[i], func(b *testing.B) {
			g.measure(b, 7, 200*time.Millisecond)
			fmt.Println(strings.Join(g.section(), "\n"))
		})
	}
}

// BenchmarkComparison measures the databases in three rounds, so that a temporary slowdown affects all subjects.
func BenchmarkComparison(b *testing.B) {
	const rounds, passes, timeSlice = 3, 3, 200 * time.Millisecond
	server := startPostgres(b)
	all := slices.DeleteFunc(groups(b, server), func(g *group) bool { return g.onlyPrinted })
	for round := range rounds {
		progress("round %d of %d", round+1, rounds)
		for _, g := range all {
			g.measure(b, passes, timeSlice)
		}
	}
	writeReport(b, server, all) // so that a later failure doesn't lose these results
	writeSection(b, "stalled", measureStalledRecovery(b, server, 100_000)...)
}
