package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

func initFunctions(f *file, report report) {
	for _, d := range f.ast.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && fn.Name.Name == "init" && fn.Recv == nil && !f.forTests() {
			report(f.at(fn), "func init runs when the package is imported")
		}
	}
}

func variables(f *file, report report) {
	for _, d := range f.ast.Decls {
		group, ok := d.(*ast.GenDecl)
		if !ok || group.Tok != token.VAR || f.forTests() {
			continue
		}
		for _, spec := range group.Specs {
			v := spec.(*ast.ValueSpec)
			linked := f.dir() == "cmd/pawl" && v.Names[0].Name == "packedVersion" // the linker can't set a constant
			if v.Names[0].Name != "_" && !linked && !embedded(group.Doc) && !embedded(v.Doc) && !isConstant(v) {
				report(f.at(v), "variable %s is global", v.Names[0].Name)
			}
		}
	}
}

func embedded(doc *ast.CommentGroup) bool {
	return doc != nil && strings.HasPrefix(doc.List[len(doc.List)-1].Text, "//go:embed ")
}

// isConstant returns whether v would be a constant if Go had constants of its type.
func isConstant(v *ast.ValueSpec) bool {
	for _, value := range v.Values {
		call, ok := value.(*ast.CallExpr)
		if !ok {
			return false
		}
		if fn := types.ExprString(call.Fun); fn != "errors.New" && !strings.Contains(fn, ".Must") {
			return false
		}
	}
	return len(v.Values) > 0
}

// clockReaders are the files and folders that may read the process's clock, with the reason.
func clockReaders() map[string]string {
	return map[string]string{
		"cmd/":                        "progress, logs, timeouts, and the age of certificates",
		"console/seal.go":             "when a sign-in expires",
		"internal/bench/":             "measures",
		"internal/wait/":              "measures how long a permission took [O5]",
		"internal/httpclient/":        "a date in Retry-After",
		"internal/keyset/":            "the age of cached keys",
		"jwtauth/":                    "whether a caller's token has expired",
		"jwtgrant/keyfile.go":         "when a key was created",
		"memstore/store.go":           "the store is in the process, so this is the store's clock",
		"mongostore/queue.go":         "how long a request has waited",
		"mongostore/view.go":          "the age of a reading of the store's clock, which the shard checks",
		"pgstore/call.go":             "how long to wait for the server",
		"pgstore/parallel_batches.go": "how long a round trip takes",
		"pgstore/batch_queue.go":      "how long a request has waited",
		"pgstore/statement_names.go":  "how long statements are sent without names",
		"sqlitestore/purge.go":        "how long to rest between two transactions",
		"sqlitestore/writer.go":       "the host's clock, which is the store's",
		"telemetry/":                  "measures",
		"webhook/":                    "the age of a provider's signature",
	}
}

func clock(f *file, report report) {
	for place := range clockReaders() {
		if strings.HasPrefix(f.path, place) {
			return
		}
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok && !f.forTests() {
			switch name := types.ExprString(s); name {
			case "time.Now", "time.Since", "time.Until":
				report(f.at(s), "%s reads the process's clock", name)
			}
		}
		return true
	})
}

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

func packageComments(files []*file, report report) {
	comments := map[string]int{}
	for _, f := range files {
		if f.ast != nil && !strings.HasSuffix(f.path, "_test.go") {
			comments[f.dir()] += min(1, len(f.ast.Doc.Text()))
		}
	}
	for dir, n := range comments {
		if n != 1 {
			report(dir, "%d package comments", n)
		}
	}
}

// docComments wants a comment on each exported name. Values that are declared together can share one.
func docComments(f *file, report report) {
	want := func(name *ast.Ident, comments ...*ast.CommentGroup) {
		for _, c := range comments {
			if c != nil {
				return
			}
		}
		if name.IsExported() {
			report(f.at(name), "%s has no doc comment", name.Name)
		}
	}
	if strings.HasSuffix(f.path, "_test.go") || f.ast.Name.Name == "main" {
		return
	}
	for _, d := range f.ast.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil || ast.IsExported(strings.TrimLeft(types.ExprString(d.Recv.List[0].Type), "*")) {
				want(d.Name, d.Doc)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				switch s := spec.(type) {
				case *ast.ValueSpec:
					want(s.Names[0], s.Doc, s.Comment, d.Doc)
				case *ast.TypeSpec:
					doc := s.Doc
					if !d.Lparen.IsValid() {
						doc = d.Doc
					}
					want(s.Name, doc)
					for _, m := range methods(s) {
						want(m.Names[0], m.Doc, m.Comment)
					}
				}
			}
		}
	}
}

// methods returns the methods of an exported interface. If there is only one, the type's comment explains it.
func methods(s *ast.TypeSpec) []*ast.Field {
	i, ok := s.Type.(*ast.InterfaceType)
	if !ok || !s.Name.IsExported() || len(i.Methods.List) == 1 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(i.Methods.List), func(m *ast.Field) bool { return len(m.Names) == 0 })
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

// forbid returns a rule that reports each use of the given package members in the product code of some directories.
func forbid(dirs []string, members ...string) func(*file, report) {
	return func(f *file, report report) {
		if f.forTests() || !slices.Contains(dirs, f.dir()) {
			return
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok && slices.Contains(members, types.ExprString(s)) {
				report(f.at(s), "uses %s", types.ExprString(s))
			}
			return true
		})
	}
}

// unescapedOutput finds commands that print without package display, which escapes invisible characters.
func unescapedOutput(f *file, report report) {
	forbid([]string{"cmd/pawl"}, "fmt.Print", "fmt.Printf", "fmt.Println", "fmt.Fprint", "fmt.Fprintf", "fmt.Fprintln",
		"os.Stdout.Write", "os.Stdout.WriteString", "os.Stderr.Write", "os.Stderr.WriteString", "tabwriter.NewWriter",
	)(f, report)
}

// gatesWithoutPolicy finds commands that build a gate themselves, and so could leave out a part of the configuration.
func gatesWithoutPolicy(f *file, report report) {
	dirs := []string{"cmd/pawl", "cmd/pawl/internal/server"}
	forbid(dirs, "pawl.New", "core.New", "approvals.New", "desk.New")(f, report)
}
