package archtest

import (
	"go/ast"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const codecDir = "internal/rules/reasons"

var (
	// matchingFunction matches the functions and methods that search a text.
	matchingFunction = regexp.MustCompile(`^fmt\.Sscan|\.(Match|Find\w*)String|` +
		`^strings\.(Has|Contains|Cut|Index|LastIndex|TrimPrefix|TrimSuffix|Split|Fields|EqualFold)`)
	// reasonExpression matches the names that a reason has in this repository.
	reasonExpression = regexp.MustCompile(`(^reason|\.Reason)$`)
)

// checkReasons finds code outside the codec that matches a reason's text, or spells one of its markers.
func checkReasons(files []*file, report report) {
	markers := markersOfCodec(files)
	for _, f := range files {
		if !isProductCode(f) || f.dir() == codecDir {
			continue
		}
		for _, marker := range markers {
			if strings.Contains(f.text, marker) && f.path != "driver/record.go" { // it documents the stored forms
				report(f.path, "it has the marker %q", marker)
			}
		}
		if f.ast != nil {
			findMatchesOfReasons(f, report)
		}
	}
}

func isProductCode(f *file) bool {
	isSource := slices.Contains([]string{".go", ".py", ".ts", ".js", ".sql", ".html"}, path.Ext(f.path))
	return isSource && !f.forTests() && !strings.Contains(f.path, "/tests/")
}

// markersOfCodec returns the heads of the causes, and the constants that begin with a semicolon.
func markersOfCodec(files []*file) (markers []string) {
	marker := regexp.MustCompile(`(?:head: +("[^"]+")|= ("; [^"]+"))`)
	for _, f := range files {
		if f.path != codecDir+"/format.go" {
			continue
		}
		for _, match := range marker.FindAllStringSubmatch(f.text, -1) {
			text, _ := strconv.Unquote(match[1] + match[2]) // the pattern matches only a literal
			markers = append(markers, text)
		}
	}
	return markers
}

func findMatchesOfReasons(f *file, report report) {
	isReason := func(e ast.Expr) bool { return reasonExpression.MatchString(types.ExprString(e)) }
	ast.Inspect(f.ast, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			name := types.ExprString(n.Fun)
			if matchingFunction.MatchString(name) && slices.ContainsFunc(n.Args, isReason) {
				report(f.at(n), "%s matches a reason's text", name)
			}
			if name == "reasons.AwaitsProviderQuery" && !strings.HasSuffix(f.dir(), "store") {
				report(f.at(n), "only a store's query needs %s", name)
			}
		case *ast.BinaryExpr:
			// An error's reason is one word.
			literal, ok := n.Y.(*ast.BasicLit)
			if ok && n.Op != token.ADD && isReason(n.X) && strings.Contains(literal.Value, " ") {
				report(f.at(n), "it compares a reason's text")
			}
		}
		return true
	})
}
