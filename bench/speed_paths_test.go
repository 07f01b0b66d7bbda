package bench

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// This file measures each path that exists only for speed, against a build without it.

// A speedPath is code that Pawl doesn't need for a correct result. Replacing one text in file disables it.
type speedPath struct {
	name              string
	file, text, blank string
	cases             []speedCase
}

type speedCase struct{ link, workload string }

// The links to the database.
const (
	linkLocal   = "the same host"
	linkDistant = "2 ms away"
	linkPooled  = "PgBouncer"
)

// taskWorkload runs through pawl serve. The other workloads are those of testdata/rates.
const taskWorkload = "task"

func speedPaths() []speedPath {
	return []speedPath{
		{
			name: "Statement names", file: "pgstore/open.go",
			text: "s.statementNames = &statementNames{}", blank: "",
			cases: []speedCase{{linkPooled, "key"}, {linkPooled, "approver"}},
		},
		{
			name: "Optimistic approvals", file: "pgstore/consider.go",
			text: "s.requestWrites.submit(ctx, " +
				"&rowRequest{outageClass: driver.ErrUnavailable, id: id, considerCall: c})",
			blank: "errBatchRejected",
			cases: []speedCase{{linkLocal, "approver"}, {linkDistant, "approver"}},
		},
		{
			name: "Parallel batches", file: "pgstore/parallel_batches.go",
			text: "maxExtraBatches   = 7", blank: "maxExtraBatches = 0",
			cases: []speedCase{{linkDistant, "key"}, {linkDistant, "approver"}},
		},
		{
			name: "The cache of tasks", file: "internal/core/task_cache.go",
			text: "size <= maxCachedTaskBytes", blank: "false",
			cases: []speedCase{{linkLocal, taskWorkload}, {linkDistant, taskWorkload}},
		},
		{
			name: "The cache of recent IDs", file: "internal/core/recent_ids.go",
			text: "entry.Load() == tag", blank: "entry.Load() == tag && false",
			cases: []speedCase{{linkLocal, "retry"}, {linkDistant, "retry"}},
		},
	}
}

// BenchmarkSpeedPaths prints the throughput with each path, relative to that without it.
func BenchmarkSpeedPaths(b *testing.B) {
	server := startPostgres(b)
	distantHost := "host=" + startLatencyProxy(b, server)
	connect := map[string]func() string{
		linkLocal:   func() string { return database(b, server) },
		linkDistant: func() string { return pgtest.EditDSN(database(b, server), "", distantHost) },
		linkPooled: func() string {
			return server.Pooler(b, server.Database(b), "default_pool_size = 64") + "&pool_max_conns=64"
		},
	}
	lines := []string{"| with the path, against without it | 1 caller | 64 callers |", "|---|---|---|"}
	build := func(program string, flags ...string) string {
		return releasedtest.BuildWith(b, "local", releasedtest.Root(b), program, "program", flags...)
	}
	const rates, command = "./bench/testdata/rates/main.go", "./cmd/pawl"
	unchanged := map[string]string{rates: build(rates), command: build(command)}
	for _, path := range speedPaths() {
		program, start := rates, timedRate
		if path.cases[0].workload == taskWorkload {
			program, start = command, taskRate
		}
		with, without := unchanged[program], build(program, "-overlay", path.overlay(b))
		for _, c := range path.cases {
			b.Run(path.name, func(b *testing.B) { // ends both processes
				lines = append(lines, compareRow(fmt.Sprintf("%s: %s, %s", path.name, c.workload, c.link),
					start(b, without, connect[c.link](), c.workload), start(b, with, connect[c.link](), c.workload)))
			})
		}
	}
	printLines(lines)
}

func TestEachSpeedPathCanBeDisabled(t *testing.T) {
	for _, path := range speedPaths() {
		path.overlay(t)
	}
}

// overlay returns the file for go build -overlay that disables the path.
func (p speedPath) overlay(tb testing.TB) string {
	original := filepath.Join(releasedtest.Root(tb), p.file)
	source := string(must.Value(os.ReadFile(original)))
	if n := strings.Count(source, p.text); n != 1 {
		tb.Fatalf("%s has %q %d times, instead of once", p.file, p.text, n)
	}
	dir := tb.TempDir()
	edited, overlay := filepath.Join(dir, "edited.go"), filepath.Join(dir, "overlay.json")
	must.Succeed(tb, os.WriteFile(edited, []byte(strings.Replace(source, p.text, p.blank, 1)), 0o600))
	replacements := map[string]map[string]string{"Replace": {original: edited}}
	must.Succeed(tb, os.WriteFile(overlay, must.Value(json.Marshal(replacements)), 0o600))
	return overlay
}

const speedPathSlice = 200 * time.Millisecond

// timedRate is like steadyRate, but sizes each slice by the previous one's rate, because the links differ so much.
func timedRate(b *testing.B, program, dsn, workload string) rateFunc {
	p := startRates(b, program, dsn, workload)
	b.Cleanup(p.stop)
	p.run(64, 1000) // opens the connections
	rates := map[int]float64{}
	return func(callers int) float64 {
		rates[callers] = p.run(callers, max(8*callers, int(rates[callers]*speedPathSlice.Seconds()))).rate
		return rates[callers]
	}
}

func taskRate(b *testing.B, program, dsn, _ string) rateFunc {
	c, _ := serveWith(b, program, dsn)
	tasks := []*bench.Workload{{Do: func(ctx context.Context, n int) error { return runTask(ctx, c, n) }}}
	return func(callers int) float64 {
		results := make([]bench.Result, 1)
		must.Succeed(b, bench.RunPass(b.Context(), tasks, results, callers, speedPathSlice))
		return results[0].Rates[0]
	}
}
