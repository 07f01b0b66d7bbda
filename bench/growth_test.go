package bench

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/timings"
)

// BenchmarkGrowth measures what makes other systems slower. Each part can run alone, such as Growth/purge.
func BenchmarkGrowth(b *testing.B) {
	server := startPostgres(b)
	b.Run("rows", func(b *testing.B) { writeSection(b, "rows", measureStoreSizes(b, server)...) })
	b.Run("grant", func(b *testing.B) { printLines(oneGrant(b, server)) })
	b.Run("snapshot", func(b *testing.B) { printLines(snapshot(b, server)) })
	b.Run("purge", func(b *testing.B) { printLines(purge(b, server)) })
}

func compare(b *testing.B, passes int, subjects ...*bench.Workload) []string {
	g := &group{title: b.Name(), ratiosOnly: true, subjects: subjects}
	g.measure(b, passes, 100*time.Millisecond)
	return g.table()
}

// keyedSubject returns operations in a new store.
func keyedSubject(b *testing.B, dsn, name string, o pgstore.Options) *bench.Workload {
	return withName(name, postgresGate(b, dsn, o).KeyWorkload())
}

// measureStoreSizes compares stores of different sizes.
func measureStoreSizes(b *testing.B, server *pgtest.Server) []string {
	var subjects []*bench.Workload
	for _, n := range []int{0, 1_000_000, 10_000_000} {
		dsn := server.Database(b)
		s := keyedSubject(b, dsn, fmt.Sprintf("%d operations in the store", n), pgstore.Options{})
		must.Succeed(b, s.Do(b.Context(), -1))
		fill(b, dsn, n)
		subjects = append(subjects, s)
	}
	return compare(b, 20, subjects...)
}

// fill adds copies of a store's one operation, with other IDs and names, and each a millisecond older than the previous
// one.
func fill(b *testing.B, dsn string, n int) {
	progress("filling a store with %d operations", n)
	const otherColumns = `SELECT string_agg(column_name, ', ') FROM information_schema.columns
		WHERE table_schema = 'pawl' AND table_name = 'operations' AND column_name NOT IN ('id', 'created_at', 'name')`
	var others string
	must.Succeed(b, connect(b, dsn).QueryRow(b.Context(), otherColumns).Scan(&others))
	insert := fmt.Sprintf(`INSERT INTO pawl.operations (id, created_at, name, %[1]s)
		SELECT gen_random_uuid(), created_at - n * interval '1 ms', 'old-order-' || n, %[1]s
		FROM (SELECT * FROM pawl.operations), generate_series(1, %[2]d) AS n`, others, n)
	connect(b, dsn, insert, "VACUUM ANALYZE pawl.operations", "CHECKPOINT")
}

// oneGrant makes all callers execute the same operation. The baseline retries many different operations.
func oneGrant(b *testing.B, server *pgtest.Server) []string {
	p := postgresGate(b, server.Database(b), pgstore.Options{})
	granted := grantWorkload(p)
	must.Succeed(b, granted.Prepare(b.Context(), 0, 1))
	baseline := retrySubject(postgresGate(b, server.Database(b), pgstore.Options{}).KeyWorkload(), "1,000 operations")
	lines := compare(b, 10, baseline, &bench.Workload{Name: "One grant", Do: func(ctx context.Context, _ int) error {
		return granted.Do(ctx, 0)
	}})
	return append(lines, "", fmt.Sprintf("Calls of the provider: %d.", p.Calls()))
}

// snapshot compares a database in which a transaction stays open, such as a backup's, with another one. The
// server can't clean up what the open transaction could still read.
func snapshot(b *testing.B, server *pgtest.Server) []string {
	dsn := server.Database(b)
	without, with := keyedSubject(b, server.Database(b), "No open transaction", pgstore.Options{}),
		keyedSubject(b, dsn, "An open transaction", pgstore.Options{})
	tx, err := connect(b, dsn).BeginTx(b.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	must.Succeed(b, err)
	defer func() { _ = tx.Rollback(context.WithoutCancel(b.Context())) }()
	_, err = tx.Exec(b.Context(), "SELECT FROM pawl.operations")
	must.Succeed(b, err)
	return compare(b, 100, without, with)
}

// purge runs 64 callers continuously, in a store that deletes nothing, and in one that deletes operations after
// three seconds. The two runs follow each other, so their ratios also reflect changes in the machine's speed.
func purge(b *testing.B, server *pgtest.Server) []string {
	short := timings.Timings{
		AdmissionBound: time.Second, ReplicationWaitBound: timings.None, ClockStepBound: timings.None,
		AdmissionLeeway: timings.None, IssueSkew: timings.None, PurgeMargin: 2 * time.Second,
		MaxGrantLifetime: time.Second, RetainOperations: 3 * time.Second,
	}
	without, rowsWithout := measureMinutes(b, server, "Without purge", pgstore.Options{})
	with, rowsWith := measureMinutes(b, server, "With purge", pgstore.Options{Timings: short})
	lines := []string{
		"| minute | throughput with purge, relative to without | rows with purge | rows without purge |",
		"|---|---|---|---|",
	}
	for i := range with {
		lines = append(lines,
			fmt.Sprintf("| %d | %.2f | %d | %d |", i+1, with[i]/without[i], rowsWith[i], rowsWithout[i]))
	}
	return lines
}

// measureMinutes returns a new store's rate in each of four minutes, and its number of rows after each.
func measureMinutes(b *testing.B, server *pgtest.Server, name string, o pgstore.Options) (rates []float64, rows []int) {
	dsn := server.Database(b)
	subjects := []*bench.Workload{keyedSubject(b, dsn, name, o)}
	db := connect(b, dsn)
	for minute := range 4 {
		progress("%s, minute %d", name, minute+1)
		results := make([]bench.Result, 1)
		must.Succeed(b, bench.RunPass(b.Context(), subjects, results, 64, 30*time.Second))
		var count int
		must.Succeed(b, db.QueryRow(b.Context(), "SELECT count(*) FROM pawl.operations").Scan(&count))
		rates = append(rates, results[0].Rates[0])
		rows = append(rows, count)
	}
	return rates, rows
}
