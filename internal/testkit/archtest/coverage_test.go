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

// checkGuarantees wants each guarantee of docs/internals/contract.md cited in code or SQL, and in a test.
func checkGuarantees(files []*file, report report) {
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
		citations := code
		if f.forTests() {
			citations = tests
		}
		for _, cited := range citation.FindAllString(f.text, -1) {
			for id := range strings.SplitSeq(strings.Trim(cited, "[]"), ", ") {
				citations[id] = f.path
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
	for _, citations := range []map[string]string{code, tests} {
		for id, where := range citations {
			report(where, "cites [%s], which isn't in docs/internals/contract.md", id)
		}
	}
}

// caseList has a case in each line: its ID and a few words, with "later:" before them if it has no test yet.
//
//go:embed testdata/cases.txt
var caseList string

// checkCases wants a test for each case. A test names it in its own name, as in TestCase_CA1_CB2_Race, or in
// the name of a subtest, as in "C-A1 race".
func checkCases(files []*file, report report) {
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
