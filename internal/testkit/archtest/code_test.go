package archtest

import (
	"go/ast"
	"go/parser"
	"go/types"
	"strings"
)

// httpClients finds clients that internal/httpclient didn't create. Examples can't import that package.
func httpClients(f *file, report report) {
	if f.forTests() || f.dir() == "internal/httpclient" || strings.HasPrefix(f.path, "examples/") {
		return
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.StarExpr:
			return types.ExprString(n) != "*http.Client" // a pointer creates no client
		case *ast.SelectorExpr:
			switch name := types.ExprString(n); name {
			case "http.Client", "http.DefaultClient", "http.DefaultTransport",
				"http.Get", "http.Head", "http.Post", "http.PostForm":
				report(f.at(n), "%s keeps dead connections", name)
			case "otlptracehttp.New", "otlptracehttp.NewClient", "otlptracehttp.NewUnstarted":
				if !strings.Contains(f.text, "otlptracehttp.WithHTTPClient(") {
					report(f.at(n), "%s keeps dead connections without WithHTTPClient", name)
				}
			}
		}
		return true
	})
}

// publicCitations finds guarantees that are cited in what "go doc" prints for users.
func publicCitations(f *file, report report) {
	public, err := parser.ParseFile(f.fset, f.path, f.text, parser.ParseComments)
	if err != nil || f.forTests() || strings.Contains(f.path, "internal/") {
		return
	}
	ast.FileExports(public)
	ast.Inspect(public, func(n ast.Node) bool {
		if c, ok := n.(*ast.CommentGroup); ok && citation.MatchString(c.Text()) {
			report(f.at(c), "the comment cites %s", citation.FindString(c.Text()))
		}
		_, body := n.(*ast.BlockStmt)
		return !body
	})
}
