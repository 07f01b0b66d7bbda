// Package pagetest checks and regenerates the generated parts of documentation pages. A part is the text between <!--
// name --> and <!-- end -->. A test computes the expected lines and passes them to [Check].
package pagetest

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// Read returns a file's text, with CRLF line endings converted to LF.
func Read(tb testing.TB, path string) string {
	tb.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	return strings.ReplaceAll(string(data), "\r\n", "\n")
}

// Part returns the lines of a page between <!-- name --> and <!-- end -->.
func Part(tb testing.TB, path, name string) []string {
	tb.Helper()
	_, part, _ := splitPage(tb, path, name)
	return strings.Split(strings.TrimSuffix(part, "\n"), "\n")
}

// Check fails the test unless the part of a page has these lines. With PAWL_RENEW=1, it writes them instead.
func Check(tb testing.TB, path, name string, lines []string) {
	tb.Helper()
	before, got, after := splitPage(tb, path, name)
	want := strings.Join(lines, "\n") + "\n"
	if got == want {
		return
	}
	if needtest.Getenv("PAWL_RENEW") != "1" {
		current := strings.Split(got, "\n")
		missing := slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
			return slices.Contains(current, line)
		})
		tb.Errorf("the part %q of %s is stale; run make pages. It lacks %d lines:\n%s",
			name, path, len(missing), strings.Join(missing, "\n"))
		return
	}
	if err := os.WriteFile(path, []byte(before+want+after), 0o644); err != nil {
		tb.Fatal(err)
	}
}

// splitPage returns the named part and the text before and after it. The marker comments stay in before and after.
func splitPage(tb testing.TB, path, name string) (before, part, after string) {
	tb.Helper()
	const end = "<!-- end -->\n"
	begin := "<!-- " + name + " -->\n"
	before, rest, begun := strings.Cut(Read(tb, path), begin)
	part, after, ended := strings.Cut(rest, end)
	if !begun || !ended {
		tb.Fatalf("%s has no part named %q", path, name)
	}
	return before + begin, part, end + after
}

// Header returns the header row and the delimiter row of a Markdown table.
func Header(columns ...string) []string {
	return []string{Row(columns...), strings.Repeat("|---", len(columns)) + "|"}
}

// Row returns one row of a Markdown table, escaping any pipes in the cells.
func Row(cells ...string) string {
	line := "|"
	for _, cell := range cells {
		line += " " + strings.ReplaceAll(cell, "|", `\|`) + " |"
	}
	return line
}
