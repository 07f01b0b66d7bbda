package archtest

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

type rule struct {
	name   string
	advice string // what to do about a finding
	check  func(files []*file, report report)
}

const machineSpecificPattern = `(^|[^\w./-])/(root|work|Users|home/\w+)/` +
	`|(proxy|sum)\.golang|registry\.(npmjs|yarnpkg)|deb\.debian|files\.pythonhosted`

// registryInstallPattern matches a command that fetches one of Pawl's package names from a registry. The project owns
// none of these names, so anybody could publish under them.
const registryInstallPattern = `\b(npx|pnpx|bunx|uvx|` +
	`(pip[3x]?|uv|poetry|pdm|npm|pnpm|yarn|bun)( tool)? (install|i|add|exec|dlx|x|run))` +
	"( +[^ `|;&#]+)*?[ =]['\"]?pawl([_-][\\w-]+)?($|[^\\w*./-]|\\.( |$))"

func rules() []rule {
	return []rule{
		{"imports", "move the code, or change layers() in imports_test.go", forEachGoFile(checkImports)},
		{"HTTP clients", "create the client with internal/httpclient", forEachGoFile(httpClients)},
		{"public citation", "say in plain words what is guaranteed, and cite the guarantee inside the function", forEachGoFile(publicCitations)},
		{"line length", "break the line, or give a part of it a name", forEachGoFile(longLines)},
		{"machine", "use a relative path, or let the package manager choose its registry", forbidPattern(machineSpecificPattern)},
		{"registry", "install a file, such as ./pawl_*.whl, and call the installed path", forbidPattern(registryInstallPattern)},
		{"manual", "correct the link, or link to the page from an index or a related page", checkDocLinks},
		{"blocks", "let a test read the block, and name it in testdata/blocks.txt; or say " + notTested + "** above the block", checkCodeBlocks},
		{"pasted comments", "move the comment to the text", checkPastedComments},
		{"guarantees", "write [ID] at the line that keeps the guarantee, and in a test that fails without this line", checkGuarantees},
		{"cases", "name a test TestCase_CA1_… or a subtest \"C-A1 …\", as in testdata/cases.txt", checkCases},
		{"stored text", "compare the constant with its literal text in format_test.go", checkStoredText},
		{"reasons", "read a field of reasons.Parse, and write one with Reason.Encode", checkReasons},
		{"confined names", "use a reader in rules/markers.go, rules.TraitsOf, package toolrecord, or storekit.Mode", forEachGoFile(checkConfinedNames)},
		{"unpublished", "start from a clone, or use a relative link", unpublishedAddresses},
	}
}

func (r rule) findings(files []*file) (found []string) {
	r.check(files, func(where, format string, args ...any) {
		found = append(found, where+": "+fmt.Sprintf(format, args...))
	})
	return slices.Compact(found)
}

func TestRepositoryFollowsRules(t *testing.T) {
	files := load(t, os.DirFS(repositoryRoot))
	for _, r := range rules() {
		t.Run(r.name, func(t *testing.T) {
			if found := r.findings(files); len(found) > 0 {
				t.Errorf("%d findings. What to do: %s\n%s", len(found), r.advice, strings.Join(found, "\n"))
			}
		})
	}
}

// TestRulesFindViolations runs each rule on one file. The rule must report want, or nothing if want is empty.
func TestRulesFindViolations(t *testing.T) {
	wide := strings.Repeat("x", maxColumns)
	for _, c := range []struct{ rule, path, text, want string }{
		{"stored text", "driver/format.go", `const reason = "held"`, "doesn't pin reason"},
		{"stored text", "driver/format.go", `const limit = 4`, ""},
		{"reasons", "a.go", `var a = strings.HasPrefix(op.Reason, prefix)`, "a.go:2: strings.HasPrefix matches"},
		{"reasons", "a.go", `var a = pattern.FindStringSubmatch(reason)`, "matches a reason's text"},
		{"reasons", "a.go", `var a = op.Reason == "it is held"`, "compares a reason's text"},
		{"reasons", "a.go", `var a = op.Reason == ""`, ""},
		{"reasons", "a.go", `var a, b = reasons.AwaitsProviderQuery()`, "only a store's query"},
		{"reasons", "pgstore/a.go", `var a, b = reasons.AwaitsProviderQuery()`, ""},
		{"reasons", "a.py", `reason.startswith("it is held")`, `a.py: it has the marker "it is held"`},
		{"reasons", "a_test.go", `var a = strings.HasPrefix(op.Reason, "it is held")`, ""},
		{"stored text", "driver/a.go", `const reason = "held"`, ""},
		{"confined names", "internal/core/a.go", `var a = op.Permits >= driver.ManyPermits`, "must not use ManyPermits"},
		{"confined names", "internal/rules/a.go", `var a = by == settledAsMaybeDone`, "must not use settledAsMaybeDone"},
		{"confined names", "internal/rules/markers.go", `var a = by == settledAsMaybeDone`, ""},
		{"confined names", "internal/desk/a.go", `var a = rules.IsToolKind(kind)`, "must not use IsToolKind"},
		{"confined names", "console/a.go", `var a = rules.IsToolKind(kind)`, ""},
		{"confined names", "internal/storekit/a.go", `var a = context.WithValue(ctx, k, v)`, "must not use WithValue"},
		{"imports", "internal/desk/a.go", `import "github.com/pawl-go/pawl/internal/toolcall"`, "must not import internal/toolcall"},
		{"imports", "driver/a.go", `import "github.com/pawl-go/pawl/timings"`, ""},
		{"imports", "driver/a.go", `import "github.com/pawl-go/pawl/internal/core"`, "driver/a.go:2: driver must not import internal/core"},
		{"imports", "driver/a_test.go", `import "github.com/pawl-go/pawl/internal/core"`, ""},
		{"imports", "memstore/a.go", `import "github.com/pawl-go/pawl/sqlitestore"`, "must not import sqlitestore"},
		{"imports", "pgstore/inner/a.go", `import "github.com/jackc/pgx/v5/pgxpool"`, ""},
		{"imports", "sqlitestore/a.go", `import "github.com/jackc/pgx/v5"`, "must not import github.com/jackc/pgx/v5"},
		{"imports", "internal/rules/a.go", `import "context"`, "must not import context"},
		{"imports", "internal/rules/a.go", `import "log/slog"`, "must not import log/slog"},
		{"imports", "extra/a.go", `import "fmt"`, "extra: the folder has no row"},
		{"HTTP clients", "a.go", "func f() { g(&http.Client{}) }", "a.go:2: http.Client"},
		{"HTTP clients", "a.go", "type t struct{ c http.Client }", "a.go:2: http.Client"},
		{"HTTP clients", "a.go", "type t struct{ c *http.Client }", ""},
		{"HTTP clients", "a.go", "func f() { http.DefaultClient.Do(r) }", "http.DefaultClient"},
		{"HTTP clients", "a.go", "func f() { otlptracehttp.New(ctx) }", "without WithHTTPClient"},
		{"public citation", "a.go", "// F keeps [A2].\nfunc F() {}", "a.go:2: the comment cites [A2]"},
		{"public citation", "a.go", "type T struct {\n\tA int // [A2, A7]\n}", "a.go:3: the comment cites [A2, A7]"},
		{"public citation", "a.go", "// f keeps [A2].\nfunc f() {}", ""},
		{"public citation", "a.go", "func F() {\n\tf() // [A2]\n}", ""},
		{"line length", "a.go", "// " + wide[3:], ""},
		{"line length", "a.go", "\t// " + wide[6:], "a.go:2: the line has 121 columns"},
		{"line length", "a.go", "// https://example.com/" + wide, ""},
		{"line length", "a.go", "type t struct{ a int `" + wide + "` }", ""},
		{"line length", "a.go", "const a = `\n" + wide + "x`", ""},
		{"line length", "a_test.go", "var a = []row{\n{" + wide + "},\n}", ""},
		{"line length", "a.go", "var a = []row{\n{" + wide + "},\n}", "a.go:3: the line has"},
		{"line length", "a_test.go", "var a = []row{{" + wide + "}}", "a_test.go:2: the line has"},
		{"manual", "docs/README.md", "# A b\n[a](internals/contract.md) [b](#a-b)", ""},
		{"manual", "docs/README.md", "[a](internals/contract.md#gone)", "docs/internals/contract.md#gone doesn't exist"},
		{"manual", "docs/a.md", "", "docs/a.md: no other page links to it"},
		{"blocks", "docs/a.md", "```sh\nls\n```", "docs/a.md:1: no test claims this block"},
		{"blocks", "docs/a.md", "**Not tested:** no test has ls.\n```sh\n# list\nls\n```\n```sh\nls\n```", ""},
		{"blocks", "docs/a.md", "**Not tested:** no test has ls.\n## Next\n```sh\nls\n```", "docs/a.md:3: no test claims"},
		{"blocks", "docs/a.md", "```text\nan output\n```", ""},
		{"blocks", "docs/a.md", "```text\npawl check\n```", "no test claims"},
		{"blocks", claimsFile, "docs/a.md | sh | * | driver TestGone", "driver has no TestGone"},
		{"blocks", claimsFile, "docs/a.md | sh | * | driver TestGone", "docs/a.md has no block"},
		{"blocks", claimsFile, "docs/a.md sh", "isn't a row"},
		{"pasted comments", "a.md", "```\nmake test # quick\n```", "a.md:1: zsh"},
		{"pasted comments", "a.md", "```sh\n#!/bin/sh\nmake test # quick\n```", ""},
		{"machine", "Makefile", "cd /" + "root/pawl", `Makefile:1: " /root/"`},
		{"registry", "a.md", "Run `npx pawl serve`.", "npx pawl"},
		{"registry", "a.md", "npx --yes --package=pawl-cli-linux-x64@1 serve", "npx --yes"},
		{"registry", "a.md", "python3 -m pip install -U fastapi pawl", "pip install -U"},
		{"registry", "a.md", "Run pip install pawl_client.", "pip install"},
		{"registry", "a.md", `uv add "pawl-client[cli]"`, "uv add"},
		{"registry", "a.md", "npm i pawl-client", "npm i"},
		{"registry", "a.md", "pip install ./pawl_*.whl pawl_client-0.1.0-py3-none-any.whl && pawl serve", ""},
		{"registry", "a.md", "Run `npm install ./pawl-*.tgz`, and then pawl serve.", ""},
		{"guarantees", "a.go", "// [A99]", "a.go: cites [A99], which isn't in docs/internals/contract.md"},
		{"guarantees", "a.go", "// [A2, A7]", "A7: no test cites it (No change.)"},
		{"guarantees", "a_test.go", "// [A2]", "A2: no code or SQL cites it"},
		{"cases", "a_test.go", "func TestCase_CA99_CB1_Race() {}", "a_test.go: names C-A99, which isn't in"},
		{"cases", "a_test.go", "// C-A1 is elsewhere.", "C-A1: no test names it"},
		{"unpublished", "a.md", "git clone https://github.com/pawl-go/pawl", "a.md:1"},
		{"unpublished", "a.md", "go run github.com/pawl-go/pawl/cmd/pawl@latest", "a.md:1"},
		{"unpublished", "a.md", "git config url.$URL.insteadOf https://github.com/pawl-go/pawl", ""},
	} {
		text := c.text
		if strings.HasSuffix(c.path, ".go") {
			text = "package a\n" + text
		}
		contract := "- **A2** One row.\n- **A7** No change.\n"
		files := load(t, fstest.MapFS{
			c.path:                       {Data: []byte(text)},
			"docs/internals/contract.md": {Data: []byte(contract)},
			codecDir + "/format.go":      {Data: []byte("package reasons\nvar held = form{head: \"it is held\"}")},
		})
		r := rules()[slices.IndexFunc(rules(), func(r rule) bool { return r.name == c.rule })]
		found := strings.Join(r.findings(files), "\n")
		if c.want == "" && found != "" || !strings.Contains(found, c.want) {
			t.Errorf("rule %q on %s with %.80q found %q, want %q", c.rule, c.path, c.text, found, c.want)
		}
	}
}
