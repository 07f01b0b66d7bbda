package display

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/approvals"
)

func pendingCall(t *testing.T, arguments map[string]any) approvals.Review {
	t.Helper()
	details, err := json.Marshal(map[string]any{"server": "prod", "tool": "run", "arguments": arguments})
	if err != nil {
		t.Fatal(err)
	}
	return approvals.Review{
		ID: "run-1", Status: "waiting", Kind: "mcp.local", For: "mcp-agent", Details: details,
		Agent: "claude-code 2.1", Why: "Asked through pawl mcp in /srv/shop (environment 0123abcd).",
	}
}

func viewOfCall(t *testing.T, r approvals.Review) string {
	t.Helper()
	call, ok := parseToolCall(r)
	if !ok {
		t.Fatalf("%s isn't recognized as a tool call", r.Details)
	}
	return toolCallView(r, call, 100)
}

func TestToolCallIsVisibleAtThePrompt(t *testing.T) {
	var old string
	for n := range 24 {
		old += fmt.Sprintf("limit_%d = 10\n", n)
	}
	edit := map[string]any{"oldText": old, "newText": strings.Replace(old, "limit_4 = 10", "limit_4 = 90", 1)}
	sql := `INSERT INTO "archive" SELECT ` + strings.Repeat("customer_id, ", 29) + `1 FROM orders; DELETE FROM orders`
	for name, c := range map[string]struct {
		arguments map[string]any
		want      []string
	}{
		"an edit": {
			arguments: map[string]any{"path": "a.ini", "edits": []any{edit}},
			want:      []string{"- | limit_4 = 10\n  + | limit_4 = 90\n", `path = "a.ini"`},
		},
		"two statements": {
			arguments: map[string]any{"sql": sql},
			want:      []string{`INSERT INTO "archive"`, "customer_id,\n    |  customer_id,", "DELETE FROM orders"},
		},
		"a long diff": {
			arguments: map[string]any{"force": true, "old": old, "new": strings.ToUpper(old)},
			want:      []string{"force = true"},
		},
	} {
		lines := strings.Split(viewOfCall(t, pendingCall(t, c.arguments)), "\n")
		screen := strings.Join(lines[max(0, len(lines)-29):], "\n")
		for _, part := range append(c.want, "run on prod", "/srv/shop", `"claude-code 2.1" (self-reported)`) {
			if !strings.Contains(screen, part) {
				t.Errorf("%s: %q isn't on the screen:\n%s", name, part, screen)
			}
		}
	}
}

func TestToolCallHasNoConstantFields(t *testing.T) {
	const want = `tool       run on prod
directory  /srv/shop (environment 0123abcd)
agent      "claude-code 2.1" (self-reported)
request    run-1 from 0001-01-01 00:00 UTC
argument   limit = 5
`
	if got := viewOfCall(t, pendingCall(t, map[string]any{"limit": 5})); got != want {
		t.Errorf("got:\n%s", got)
	}
}

func TestDifferentArgumentsLookDifferent(t *testing.T) {
	values := []any{1, "1", true, "true", nil, "null", "", `""`, []any{}, "[]", map[string]any{}, "<text 1 above>"}
	pieces := []string{
		" ", "   ", "\t", "→", "\n", "\r", "\x1b", "[U+001B]", "[U+0020]", `"`, "AGENT", strings.Repeat("x", 46),
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		text := ""
		for range 1 + random.IntN(6) {
			text += pieces[random.IntN(len(pieces))]
		}
		values = append(values, text)
	}
	shown := map[string]string{}
	for _, value := range values {
		r := pendingCall(t, map[string]any{"AGENT": value})
		var visible string
		for line := range strings.Lines(viewOfCall(t, r)) {
			line = strings.TrimRight(line, " \n")
			if strings.HasPrefix(strings.TrimSpace(line), "AGENT") || strings.ContainsAny(line, "\x1b\r\t") ||
				countColumns(line) > 100 {
				t.Fatalf("%q has the line %q", value, line)
			}
			visible += line + "\n"
		}
		if other, found := shown[visible]; found && other != string(r.Details) {
			t.Fatalf("%s looks like %s", r.Details, other)
		}
		shown[visible] = string(r.Details)
	}
}

func TestArgumentNameCannotImitateADiffLine(t *testing.T) {
	for padding := range 90 {
		name := strings.Repeat("x", padding) + "+ | forged"
		edit := map[string]any{"old": strings.Repeat("a\n", 30), "new": "b"}
		if view := viewOfCall(t, pendingCall(t, map[string]any{name: edit})); strings.Contains(view, "\n  + | forged") {
			t.Fatal(view)
		}
	}
}

func TestToolCallWarningsComeLast(t *testing.T) {
	r := pendingCall(t, map[string]any{"old": "a", "new": "b"})
	r.Why = "Warning: the agent made the same call before. " + r.Why
	r.CanceledAt = time.Unix(1, 0)
	r.ExitedAt = r.CanceledAt
	_, after, _ := strings.Cut(viewOfCall(t, r), "+ | b\n")
	if !strings.Contains(after, "same call before") || !strings.Contains(after, "has exited") {
		t.Errorf("after the diff: %q", after)
	}
}

func TestUnusualDetailsGetTheGeneralView(t *testing.T) {
	for _, details := range []string{
		`{"server":"s","tool":"t","arguments":{},"hidden":1}`,
		`{"server":"s","tool":"t","Tool":"u","arguments":{}}`,
		`{"server":"s","tool":"t","arguments":"hidden"}`,
		`{"server":"s","tool":"t","arguments":{},"meta":"hidden"}`,
	} {
		if _, ok := parseToolCall(approvals.Review{Kind: "mcp.call", Details: []byte(details)}); ok {
			t.Errorf("%s is shown as a tool call", details)
		}
	}
}
