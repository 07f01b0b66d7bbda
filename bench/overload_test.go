package bench

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/mongostore"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/sqlitestore"
)

const (
	overloadFactor = 5
	normalShare    = 0.5 // of the capacity, for the latency before and after the overload
)

// schedule says how long each phase lasts.
type schedule struct {
	run      time.Duration // both the normal one and the overload
	latency  time.Duration // of the measurement before the overload
	recovery time.Duration // at most
}

// target is a store to overload.
type target struct {
	name string
	open func(testing.TB) (driver.Store, error)
}

func targets() []target {
	return []target{
		{name: "Memory", open: func(testing.TB) (driver.Store, error) { return memstore.New(nil) }},
		{name: "SQLite", open: func(tb testing.TB) (driver.Store, error) { return openSQLite(tb, false) }},
		{name: "PostgreSQL", open: func(tb testing.TB) (driver.Store, error) { return openPostgres(tb, false) }},
		{name: "MongoDB", open: func(tb testing.TB) (driver.Store, error) { return openMongoDB(tb, false) }},
		{name: "Memory, limited", open: func(testing.TB) (driver.Store, error) { return openSlowMemory() }},
		{name: "SQLite, limited", open: func(tb testing.TB) (driver.Store, error) { return openSQLite(tb, true) }},
		{name: "PostgreSQL, limited", open: func(tb testing.TB) (driver.Store, error) { return openPostgres(tb, true) }},
		{name: "MongoDB, limited", open: func(tb testing.TB) (driver.Store, error) { return openMongoDB(tb, true) }},
	}
}

// nopLogger is the logger of stores and gates. A line for each refusal would measure the terminal.
func nopLogger() *slog.Logger { return slog.New(slog.DiscardHandler) }

func openSlowMemory() (driver.Store, error) {
	store, err := memstore.New(nil)
	return &slowMemory{Store: store}, err
}

func openSQLite(tb testing.TB, limited bool) (driver.Store, error) {
	path := filepath.Join(diskTempDir(tb), "pawl.db")
	store, err := opentest.OpenOrCreate(tb.Context(), sqlitestore.Open, sqlitestore.Create, path,
		&sqlitestore.Options{Logger: nopLogger()})
	if err == nil && limited {
		contendForWriteLock(tb, path)
	}
	return store, err
}

func openPostgres(tb testing.TB, limited bool) (driver.Store, error) {
	const socket = ".s.PGSQL.5432"
	server := startPostgres(tb)
	dsn := server.Database(tb)
	if limited {
		dir := diskTempDir(tb)
		throttledProxy(tb, "unix", filepath.Join(dir, socket), filepath.Join(socketDir(tb, server), socket))
		dsn = pgtest.EditDSN(dsn, "", "host="+dir)
	}
	return opentest.OpenOrCreate(tb.Context(), pgstore.Open, pgstore.Create, dsn, &pgstore.Options{Logger: nopLogger()})
}

func openMongoDB(tb testing.TB, limited bool) (driver.Store, error) {
	launcher := mongotest.Launcher{TB: tb, Folder: diskTempDir(tb)}
	address := launcher.StartReplicaSet("set", 1).Members[0].Address
	if limited {
		address = throttledProxy(tb, "tcp", "127.0.0.1:0", address)
	}
	uri := "mongodb://" + address + "/bench?directConnection=true"
	return opentest.OpenOrCreate(tb.Context(), mongostore.Open, mongostore.Create, uri,
		&mongostore.Options{Logger: nopLogger()})
}

// load returns callers on a new store, and a function that closes it.
func (t target) load(tb testing.TB) (*load, func()) {
	store, err := t.open(tb)
	must.Succeed(tb, err)
	l := newLoad(tb, store)
	return l, func() {
		must.Succeed(tb, l.gate.Close())
		must.Succeed(tb, store.Close())
	}
}

// overloadResult is what one target did.
type overloadResult struct {
	capacity                 float64 // operations per second
	offered, finished        float64 // per second, during the overload
	refused, failed          float64 // shares of the offered requests
	normalMemory, peakMemory float64 // bytes
	recovered                time.Duration
	uncalled                 int
}

// overload compares two runs of the same length. Each has a new store, because a larger store is slower, and the memory
// store's rows count toward the process's memory.
func (t target) overload(tb testing.TB, s schedule) (o overloadResult) {
	l, done := t.load(tb)
	o.normalMemory = peakMemory(func() {
		o.capacity = l.saturate(s.run)
	})
	done()
	if o.capacity == 0 {
		tb.Fatal("no operation finished")
	}
	l, done = t.load(tb)
	defer done()
	normal := l.usualLatency(normalShare*o.capacity, s.latency)

	o.peakMemory = peakMemory(func() {
		before := l.counts()
		begun := time.Now()
		l.offer(overloadFactor*o.capacity, s.run, nil)
		seconds := time.Since(begun).Seconds()
		after := l.counts()
		offered := float64(after.offered - before.offered)
		o.offered = offered / seconds
		o.finished = float64(after.finished-before.finished) / seconds
		o.refused = float64(after.refused-before.refused) / offered
		o.failed = float64(after.failed-before.failed) / offered
	})
	o.recovered = l.measureRecovery(normalShare*o.capacity, normal, s.recovery)
	l.running.Wait()
	must.Succeed(tb, l.gate.Close())
	o.uncalled = countUnfinished(tb, l.store)
	return o
}

// countUnfinished counts the operations without a success. The provider always succeeds, and a gate that has closed has
// written its outcomes, so these got no call.
func countUnfinished(tb testing.TB, store driver.Store) (n int) {
	filter := driver.Filter{
		Statuses: []driver.Status{driver.Admitted, driver.Unknown, driver.NeedsReconciliation, driver.Failed},
		Limit:    1000,
	}
	for {
		ctx, cancel := context.WithTimeout(tb.Context(), time.Minute)
		page, err := store.Operations(ctx, filter)
		cancel()
		must.Succeed(tb, err)
		n += len(page.Items)
		if page.Next == "" {
			return n
		}
		filter.Cursor = page.Next
	}
}

func (o overloadResult) row(name string, s schedule) string {
	offered := fmt.Sprintf("%.1f", o.offered/o.capacity)
	if o.offered < 0.95*overloadFactor*o.capacity {
		offered += ", the most that the CPUs allowed"
	}
	recovered := fmt.Sprintf("**%.0f s**", o.recovered.Seconds())
	if o.recovered >= s.recovery {
		recovered = fmt.Sprintf("**more than %.0f s**", s.recovery.Seconds())
	}
	return fmt.Sprintf("| %s | %s | **%.2f** | **%.2f** of %.0f MB | %s | %.0f %% | %.1f %% | %d |",
		name, offered, o.finished/o.capacity,
		o.peakMemory/o.normalMemory, o.normalMemory/1e6, recovered, 100*o.refused, 100*o.failed, o.uncalled)
}

// targetVariable names the one target that a process measures. In a shared process, the memory that one target
// leaves behind would count for the next one.
const targetVariable = "PAWL_TEST_OVERLOAD_TARGET"

// BenchmarkOverload measures each store's capacity with 256 callers, and then sends five times that rate, without
// retries. Each of the two runs gets a new store, because a store becomes slower as it grows. A part can run alone,
// such as Overload/MongoDB. It prints these columns:
//   - offered: the rate that the callers actually sent, relative to the capacity.
//   - finished: the rate of successful operations during the overload, relative to the capacity.
//   - memory: the peak memory of the callers' process, relative to the first run.
//   - recovery time: until, at half the capacity, the 90th percentile of latency is at most twice its earlier value,
//     plus 10 ms.
//   - rejected: the requests that got the reason "overloaded".
//   - other errors: the other unsuccessful requests, such as those that timed out.
//   - uncalled: the operations that were created but hadn't succeeded at the end.
//
// The callers, Pawl, and the database share the CPUs, so each rejected request takes time from the store. In the
// "limited" rows, the store is throttled, and CPU time is to spare.
//
// Under overload, a store should finish at least 0.8 of its capacity with less than twice the memory, recover within 15
// seconds, and leave no operation uncalled.
func BenchmarkOverload(b *testing.B) {
	s := schedule{run: 30 * time.Second, latency: 2 * time.Second, recovery: 20 * time.Second}
	for _, t := range targets() {
		if t.name == needtest.Getenv(targetVariable) {
			fmt.Printf("\n%s\n", t.overload(b, s).row(t.name, s))
			return
		}
	}
	progress("| | offered | finished | memory | recovery time | rejected | other errors | uncalled |")
	for _, t := range targets() {
		b.Run(t.name, func(b *testing.B) { progress("%s", t.inOwnProcess(b)) })
	}
}

// inOwnProcess returns the target's row of the table.
func (t target) inOwnProcess(b *testing.B) string {
	cmd := exec.CommandContext(b.Context(), os.Args[0],
		"-test.run=^$", "-test.bench=^BenchmarkOverload$", "-test.benchtime=1x")
	cmd.Env = append(os.Environ(), targetVariable+"="+t.name)
	out, err := cmd.CombinedOutput()
	row := regexp.MustCompile(`(?m)^\| .* \|$`).Find(out)
	if err != nil || row == nil {
		b.Fatalf("the measurement has no result: %v: %s", err, out)
	}
	return string(row)
}

// TestEachOverloadTargetRuns runs each target for a moment. It checks no times.
func TestEachOverloadTargetRuns(t *testing.T) {
	s := schedule{run: time.Second, latency: time.Second / 10, recovery: 0}
	for _, target := range targets() {
		t.Run(target.name, func(t *testing.T) { t.Log(target.overload(t, s).row(target.name, s)) })
	}
}
