package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// A rateFunc measures the actions per second of some callers once.
type rateFunc func(callers int) float64

// BenchmarkReleased compares this version's throughput with that of the last release. Each runs in its own process, on
// its own database.
func BenchmarkReleased(b *testing.B) {
	server := startPostgres(b)
	source, err := filepath.Abs("testdata/rates/main.go")
	must.Succeed(b, err)
	released := releasedtest.BuildProgram(b, releasedtest.Source(b, releasedtest.Fifth), source, "released")
	current := releasedtest.BuildWith(b, releasedtest.PinnedToolchain, releasedtest.Root(b), source, "current")
	// steadyRate keeps one process and one store for all slices. A slice of 64 callers has eight times the actions.
	steadyRate := func(program, url, workload string, actions int) rateFunc {
		p := startRates(b, program, url, workload)
		b.Cleanup(p.stop)
		p.run(64, actions) // opens the connections
		return func(callers int) float64 { return p.run(callers, actions*min(callers, 8)) }
	}
	newFile := func() string { return "sqlite:" + filepath.Join(b.TempDir(), "pawl.db") }
	withHistory := map[int]string{}
	for _, actions := range []int{100, 1000, 10_000, 100_000} {
		withHistory[actions] = newFile()
		p := startRates(b, current, withHistory[actions], "auto")
		p.run(64, actions)
		p.stop()
	}
	// approvalRate starts each slice with the same history. A large store isn't copied, because it barely grows.
	approvalRate := func(program string, earlier int) rateFunc {
		return func(callers int) float64 {
			url := withHistory[earlier]
			if earlier < 100_000 {
				url = copyStore(b, url, newFile())
			}
			p := startRates(b, program, url, "approver")
			defer p.stop()
			p.run(4, 8) // prepares the statements
			return p.run(callers, 128)
		}
	}
	// postgresRate runs on a store in which creator has run 10,000 actions. Only this version creates all indexes.
	postgresRate := func(server *pgtest.Server, creator, program, workload string) rateFunc {
		url := database(b, server)
		p := startRates(b, creator, url, "auto")
		p.run(64, 10_000)
		p.stop()
		return steadyRate(program, url, workload, 64)
	}
	before := postgresRate(server, released, released, "approver")
	after := postgresRate(server, current, current, "approver")
	lines := []string{
		"| relative throughput | 1 caller | 64 callers |",
		"|---|---|---|",
		compareRow("SQLite, approval after 100 actions", approvalRate(released, 100), approvalRate(current, 100)),
		compareRow("SQLite, approval after 10,000 actions", approvalRate(released, 10_000), approvalRate(current, 10_000)),
		compareRow("SQLite, approval after 100,000 actions, relative to this version after 1,000",
			approvalRate(current, 1000), approvalRate(current, 100_000)),
		compareRow("SQLite, `Execute` with a key",
			steadyRate(released, newFile(), "key", 400), steadyRate(current, newFile(), "key", 400)),
		compareRow("PostgreSQL, `Execute` with a key",
			steadyRate(released, database(b, server), "key", 400),
			steadyRate(current, database(b, server), "key", 400)),
		compareRow("PostgreSQL, `Execute` with a key, if another kind has a rule",
			steadyRate(released, database(b, server), "key-and-rule", 400),
			steadyRate(current, database(b, server), "key-and-rule", 400)),
		compareRow("PostgreSQL, approval", before, after),
		compareRow("PostgreSQL, approval before `pawl migrate`",
			before, postgresRate(server, released, current, "approver")),
		compareRow("PostgreSQL, approval with a duplicate request",
			postgresRate(server, released, released, "duplicate"), postgresRate(server, current, current, "duplicate")),
	}
	newest := pgtest.NewestVersion(b)
	for major := 15; major < newest; major++ {
		if pgtest.BinDir(major) != "" {
			name := fmt.Sprintf("PostgreSQL %d, approval, relative to this version on %d", major, newest)
			older := postgresRate(startPostgresVersion(b, major), current, current, "approver")
			lines = append(lines, compareRow(name, after, older))
		}
	}
	publish(b, "released", lines)
}

// compareRow returns a table row that compares subject with base.
func compareRow(name string, base, subject rateFunc) string {
	const pairs = 11
	line := "| " + name + " |"
	for _, callers := range []int{1, 64} {
		var results [2]bench.Result
		for pair := range pairs {
			for _, i := range []int{pair % 2, 1 - pair%2} {
				results[i].Rates = append(results[i].Rates, []rateFunc{base, subject}[i](callers))
			}
		}
		line += fmt.Sprintf(" %s |", formatRatio(results[:], 1))
	}
	progress("%s", line)
	return line
}

// copyStore copies a closed SQLite store, and returns to.
func copyStore(b *testing.B, from, to string) string {
	data, err := os.ReadFile(strings.TrimPrefix(from, "sqlite:"))
	must.Succeed(b, err)
	file, err := os.OpenFile(strings.TrimPrefix(to, "sqlite:"), os.O_WRONLY|os.O_CREATE|os.O_SYNC, 0o600)
	must.Succeed(b, err)
	_, err = file.Write(data)
	must.Succeed(b, errors.Join(err, file.Close()))
	return to
}

// A ratesProcess is a running testdata/rates.
type ratesProcess struct {
	run  func(callers, actions int) (rate float64)
	stop func()
}

func startRates(b *testing.B, program, url, workload string) ratesProcess {
	c := exec.CommandContext(context.WithoutCancel(b.Context()), program, url, workload)
	c.Stderr = os.Stderr
	input, err := c.StdinPipe()
	must.Succeed(b, err)
	output, err := c.StdoutPipe()
	must.Succeed(b, err)
	must.Succeed(b, c.Start())
	return ratesProcess{
		run: func(callers, actions int) (rate float64) {
			_, err := fmt.Fprintln(input, callers, actions)
			must.Succeed(b, err)
			_, err = fmt.Fscan(output, &rate)
			must.Succeed(b, err)
			return rate
		},
		stop: func() { must.Succeed(b, errors.Join(input.Close(), c.Wait())) },
	}
}
