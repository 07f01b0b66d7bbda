package approvals_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// wrongDesk is package desk with one mistake. In new, WRONG is true while that mistake is planted.
type wrongDesk struct {
	name, file string
	old, new   string
	caughtBy   string
}

func wrongDesks() []wrongDesk {
	return []wrongDesk{
		{
			name: "listed names are two people", file: "people.go", caughtBy: "TestListShowsLaterWhoIsOnePerson",
			old: "others := p.behind(b)", new: "others := p.behind(b); if WRONG { others = nil }",
		},
		{
			name: "a namesake of another tenant gets the roles", file: "people.go", caughtBy: "TestOnlyTheExactNameGetsARole",
			old: "if person.Tenant == c.Tenant", new: "if (WRONG || person.Tenant == c.Tenant)",
		},
		{
			name: "anyone confirms for the asker", file: "who.go", caughtBy: "TestOnlyAsker",
			old: "r.OnlyAsker && !d.isAsker", new: "!WRONG && r.OnlyAsker && !d.isAsker",
		},
		{
			name: "the present rule always applies", file: "keep.go", caughtBy: "TestAnyTwoVersionsOfTheRules",
			old: "list := []rule{present}", new: "list := []rule{present}; if WRONG { return list, nil }",
		},
		{
			name: "a request that expired takes a free rule", file: "ask.go", caughtBy: "TestAskingAgainNeverWeakens/memory",
			old: "case before != nil:", new: "case before != nil && !WRONG:",
		},
		{
			name: "a void is only recorded", file: "void.go", caughtBy: "TestVoid/memory",
			old: `s.Request.Log[i].Rule = ""`, new: `if !WRONG { s.Request.Log[i].Rule = "" }`,
		},
		{
			name: "an invented tenant has its own count", file: "count.go", caughtBy: "TestCountOfManyAtOnce/memory",
			old: "if d.listedTenants", new: "if WRONG || d.listedTenants",
		},
		{
			name: "a full count approves", file: "count.go", caughtBy: "TestCountPerDay",
			old: "case taken:", new: "case taken || WRONG:",
		},
		{
			name: "a yes needs no second reading", file: "answer.go", caughtBy: "TestWarningThatAppearsIsReadFirst/memory",
			old: "!d.hasRead(by, whole, w)", new: "!WRONG && !d.hasRead(by, whole, w)",
		},
		{
			name: "only the newest requests are searched", file: "match.go", caughtBy: "TestSearchMissesNoRequest",
			old: "if end.IsZero() {", new: "if WRONG || end.IsZero() {",
		},
		{
			name: "a search forgets what it found", file: "match.go", caughtBy: "TestSearchMissesNoRequest",
			old: "m.At.Before(first[a])", new: "!WRONG && m.At.Before(first[a])",
		},
		{
			name: "a warning names what the person can't read", file: "warning.go", caughtBy: "TestWarningKeepsSecrets",
			old: "if readable {", new: "if WRONG || readable {",
		},
	}
}

// TestWrongDesksAreCaught builds these tests once with all mistakes, and plants one at a time [Q3, Q7, Q11, Q12, Q13].
func TestWrongDesksAreCaught(t *testing.T) {
	if _, err := exec.LookPath("go"); err != nil || testing.Short() {
		t.Skip("builds these tests again, and needs the go command")
	}
	t.Parallel()
	dir := t.TempDir()
	program := filepath.Join(dir, "wrong.test")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-o", program, "-overlay", overlay(t, dir))
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, w := range wrongDesks() {
		for planted, want := range map[string]string{w.name: "--- FAIL", "": "--- PASS"} {
			run := exec.CommandContext(t.Context(), program, "-test.v", "-test.run", "^"+strings.Replace(w.caughtBy, "/", "$/", 1)+"$")
			run.Env = append(os.Environ(), "WRONG_DESK="+planted)
			if out, _ := run.CombinedOutput(); !strings.Contains(string(out), want+": "+w.caughtBy) {
				t.Errorf("with the mistake %q, want %s of %s:\n%s", planted, want, w.caughtBy, out)
			}
		}
	}
}

// overlay returns the name of a file that makes the go command see the mistakes in package desk.
func overlay(t *testing.T, dir string) string {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	desk, err := filepath.Abs("../internal/desk")
	check(err)
	texts := map[string]string{"wrong.go": `package desk; import "os"; var planted = os.Getenv("WRONG_DESK")`}
	for _, w := range wrongDesks() {
		if texts[w.file] == "" {
			source, err := os.ReadFile(filepath.Join(desk, w.file))
			check(err)
			texts[w.file] = string(source)
		}
		if n := strings.Count(texts[w.file], w.old); n != 1 {
			t.Fatalf("%s has %q %d times, want once", w.file, w.old, n)
		}
		mistake := strings.ReplaceAll(w.new, "WRONG", fmt.Sprintf("(planted == %q)", w.name))
		texts[w.file] = strings.Replace(texts[w.file], w.old, mistake, 1)
	}
	replace := map[string]string{}
	for name, text := range texts {
		replace[filepath.Join(desk, name)] = filepath.Join(dir, name)
		check(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	check(err)
	file := filepath.Join(dir, "overlay.json")
	check(os.WriteFile(file, list, 0o600))
	return file
}
