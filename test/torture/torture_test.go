//go:build linux

package torture

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

const (
	lengthVariable   = "PAWL_TORTURE"
	seedVariable     = "PAWL_SEED"
	programsVariable = "PAWL_TORTURE_PROGRAMS"

	maxCallers = 160
)

func TestMain(m *testing.M) {
	var j job
	if json.Unmarshal([]byte(os.Getenv(jobVariable)), &j) != nil {
		needtest.IsolateEnvironment()
		os.Exit(m.Run())
	}
	err := j.work(context.Background())
	if err != nil && stateOfError(err) != unanswered {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(driver.ExitCode(err))
}

// faultDuration returns how long to inject faults. Zero selects the short form.
func faultDuration(t *testing.T) time.Duration {
	d, err := time.ParseDuration(cmp.Or(needtest.Getenv(lengthVariable), "0"))
	if err != nil || d < 0 {
		t.Fatalf("%s must be a duration, such as 5m", lengthVariable)
	}
	return d
}

func TestGuaranteesHoldUnderTorture(t *testing.T) { // [A1, A2, A3, A6, A8, A13, E5, O2, O5, R1]
	t.Parallel()
	needtest.SecondTier(t, needtest.Slow)
	seed, err := strconv.ParseUint(cmp.Or(needtest.Getenv(seedVariable), "1"), 10, 64)
	if err != nil {
		t.Fatalf("%s must be a number", seedVariable)
	}
	programs := needtest.Getenv(programsVariable)
	if !inSandbox() {
		programs = build(t)
		defer func() { fmt.Printf("All set-ups, with %s=%d:%v\n", seedVariable, seed, total(t, programs)) }()
	}
	var running sync.WaitGroup // t.Parallel would run only as many set-ups as there are cores.
	start := func(name string, need func(*testing.T), create creator) {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				need(t)
				sandbox(t, []string{programsVariable + "=" + programs}, func(dir string) {
					torture(t, create, dir, programs, seed)
				})
			})
		})
	}
	start("SQLite", needLoopDevices, newSQLiteOnDisk)
	start("PostgreSQL", func(t *testing.T) { needMachinePrograms(t) }, newPostgreSQL)
	start("cluster", needCluster, newCluster)
	if faultDuration(t) > 0 { // Its ten servers take too long for the short form.
		start("MongoDB", needMongoDB, newSharded)
	}
	if os.Geteuid() != 0 {
		t.Run("SQLite_without_outages", func(t *testing.T) { torture(t, newSQLite, t.TempDir(), programs, seed) })
	}
	running.Wait()
}

// creator creates a store in a directory. It also returns the address at which instances reach the store.
type creator func(t *testing.T, dir string) (*run, string, faultPlan)

func torture(t *testing.T, create creator, dir, programs string, seed uint64) {
	r, store, s := create(t, dir)
	defer func() {
		r.count(violations, 0)
		r.count(string(noKnownCause), 0)
		r.count(otherDoubts, 0)
		r.logLine("ended:%v", r.tally)
		figures, _ := json.Marshal(r.tally)
		must.Succeed(t, os.WriteFile(filepath.Join(programs, path.Base(t.Name())+".tally"), figures, 0o600))
	}()
	r.seed = seed
	r.addLibraries(filepath.Join(programs, "instance"), job{Store: store})
	r.addServer(programs, store)
	r.startInstances()
	s.hold = cmp.Or(s.hold, 500*time.Millisecond)
	s.callers = cmp.Or(s.callers, maxCallers)
	if faultDuration(t) == 0 {
		s.callers = 8
	}
	r.play(s.callers, func() { r.injectFaults(s, faultDuration(t)) })
	if !t.Failed() && r.count(operations+": succeeded", 0) < r.count(ordersPlaced, 0)/2 {
		t.Error("too few operations ran to prove anything")
	}
}

func total(t *testing.T, dir string) tally {
	sum := tally{}
	files, _ := filepath.Glob(filepath.Join(dir, "*.tally"))
	for _, file := range files {
		var part tally
		figures, err := os.ReadFile(file)
		must.Succeed(t, cmp.Or(err, json.Unmarshal(figures, &part)))
		for name, n := range part {
			sum[name] += n
		}
	}
	return sum
}

// build returns a directory with pawl and the instances' program. Go doesn't read the time through libc, so one line of
// sqlitestore is replaced in both: the store adds the offset in a clock's file to the host's time.
func build(t *testing.T) string {
	const line = "clock := time.Now\n"
	const stepped = `package sqlitestore
		import ("os"; "time")
		func steppedNow() time.Time {
			seconds, _ := os.ReadFile(os.Getenv("` + clockVariable + `"))
			ahead, _ := time.ParseDuration(string(seconds) + "s")
			return time.Now().Add(ahead)
		}`
	writer, err := os.ReadFile("../../sqlitestore/writer.go")
	if err != nil || strings.Count(string(writer), line) != 1 {
		t.Fatalf("sqlitestore/writer.go must have the line %q once: %v", line, err)
	}
	storeDir, err := filepath.Abs("../../sqlitestore")
	must.Succeed(t, err)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"writer.go": strings.Replace(string(writer), line, "clock := steppedNow\n", 1), "stepped.go": stepped,
		"overlay": fmt.Sprintf(`{"Replace": {%q: %q, %q: %q}}`,
			storeDir+"/writer.go", dir+"/writer.go", storeDir+"/stepped.go", dir+"/stepped.go"),
	} {
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	for name, args := range map[string][]string{
		"pawl":     {"build", "../../cmd/pawl"},
		"instance": {"test", "-c", "-vet=off"},
	} {
		args = slices.Insert(args, 1,
			"-buildvcs=false", "-ldflags=-w", "-overlay", dir+"/overlay", "-o", filepath.Join(dir, name))
		if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
			t.Fatalf("go %s: %v: %s", args, err, out)
		}
	}
	return dir
}

func newSQLite(t *testing.T, dir string) (*run, string, faultPlan) {
	file := filepath.Join(dir, "pawl.db")
	store := "sqlite:" + file
	r := newRun(t, store)
	r.hostClock = clock(filepath.Join(t.TempDir(), "clock"))
	return r, store, faultPlan{
		clocks:    []clock{r.hostClock},
		outageGap: 15 * time.Second,
		slowdowns: []fault{r.slowCommits(func(d time.Duration) bool { return r.holdWriteLock(file, d) })},
		hold:      50 * time.Millisecond, // SQLite runs one transaction at a time.
	}
}

func newSQLiteOnDisk(t *testing.T, dir string) (*run, string, faultPlan) {
	disk := newDisk(t, dir)
	r, store, s := newSQLite(t, disk.path)
	emptyLog := func() { // Otherwise, SQLite reuses its log, and needs no room.
		db, err := sql.Open("sqlite", filepath.Join(disk.path, "pawl.db?_pragma=busy_timeout(1000)"))
		must.Succeed(t, err)
		_, _ = db.Exec("PRAGMA wal_checkpoint(TRUNCATE)") // A suspended instance can have the lock.
		must.Succeed(t, db.Close())
	}
	s.outages = []fault{
		{"power lost", 3, func(*rand.Rand) bool { disk.losePower(r); return true }},
		{"disk full", 1, func(*rand.Rand) bool {
			emptyLog()
			return disk.fill(r)
		}},
	}
	return r, store, s
}
