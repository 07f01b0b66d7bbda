package archtest

import (
	"fmt"
	"go/ast"
	"regexp"
	"strings"
	"unicode/utf8"
)

const (
	maxColumns = 120
	tabWidth   = 4
)

// commentWithURL matches a comment that contains a URL.
var commentWithURL = regexp.MustCompile(`^\s*//.*https?://`)

// longLines reports each line that is wider than maxColumns, unless it can't be broken usefully.
func longLines(f *file, report report) {
	exempt := unbreakableLines(f)
	for i, line := range strings.Split(f.text, "\n") {
		columns := utf8.RuneCountInString(line) + (tabWidth-1)*strings.Count(line, "\t")
		if columns > maxColumns && !exempt[i+1] && !commentWithURL.MatchString(line) {
			report(fmt.Sprintf("%s:%d", f.path, i+1), "the line has %d columns; the limit is %d", columns, maxColumns)
		}
	}
}

// unbreakableLines returns the numbers of the lines that have a struct tag, a part of a multiline string, or a whole
// row of a test table.
func unbreakableLines(f *file) map[int]bool {
	lines := map[int]bool{}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Field:
			if n.Tag != nil {
				lines[f.line(n.Tag.Pos())] = true
			}
		case *ast.BasicLit:
			if first, last := f.line(n.Pos()), f.line(n.End()); first < last {
				for line := first; line <= last; line++ {
					lines[line] = true
				}
			}
		case *ast.CompositeLit:
			if !f.forTests() || !isTable(n) {
				break
			}
			for _, row := range n.Elts {
				if line := f.line(row.Pos()); line > f.line(n.Lbrace) && line == f.line(row.End()) {
					lines[line] = true
				}
			}
		}
		return true
	})
	return lines
}

// isTable reports whether literal is a slice, an array, or a map.
func isTable(literal *ast.CompositeLit) bool {
	switch literal.Type.(type) {
	case *ast.ArrayType, *ast.MapType:
		return true
	}
	return false
}
