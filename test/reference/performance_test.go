package reference

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/pagetest"
)

const (
	summaryPage      = root + "docs/performance.md"
	measurementsPage = root + "docs/internals/measurements.md"
)

var (
	source = regexp.MustCompile(`^\| (.*<!-- (.+) / (.+) -->) \|`)
	figure = regexp.MustCompile(`<br>(\d+)/s<br>([\d.]+) · `)
)

// TestPageOfPerformance copies the summary's figures from the tables that one run of "make bench" wrote. Each row of
// the summary names its source in a comment: <!-- HEADING / ROW -->. The README repeats the first row.
func TestPageOfPerformance(t *testing.T) {
	lines := pagetest.Header("Workload", "Median latency, one caller",
		"Per second, 64 callers", "Per second, 256 callers")
	for _, line := range pagetest.Part(t, summaryPage, "figures")[2:] {
		match := source.FindStringSubmatch(line)
		if match == nil {
			t.Fatalf("this row must name its source, as in <!-- HEADING / ROW -->: %s", line)
		}
		cells := readMeasurements(t, match[2], match[3])
		lines = append(lines,
			pagetest.Row(match[1], roundFigure(t, cells[0][2])+" ms", roundFigure(t, cells[2][1]),
				roundFigure(t, cells[3][1])))
	}
	pagetest.Check(t, summaryPage, "figures", lines)
	first := strings.Split(lines[2], " | ")
	pagetest.Check(t, root+"README.md", "figures", []string{
		"With PostgreSQL on a two-core machine, the Go library [adds " + first[1] + "](docs/performance.md) " +
			"to an action, and 64 callers run " + first[2] + " actions per second.",
	})

	machine, _, _ := strings.Cut(pagetest.Part(t, measurementsPage, "machine")[0], ", github.com")
	pagetest.Check(t, summaryPage, "machine", []string{sentence(machine)})
}

// Without its version, a reader would take an old result for a current one.
func TestEachMeasurementStatesItsVersion(t *testing.T) {
	generated := regexp.MustCompile(`(?s)<!-- ([^\n]+) -->\n(.*?)<!-- end -->`)
	heading := regexp.MustCompile(`\n### .*\n\n`)
	caption := regexp.MustCompile(`^Pawl \d+\.\d+\.\d+:\n`)
	parts := generated.FindAllStringSubmatch(pagetest.Read(t, measurementsPage), -1)
	if len(parts) == 0 {
		t.Fatal("the page has no generated parts")
	}
	for _, part := range parts {
		name := part[1]
		for _, result := range heading.Split(part[2], -1) {
			if name != "machine" && result != "" && !caption.MatchString(result) {
				t.Errorf("a result in the part %q doesn't start with its version", name)
			}
		}
	}
}

// readMeasurements returns the rate and the median time of one row, for 1, 16, 64, and 256 callers.
func readMeasurements(t *testing.T, table, row string) [][]string {
	t.Helper()
	lines := strings.Split(pagetest.Read(t, measurementsPage), "\n")
	start := slices.IndexFunc(lines, func(line string) bool { return line == "## "+table || line == "### "+table })
	if start >= 0 {
		for _, line := range lines[start+1:] {
			if strings.HasPrefix(line, "#") {
				break
			}
			if cells := figure.FindAllStringSubmatch(line, -1); strings.HasPrefix(line, "| "+row+" |") &&
				len(cells) == 4 {
				return cells
			}
		}
	}
	t.Fatalf("%s has no row %q in the table %q; correct the comment in %s", measurementsPage, row, table, summaryPage)
	return nil
}

// roundFigure keeps two digits, because the next run would have others after them.
func roundFigure(t *testing.T, number string) string {
	t.Helper()
	exact, err := strconv.ParseFloat(number, 64)
	if err != nil {
		t.Fatal(err)
	}
	short, err := strconv.ParseFloat(strconv.FormatFloat(exact, 'g', 2, 64), 64)
	if err != nil {
		t.Fatal(err)
	}
	text := strconv.FormatFloat(short, 'f', -1, 64)
	if short >= 1000 {
		return text[:len(text)-3] + "," + text[len(text)-3:]
	}
	return text
}
