package archtest

import (
	_ "embed"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// citation matches [A2], and [A2, A7] for two guarantees.
var citation = regexp.MustCompile(`\[[A-Z]\d+(, [A-Z]\d+)*\]`)

// guarantees wants each guarantee of docs/internals/contract.md cited in code or SQL, and in a test.
func guarantees(files []*file, report report) {
	var (
		stated      = regexp.MustCompile(`(?m)^- \*\*([A-Z]\d+)\*\* (.*)`)
		contract    [][]string                                 // each guarantee's line, ID, and text
		code, tests = map[string]string{}, map[string]string{} // an ID, and a file that cites it
	)
	for _, f := range files {
		if f.path == "docs/internals/contract.md" {
			contract = stated.FindAllStringSubmatch(f.text, -1)
		}
		if !slices.Contains([]string{".go", ".sql", ".txtar"}, path.Ext(f.path)) ||
			f.dir() == "internal/testkit/archtest" {
			continue
		}
		side := code
		if f.forTests() {
			side = tests
		}
		for _, cited := range citation.FindAllString(f.text, -1) {
			for id := range strings.SplitSeq(strings.Trim(cited, "[]"), ", ") {
				side[id] = f.path
			}
		}
	}
	if len(contract) == 0 {
		report("docs/internals/contract.md", "states no guarantees")
	}
	for _, g := range contract {
		if code[g[1]] == "" {
			report(g[1], "no code or SQL cites it (%s)", g[2])
		}
		if tests[g[1]] == "" {
			report(g[1], "no test cites it (%s)", g[2])
		}
		delete(code, g[1])
		delete(tests, g[1])
	}
	for _, side := range []map[string]string{code, tests} {
		for id, where := range side {
			report(where, "cites [%s], which isn't in docs/internals/contract.md", id)
		}
	}
}

// caseList has a case in each line: its ID and a few words, with "later:" before them if it has no test yet.
//
//go:embed testdata/cases.txt
var caseList string

// cases wants a test for each case. A test names it in its own name, as in TestCase_CA1_CB2_Race, or in
// the name of a subtest, as in "C-A1 race".
func cases(files []*file, report report) {
	var (
		comment = regexp.MustCompile(`(?m)//.*$`)
		name    = regexp.MustCompile(`(?:_C|\bC-)([A-F]\d+)`)
		tested  = map[string]string{} // a case, and a file that tests it
		listed  = map[string]bool{}
	)
	for _, f := range files {
		if f.ast == nil || !f.forTests() || f.dir() == "internal/testkit/archtest" {
			continue
		}
		for _, m := range name.FindAllStringSubmatch(comment.ReplaceAllString(f.text, ""), -1) {
			tested["C-"+m[1]] = f.path
		}
	}
	for line := range strings.Lines(caseList) {
		id, words, _ := strings.Cut(strings.TrimSpace(line), " ")
		listed[id] = true
		switch later := strings.HasPrefix(words, "later:"); {
		case later && tested[id] != "":
			report(tested[id], "tests %s; delete \"later:\" in testdata/cases.txt", id)
		case !later && tested[id] == "":
			report(id, "no test names it (%s)", words)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(tested)) {
		if !listed[id] {
			report(tested[id], "names %s, which isn't in testdata/cases.txt", id)
		}
	}
}

// testTable is the heading of the last section of docs/internals/testing.md.
const testTable = "## Tests for the design's requirements"

// namedTests checks that each row of that section's table names existing tests, as `DIR TestName` or `DIR "a subtest"`.
func namedTests(files []*file, report report) {
	const page = "docs/internals/testing.md"
	var rows []string
	tests := map[string][]string{} // the texts of the files, by folder
	for _, f := range files {
		if f.ast != nil && f.forTests() {
			tests[f.dir()] = append(tests[f.dir()], f.text)
		}
		if _, section, ok := strings.Cut(f.text, testTable); ok && f.path == page {
			rows = regexp.MustCompile(`(?m)^\|.*`).FindAllString(section, -1)
		}
	}
	const header = 2
	if len(rows) <= header {
		report(page, "the section %q has no rows", testTable)
		return
	}
	name := regexp.MustCompile("`(\\S+) (Test\\w*|\"[^\"]+\")`")
	for _, row := range rows[header:] {
		named := name.FindAllStringSubmatch(row, -1)
		if named == nil {
			report(page, "the row %.60q names no test", row)
		}
		for _, m := range named {
			folder, declaration := m[1], m[2]
			if strings.HasPrefix(declaration, "Test") {
				declaration = "\nfunc " + declaration + "("
			}
			if !slices.ContainsFunc(tests[folder], func(text string) bool {
				return strings.Contains(text, declaration)
			}) {
				report(page, "%s has no %s", folder, m[2])
			}
		}
	}
}
