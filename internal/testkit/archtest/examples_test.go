package archtest

import (
	"bytes"
	"go/doc"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// TestPlayableExamplesCompile type-checks the programs that pkg.go.dev shows. go/doc builds each one from a single
// file, so an example that passes go test can still lack a name from another test file.
func TestPlayableExamplesCompile(t *testing.T) {
	root, err := filepath.Abs(repositoryRoot)
	if err != nil {
		t.Fatal(err)
	}
	config := &packages.Config{Dir: root, Mode: packages.LoadSyntax, Overlay: map[string][]byte{}}
	var patterns []string
	for _, f := range load(t, os.DirFS(repositoryRoot)) {
		if !strings.HasSuffix(f.path, "_test.go") {
			continue
		}
		for name, program := range playableExamples(t, filepath.Join(root, f.path)) {
			dir := path.Join("playground", f.dir(), "Example"+name)
			config.Overlay[filepath.Join(root, dir, "main.go")] = program
			patterns = append(patterns, "./"+dir)
			if bytes.Contains(program, []byte(module+"/internal/")) {
				t.Errorf("%s: Example%s imports an internal package, which its readers can't", f.path, name)
			}
		}
	}
	programs, err := packages.Load(config, patterns...)
	if err != nil || len(patterns) == 0 || len(programs) != len(patterns) {
		t.Fatalf("loaded %d of %d examples: %v", len(programs), len(patterns), err)
	}
	for _, program := range programs {
		for _, err := range program.TypeErrors {
			t.Error(err)
		}
		if program.IllTyped {
			t.Errorf("%s doesn't compile", program.PkgPath)
		}
	}
}

// playableExamples returns the source of each complete program that go/doc finds in a file, by the example's name.
func playableExamples(t *testing.T, filename string) map[string][]byte {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, filename, nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	programs := map[string][]byte{}
	for _, example := range doc.Examples(file) {
		if example.Play == nil {
			continue
		}
		var program bytes.Buffer
		if err := format.Node(&program, files, example.Play); err != nil {
			t.Fatal(err)
		}
		programs[example.Name] = program.Bytes()
	}
	return programs
}
