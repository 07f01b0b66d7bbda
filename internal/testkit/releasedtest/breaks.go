package releasedtest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

const breaksFile = "test/released/testdata/breaks.txt"

// ReportBreak fails the test for a difference from the previous release, unless the list of intended breaks has the
// finding as one of its lines.
func ReportBreak(tb testing.TB, finding string) {
	tb.Helper()
	intended, err := os.ReadFile(filepath.Join(Root(tb), breaksFile))
	must.Succeed(tb, err)
	finding = strings.TrimSpace(finding)
	if !slices.Contains(strings.Split(string(intended), "\n"), finding) {
		tb.Errorf("if this change is intended, add it to %s, and a step to the changelog:\n%s", breaksFile, finding)
	}
}
