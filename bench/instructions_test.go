package bench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/pgstore"
)

// startUnderValgrind runs a server under valgrind, which counts each session's instructions. Unlike times, these counts
// don't depend on the machine's load.
func startUnderValgrind(tb testing.TB) *pgtest.Server {
	if _, err := exec.LookPath("valgrind"); err != nil {
		tb.Skip("valgrind isn't in PATH")
	}
	server := pgtest.Start(tb, pgtest.NewestVersion(tb), map[string]string{"autovacuum": "off"})
	server.RestartUnder(tb,
		"valgrind", "--tool=callgrind", "--vgdb=no", "--callgrind-out-file=count.%p", "--zero-before=pg_sleep")
	return server
}

var totals = regexp.MustCompile(`(?m)^totals: (\d+)`)

// instructions returns the server's instruction count per operation for one caller, directly or behind PgBouncer. The
// store has one session, which resets its count after a warm-up and writes it on exit.
func instructions(tb testing.TB, server *pgtest.Server, pooled bool,
	subject func(*bench.Pawl) *bench.Workload,
) float64 {
	const warmUp, count = 20, 200
	ctx, dsn := tb.Context(), server.Database(tb)
	connect(tb, dsn, createCredits).Close()
	if pooled {
		dsn = server.Pooler(tb, dsn, "default_pool_size = 1")
	}
	store, err := opentest.OpenOrCreate(ctx, pgstore.Open, pgstore.Create, dsn, &pgstore.Options{Logger: nopLogger()})
	must.Succeed(tb, err)
	defer store.Close()
	p, err := bench.NewWith(ctx, store, &pawl.Config{Logger: nopLogger(), Passive: true}) // recovery would count too
	must.Succeed(tb, err)
	defer p.Close()

	s, pid := subject(p), 0
	zero := func(ctx context.Context, tx pgx.Tx, _ driver.Writer) error {
		return tx.QueryRow(ctx, "SELECT pg_backend_pid() FROM pg_sleep(0)").Scan(&pid)
	}
	for n := range warmUp + count {
		if n == warmUp {
			must.Succeed(tb, store.InTx(ctx, zero))
		}
		must.Succeed(tb, s.Do(ctx, n))
	}
	server.Exec(tb, "SELECT pg_terminate_backend($1, 60000)", pid)

	text, err := os.ReadFile(filepath.Join(socketDir(tb, server), fmt.Sprint("count.", pid)))
	must.Succeed(tb, err)
	found := totals.FindSubmatch(text)
	if found == nil {
		tb.Fatalf("valgrind has no count for the session %d", pid)
	}
	total, err := strconv.ParseFloat(string(found[1]), 64)
	must.Succeed(tb, err)
	return total / count
}

// BenchmarkPooler compares the server's work behind PgBouncer with that on a direct connection.
func BenchmarkPooler(b *testing.B) {
	server := startUnderValgrind(b)
	lines := []string{"| | the server's work behind PgBouncer, against a direct connection |", "|---|---|"}
	for _, way := range []struct {
		name    string
		subject func(*bench.Pawl) *bench.Workload
	}{
		{name: "`Execute`", subject: (*bench.Pawl).KeyWorkload},
		{name: "`ExecuteTx`", subject: creditTxSubject},
	} {
		direct := instructions(b, server, false, way.subject)
		pooled := instructions(b, server, true, way.subject)
		progress("%s: %.0f instructions directly, and %.0f behind PgBouncer", way.name, direct, pooled)
		lines = append(lines, fmt.Sprintf("| %s | **%.2f** |", way.name, pooled/direct))
	}
	writeSection(b, "pooler", lines...)
}
