package archtest

import (
	"go/ast"
	"go/token"
	"path"
	"regexp"
	"slices"
)

// checkStoredText finds the text constants of a file named format.go that its test doesn't name. Such text is stored
// and read again, also by older versions, so rewording it changes what Pawl does.
func checkStoredText(files []*file, report report) {
	for _, f := range files {
		if path.Base(f.path) != "format.go" || f.ast == nil {
			continue
		}
		testPath := path.Join(f.dir(), "format_test.go")
		for _, name := range textConstantsOf(f) {
			word := regexp.MustCompile(`\b` + name.Name + `\b`)
			isPinned := func(test *file) bool { return test.path == testPath && word.MatchString(test.text) }
			if !slices.ContainsFunc(files, isPinned) {
				report(f.at(name), "format_test.go doesn't pin %s", name.Name)
			}
		}
	}
}

// textConstantsOf returns the package-level constants whose value is a string literal.
func textConstantsOf(f *file) (names []*ast.Ident) {
	for _, declaration := range f.ast.Decls {
		group, ok := declaration.(*ast.GenDecl)
		if !ok || group.Tok != token.CONST {
			continue
		}
		for _, spec := range group.Specs {
			constant := spec.(*ast.ValueSpec)
			for i, value := range constant.Values {
				if literal, ok := value.(*ast.BasicLit); ok && literal.Kind == token.STRING {
					names = append(names, constant.Names[i])
				}
			}
		}
	}
	return names
}
