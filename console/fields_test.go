package console

import (
	"encoding/json"
	"html"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/text/readable"
)

func visibleText(page string) string {
	return html.UnescapeString(htmlTag.ReplaceAllString(strings.ReplaceAll(page, "</li>", "\n"), ""))
}

func TestSummaryShowsCommandsAndMarksCuts(t *testing.T) {
	long := strings.Repeat("x", 200)
	for _, c := range []struct{ template, value, want string }{
		{"", `["rm","a b"]`, "run with c “rm 'a b'”"},
		{"Run {c}", `["rm","a b"]`, "Run “rm 'a b'”"},
		{"Run {c[0]} on {c[1]}", `["rm","a b"]`, "Run rm on “a b”"},
		{"{c}", `["sh","-c","a\nb"]`, "“sh -c 'a…” (2 lines)"},
		{"{c}", `["sh","-c","\na\nb"]`, "“sh -c '…a…” (3 lines)"},
		{"{c}", `["` + long + `"]`, "“" + long[:119] + "…”"},
		{"{c}", `"\n  -- safe\r\nDROP TABLE t"`, "“-- safe…” (3 lines)"},
		{`{money(c, "EUR")}`, `["5"]`, "run with c “5”"},
		{"", `["אב","a"]`, "run with c[0] אב, c[1] a"},
	} {
		v := &pageContext{console: &Console{options: Options{Sentences: map[string]string{"run": c.template}}}}
		summary := v.Sentence(driver.Intent{Kind: "run", Details: `{"c":` + c.value + "}"})
		if got := visibleText(string(summary)); got != c.want {
			t.Errorf("%q with %s is %q, want %q", c.template, c.value, got, c.want)
		}
	}
}

func TestListNeverReadsLikeAnotherListOrAString(t *testing.T) {
	pieces := []string{"", "", "a", " ", "'", `"`, `\`, "$", "\n", "\r\n", "\t", "' '"}
	random := rand.New(rand.NewPCG(1, 2))
	pages := parsePages()
	shown := map[string]string{}
	for range 1000 {
		var list []string
		for range 1 + random.IntN(3) {
			list = append(list, pieces[random.IntN(len(pieces))]+pieces[random.IntN(len(pieces))])
		}
		line := readable.ParseList(must.Value(json.Marshal(list))).String()
		for _, value := range []any{list, line, []string{line}, []any{map[string]any{"cell": list}}} {
			details := string(must.Value(json.Marshal(map[string]any{"a": value})))
			var page strings.Builder
			if err := pages.ExecuteTemplate(&page, "fields", details); err != nil {
				t.Fatal(err)
			}
			text := visibleText(page.String())
			if other, ok := shown[text]; ok && other != details {
				t.Fatalf("%s and %s are both %s", details, other, text)
			}
			shown[text] = details
		}
	}
}

func TestOnlyAToolCallShowsItsDirectory(t *testing.T) {
	for kind, want := range map[string]bool{"mcp.call": true, "command.run": false} {
		r := requestPage{requestView: requestView{Review: approvals.Review{Kind: kind, Directory: "/srv/shop"}}}
		var page strings.Builder
		err := parsePages().ExecuteTemplate(&page, "decision facts", &pageContext{console: &Console{}, Data: r})
		if err != nil || strings.Contains(page.String(), r.Directory) != want {
			t.Errorf("%s: got %s, %v", kind, page.String(), err)
		}
	}
}
