package archtest

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
)

// A confinedName may appear only in some files, apart from tests.
type confinedName struct {
	name   *regexp.Regexp
	within string   // the directory to which the rule applies, with a final slash; "" is the whole repository
	files  []string // prefixes of the paths that may use it
}

func confinedNames() []confinedName {
	const markers = "internal/rules/markers.go"
	toolKindTest := regexp.MustCompile(`^(IsToolKind|ToolKindPrefix)$`)
	return []confinedName{
		{
			name:  regexp.MustCompile(`^(callByOf[A-Z].*|settledAsMaybeDone|erasedClaim)$`),
			files: []string{markers, "internal/rules/format.go", "internal/rules/id.go"},
		},
		{
			name: regexp.MustCompile(`^ManyPermits$`),
			files: []string{
				markers, "driver/driver.go", "storetest/", "internal/testkit/",
				"pgstore/epoch.go", "sqlitestore/admit.go", "sqlitestore/migrate.go", "mongostore/migrate.go", // queries
			},
		},
		{name: toolKindTest, within: "internal/core/"},
		{name: toolKindTest, within: "internal/desk/"},
		{name: toolKindTest, within: "internal/access/", files: []string{"internal/access/toolcall.go"}},
		{name: toolKindTest, within: "internal/rules/", files: []string{"internal/rules/toolcall.go"}},
		// What a store does at startup depends only on its options and its storekit.Mode.
		{name: regexp.MustCompile(`^WithValue$`), within: "internal/storekit/", files: []string{"internal/storekit/hints.go"}},
	}
}

func checkConfinedNames(f *file, report report) {
	if strings.HasSuffix(f.path, "_test.go") {
		return
	}
	isIn := func(prefix string) bool { return strings.HasPrefix(f.path, prefix) }
	for _, c := range confinedNames() {
		if !isIn(c.within) || slices.ContainsFunc(c.files, isIn) {
			continue
		}
		for n := range ast.Preorder(f.ast) {
			if id, ok := n.(*ast.Ident); ok && c.name.MatchString(id.Name) {
				report(f.at(id), "this file must not use %s", id.Name)
			}
		}
	}
}
