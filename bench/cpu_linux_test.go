package bench

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// BenchmarkCPU prints the CPU time of some common tasks, relative to the baseline.
func BenchmarkCPU(b *testing.B) {
	f := newFlowSetup(b)
	baseRoot := releasedtest.Source(b, baseline(b))
	b.Run("Python", func(b *testing.B) {
		server := serveSQLite(b)
		compareCPU(b, 41, pythonOnceCPU(b, server, baseRoot), pythonOnceCPU(b, server, ".."))
	})
	b.Run("SQLite", func(b *testing.B) {
		base := f.sqliteFlowCPU(b, f.released, compile(b, baseRoot))
		compareCPU(b, 9, base, f.sqliteFlowCPU(b, f.current, f.pawlPackage))
	})
	b.Run("command", func(b *testing.B) { compareCPU(b, 9, commandCPU(b, f.released), commandCPU(b, f.current)) })
}

// BenchmarkPostgresCPU prints the CPU time of the process and PostgreSQL together, relative to the baseline.
func BenchmarkPostgresCPU(b *testing.B) {
	server := startPostgres(b)
	released, current := buildRates(b, baseline(b))
	for workload, actions := range map[string]int{"key": 600, "approver": 150} {
		for _, callers := range []int{1, 64} {
			b.Run(fmt.Sprint(workload, "/", callers), func(b *testing.B) {
				measure := func(program string) cpuFunc {
					return postgresCPU(b, server, program, workload, callers, actions*min(callers, 6))
				}
				compareCPU(b, 21, measure(released), measure(current))
			})
		}
	}
}

// BenchmarkSQLiteCPU is like BenchmarkPostgresCPU, for a process with a SQLite store.
func BenchmarkSQLiteCPU(b *testing.B) {
	released, current := buildRates(b, baseline(b))
	for workload, actions := range map[string]int{"key": 1000, "approver": 200} {
		for _, callers := range []int{1, 64} {
			b.Run(fmt.Sprint(workload, "/", callers), func(b *testing.B) {
				measure := func(program string) cpuFunc {
					return sqliteCPU(b, program, workload, callers, actions*min(callers, 3))
				}
				compareCPU(b, 21, measure(released), measure(current))
			})
		}
	}
}

// BenchmarkMongoCPU is like BenchmarkPostgresCPU, for a replica set of one member.
func BenchmarkMongoCPU(b *testing.B) {
	released, current := buildRates(b, baseline(b))
	measure := mongoCPU(b)
	for workload, actions := range map[string]int{"key": 100, "approver": 40} {
		for _, callers := range []int{1, 64} {
			b.Run(fmt.Sprint(workload, "/", callers), func(b *testing.B) {
				n := actions * min(callers, 6)
				compareCPU(b, 9, measure(b, released, workload, callers, n), measure(b, current, workload, callers, n))
			})
		}
	}
}

// BenchmarkRevisionCPU prints the CPU time of a first revision, relative to a plain key in the same version.
func BenchmarkRevisionCPU(b *testing.B) {
	_, program := buildRates(b, baseline(b))
	server, onMongo := startPostgres(b), mongoCPU(b)
	for name, measure := range map[string]func(b *testing.B, workload string) cpuFunc{
		"SQLite":     func(b *testing.B, workload string) cpuFunc { return sqliteCPU(b, program, workload, 64, 2000) },
		"PostgreSQL": func(b *testing.B, w string) cpuFunc { return postgresCPU(b, server, program, w, 64, 2000) },
		"MongoDB":    func(b *testing.B, workload string) cpuFunc { return onMongo(b, program, workload, 64, 500) },
	} {
		b.Run(name, func(b *testing.B) {
			compareCPUWith(b, "a plain key", 9, measure(b, "key"), measure(b, "revision"))
		})
	}
}

// mongoCPU starts MongoDB, and returns a function that measures testdata/rates and that server, on a new database.
func mongoCPU(b *testing.B) func(b *testing.B, program, workload string, callers, actions int) cpuFunc {
	member := mongotest.Launcher{TB: b, Folder: diskTempDir(b)}.StartReplicaSet("set", 1).Members[0]
	var status struct{ Pid int }
	admin := member.Client.Database("admin")
	must.Succeed(b, admin.RunCommand(b.Context(), bson.M{"serverStatus": 1}).Decode(&status))
	return func(b *testing.B, program, workload string, callers, actions int) cpuFunc {
		p := startRates(b, program, "mongodb://"+member.Address+"/"+rand.Text(), workload)
		b.Cleanup(p.stop)
		total := func() float64 { return cpuSeconds(b, p.Process) + cpuSeconds(b, &os.Process{Pid: status.Pid}) }
		return func() float64 {
			before := total()
			p.run(callers, actions)
			return (total() - before) / float64(actions)
		}
	}
}

// sqliteCPU measures testdata/rates on a new store.
func sqliteCPU(b *testing.B, program, workload string, callers, actions int) cpuFunc {
	p := startRates(b, program, newSQLiteURL(b), workload)
	b.Cleanup(p.stop)
	return func() float64 {
		before := cpuSeconds(b, p.Process)
		p.run(callers, actions)
		return (cpuSeconds(b, p.Process) - before) / float64(actions)
	}
}

// postgresCPU measures testdata/rates and its database sessions.
func postgresCPU(b *testing.B, server *pgtest.Server, program, workload string, callers, actions int) cpuFunc {
	const sessions = `SELECT array_agg(pid) FROM pg_stat_activity
		WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()`
	dsn := server.Database(b)
	db, p := connect(b, dsn), startRates(b, program, dsn, workload)
	b.Cleanup(p.stop)
	p.run(callers, actions) // opens the connections
	total := func() float64 {
		var pids []int
		must.Succeed(b, db.QueryRow(b.Context(), sessions).Scan(&pids))
		seconds := cpuSeconds(b, p.Process)
		for _, pid := range pids {
			seconds += cpuSeconds(b, &os.Process{Pid: pid})
		}
		return seconds
	}
	return func() float64 {
		before := total()
		p.run(callers, actions)
		return (total() - before) / float64(actions)
	}
}

// A cpuFunc runs one slice, and returns the CPU seconds for each task in it.
type cpuFunc func() float64

func compareCPU(b *testing.B, pairs int, base, subject cpuFunc) {
	compareCPUWith(b, string(baseline(b)), pairs, base, subject)
}

func compareCPUWith(b *testing.B, baseName string, pairs int, base, subject cpuFunc) {
	measure := []cpuFunc{base, subject}
	for _, warmUp := range measure {
		warmUp()
	}
	results := measurePairs(pairs, func(i int) float64 { return 1000 * measure[i]() })
	progress("%s: %s; %.2f ms, against %.2f ms with %s", b.Name(), formatRatio(results, 1),
		bench.Quantile(results[1].Rates, 0.5), bench.Quantile(results[0].Rates, 0.5), baseName)
}

// pythonOnceCPU measures the client's time for once, with one caller.
func pythonOnceCPU(b *testing.B, server, root string) cpuFunc {
	python := filepath.Join(sdkTools(b), "python/bin/python")
	rate, client := startBenchProcess(b, packageEnv(b, server, root), []string{python, "programs/once.py", "sync"})
	return func() float64 {
		const length = 500 * time.Millisecond
		before := cpuSeconds(b, client)
		actions := rate("package", 1, length) * length.Seconds()
		return (cpuSeconds(b, client) - before) / actions
	}
}

// sqliteFlowCPU measures the server's time to request, approve, and run an action in a burst.
func (f flowSetup) sqliteFlowCPU(b *testing.B, program, pawlPackage string) cpuFunc {
	const actions = 1000
	store := "sqlite:" + filepath.Join(diskTempDir(b), "pawl.db")
	client := f.startPawl(b, store, flowVariant{program: program, pawlPackage: pawlPackage, startAtOnce: true})
	return func() float64 {
		before := cpuSeconds(b, client.server)
		client.send(b, fmt.Sprintf("rate %d 64", actions))
		return (cpuSeconds(b, client.server) - before) / actions
	}
}

// commandCPU measures a command that does nothing but start.
func commandCPU(b *testing.B, program string) cpuFunc {
	const runs = 10
	return func() float64 {
		var total time.Duration
		for range runs {
			command := exec.CommandContext(b.Context(), program, "version")
			mustRun(b, command)
			total += command.ProcessState.UserTime() + command.ProcessState.SystemTime()
		}
		return total.Seconds() / runs
	}
}

// cpuSeconds returns the user and system time of a running process, which Linux reports in hundredths of a second.
func cpuSeconds(b *testing.B, p *os.Process) float64 {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid))
	must.Succeed(b, err)
	_, afterName, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(afterName)
	user, system := must.Value(strconv.Atoi(fields[11])), must.Value(strconv.Atoi(fields[12]))
	return float64(user+system) / 100
}
