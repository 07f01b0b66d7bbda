package bench

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/version"
)

const page = "../docs/internals/measurements.md"

// versionCaption precedes each result, because the benchmarks aren't all repeated for each release.
const versionCaption = "Pawl " + version.Number + ":"

// writeSection replaces one result of the page, and states the version that it measured.
func writeSection(tb testing.TB, name string, lines ...string) {
	tb.Helper()
	replacePart(tb, name, append([]string{versionCaption, ""}, lines...)...)
}

// printLines prints a result. It starts a new line, because go test leaves the benchmark's name on the current one.
func printLines(lines []string) {
	fmt.Println("\n" + strings.Join(lines, "\n"))
}

// replacePart replaces the part of the page between <!-- name --> and <!-- end -->.
func replacePart(tb testing.TB, name string, lines ...string) {
	tb.Helper()
	text, err := os.ReadFile(page)
	must.Succeed(tb, err)
	before, rest, found := strings.Cut(string(text), "<!-- "+name+" -->\n")
	_, after, ended := strings.Cut(rest, "<!-- end -->\n")
	if !found || !ended {
		tb.Fatalf("%s has no part named %s", page, name)
	}
	must.Succeed(tb, os.WriteFile(page, fmt.Appendf(nil, "%s<!-- %s -->\n%s\n<!-- end -->\n%s",
		before, name, strings.Join(lines, "\n"), after), 0o644))
}

func writeReport(tb testing.TB, server *pgtest.Server, all []*group) {
	writeTables(tb, all)
	writeSection(tb, "costs", costs(tb, server)...)
	replacePart(tb, "machine", machine(tb, server))
}

func writeTables(tb testing.TB, all []*group) {
	var lines []string
	for _, g := range all {
		lines = append(lines, g.section()...)
	}
	replacePart(tb, "comparison", lines...)
}

func (g *group) section() []string {
	lines := slices.Concat([]string{"", "### " + g.title, "", versionCaption, ""}, g.table())
	if g.note != nil {
		lines = append(lines, "", g.note())
	}
	return lines
}

// machine says what was measured, and on what.
func machine(tb testing.TB, s *pgtest.Server) string {
	var postgres string
	must.Succeed(tb,
		connect(tb, s.DSN("postgres", "postgres")).QueryRow(tb.Context(), "SHOW server_version").Scan(&postgres))
	info, _ := os.ReadFile("/proc/cpuinfo") // only Linux has it
	_, cpu, _ := strings.Cut(string(info), "model name\t: ")
	cpu, _, _ = strings.Cut(cpu, "\n")
	text := fmt.Sprintf("Measured on %s/%s, %d CPUs (%s), with %s, PostgreSQL %s",
		runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), cpu, runtime.Version(), postgres)
	modules, err := os.ReadFile("go.mod")
	must.Succeed(tb, err)
	for line := range strings.Lines(string(modules)) {
		// List this module's dependencies, except Pawl.
		if f := strings.Fields(line); len(f) == 2 && f[1][0] == 'v' && f[1] != "v0.0.0" {
			text += ", " + f[0] + " " + f[1]
		}
	}
	return text + "."
}

// table has a row for each subject, and a column for each number of callers.
func (g *group) table() []string {
	if g.ratiosOnly {
		return g.ratioTable()
	}
	lines := []string{
		"| | 1 caller | 16 callers | 64 callers | 256 callers | allocations |",
		"|---|---|---|---|---|---|",
	}
	for i, s := range g.subjects {
		line := "| " + s.Name + " |"
		for _, results := range g.results {
			r := results[i]
			line += fmt.Sprintf(" %s<br>%.0f/s<br>%.2f · %.2f ms |",
				formatRatio(results, i), bench.Quantile(r.Rates, 0.5), milliseconds(r, 0.5), milliseconds(r, 0.99))
		}
		lines = append(lines, fmt.Sprintf("%s %.0f |", line, bench.Quantile(g.results[0][i].Allocs, 0.5)))
	}
	return lines
}

func (g *group) ratioTable() []string {
	lines := []string{
		"| relative throughput | 1 caller | 16 callers | 64 callers | 256 callers |",
		"|---|---|---|---|---|",
	}
	for i, s := range g.subjects {
		line := "| " + s.Name + " |"
		for _, results := range g.results {
			line += " " + formatRatio(results, i) + " |"
		}
		lines = append(lines, line)
	}
	return lines
}

// formatRatio says how one of the results compares with the first.
func formatRatio(results []bench.Result, i int) string {
	if i == 0 {
		return "**1**"
	}
	ratio, low, high := compareRates(results[i], results[0])
	return fmt.Sprintf("**%.2f** (%.2f–%.2f)", ratio, low, high)
}

func milliseconds(r bench.Result, share float64) float64 {
	return bench.Quantile(r.Took, share).Seconds() * 1000
}

// compareRates compares the rates of adjacent slices. It returns the median ratio and its 95% confidence interval.
func compareRates(a, b bench.Result) (median, low, high float64) {
	ratios := make([]float64, len(a.Rates))
	for i := range ratios {
		ratios[i] = a.Rates[i] / b.Rates[i]
	}
	margin := 0.98 / math.Sqrt(float64(len(ratios)))
	return bench.Quantile(ratios, 0.5),
		bench.Quantile(ratios, max(0.5-margin, 0)), bench.Quantile(ratios, min(0.5+margin, 1))
}

// costs counts what one caller's operation costs the network and the server.
func costs(tb testing.TB, server *pgtest.Server) []string {
	const count = 1000
	lines := []string{"| | round trips | commits | log | what it guarantees |", "|---|---|---|---|---|"}
	db := connect(tb, server.DSN("postgres", "postgres"))
	for _, system := range append(systems(), transactions()...) {
		progress("counting: %s", system.name)
		w := newCountingProxy(tb, socketDir(tb, server))
		s := system.open(tb, pgtest.EditDSN(server.Database(tb), "", "host="+w.dir))
		if s.Prepare != nil {
			must.Succeed(tb, s.Prepare(tb.Context(), 0, 2*count))
		}
		var trips, commits, log [2]int64
		for half := range 2 { // the first one is only a warm-up
			trips[0] = w.trips.Load()
			const sql = `SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint, ` +
				`(pg_current_wal_insert_lsn() - '0/0')::bigint`
			must.Succeed(tb, db.QueryRow(tb.Context(), sql).Scan(&commits[0], &log[0]))
			for n := range count {
				must.Succeed(tb, s.Do(tb.Context(), half*count+n))
			}
			trips[1] = w.trips.Load()
			must.Succeed(tb, db.QueryRow(tb.Context(), sql).Scan(&commits[1], &log[1]))
		}
		each := func(v [2]int64) float64 { return float64(v[1]-v[0]) / count }
		lines = append(lines, fmt.Sprintf("| %s | %.0f | %.0f | %.1f kB | %s |",
			system.name, each(trips), each(commits), each(log)/1000, system.guarantee))
	}
	return lines
}
