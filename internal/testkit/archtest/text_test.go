package archtest

import (
	"fmt"
	"go/ast"
	"regexp"
	"strings"
)

// sizes finds what has clearly outgrown one job. The limits are generous, so that no line is packed to meet them.
func sizes(files []*file, report report) {
	types := 0
	for _, f := range files {
		function, whole := 100, 600
		if f.forTests() {
			function, whole = 150, 700
		}
		if f.ast == nil {
			continue
		}
		if n := strings.Count(f.text, "\n"); n > whole {
			report(f.path, "the file has %d lines; the limit is %d", n, whole)
		}
		for _, d := range f.ast.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				if n := f.line(d.End()) - f.line(d.Pos()) + 1; n > function {
					report(f.at(d), "%s has %d lines; the limit is %d", d.Name.Name, n, function)
				}
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					if s, ok := spec.(*ast.TypeSpec); ok && s.Name.IsExported() && f.dir() == "." && !f.forTests() {
						types++
					}
				}
			}
		}
	}
	if types > 35 {
		report(module, "the root package has %d exported types; the limit is 35", types)
	}
}

// lines makes a rule that reports what a pattern matches. It passes over this package, which has to name what it
// forbids.
func lines(pattern string) func(files []*file, report report) {
	return func(files []*file, report report) {
		forbidden := regexp.MustCompile(pattern)
		for _, f := range files {
			if f.dir() == "internal/testkit/archtest" {
				continue
			}
			for i, line := range strings.Split(f.text, "\n") {
				if found := forbidden.FindString(line); found != "" {
					report(fmt.Sprintf("%s:%d", f.path, i+1), "%q", found)
				}
			}
		}
	}
}
