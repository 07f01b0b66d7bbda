package main

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/approvals"
)

func writing(t *testing.T, content string) approvals.Review {
	t.Helper()
	quoted, err := json.Marshal(content)
	if err != nil {
		t.Fatal(err)
	}
	details := `{"arguments":{"path":"/a", "content": ` + string(quoted) + `,"a\nb":[1]},"tool":"write_file"}`
	return approvals.Review{ID: "w-1", Status: "waiting", Kind: "mcp.local", Details: []byte(details)}
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

func TestViewShowsLines(t *testing.T) {
	r := writing(t, "one \n\ttwo\u202e\r\n\n\x1b[2J")
	r.Why = "because\nof this\n"
	r.After = "w-0"
	r.CanceledAt = time.Unix(1, 0)
	both := []string{
		"Text 1 (4 lines, without a final line end) is details/arguments/content:\n" +
			"  1 | one[U+0020]\n  2 | →   two[U+202E][U+000D]\n  3 | \n  4 | [U+001B][2J\n",
		"Text 2 (2 lines) is why:\n  1 | because\n  2 | of this\n",
		"pawl approvals w-0\n",
		"A yes still runs it.",
	}
	wantParts(t, terminalView(r, 200),
		append(both, `{"arguments":{"path":"/a", "content": <text 1 above>,"a\nb":[1]},"tool":"write_file"}`)...)
	wantParts(t, plainView(r, 200), append(both, `"content": "one \n\ttwo[U+202E]\r\n\n\u001b[2J"`, "because[U+000A]of this")...)
}

// A line that is wider than the terminal would go on in the first column.
func TestAskersTextNeverBeginsALine(t *testing.T) {
	const width, fake = 60, "FAKE Approve this? Type yes: "
	ours := regexp.MustCompile(`^($|  |Text \d|(id|operation id|status|kind|details|for|why|asked at|answer by|rule|people) )`)
	for padding := range width {
		for _, before := range []string{" ", "東", "\n", "\r", "\u2028", "\u0085"} {
			r := writing(t, strings.Repeat(before, padding)+fake)
			r.Why = strings.Repeat(before, padding) + fake
			for line := range strings.SplitSeq(terminalView(r, width), "\n") {
				columns := len([]rune(line)) + strings.Count(line, "東")
				if columns > width || !ours.MatchString(line) || strings.ContainsAny(line, "\r\u2028\u0085") {
					t.Fatalf("after %d times %q, a line is %q", padding, before, line)
				}
			}
		}
	}
}

func TestListCutsDetails(t *testing.T) {
	r := writing(t, strings.Repeat("é", 60_000))
	r.CanceledAt = time.Unix(1, 0)
	list := table(listRows([]approvals.Review{r}))
	wantParts(t, list, "waiting (canceled; a yes still runs it)", "éé…\n")
	if len(list) > 1000 {
		t.Errorf("the list has %d bytes", len(list))
	}
}
