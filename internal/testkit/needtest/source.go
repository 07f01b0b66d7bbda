package needtest

import (
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// DependOnSource makes go test discard the package's cached result after any change to the repository. Call it in a
// test whose child process reads the source, as go build does. Go tracks only the files and directories that the test's
// own process opens, and none that TestMain opens.
func DependOnSource(tb testing.TB) {
	tb.Helper()
	if flag.Lookup("test.testlogfile").Value.String() == "" { // go test isn't caching this run
		return
	}
	// For each directory that a test opens, Go hashes the names, sizes, and modification times of its files.
	err := fs.WalkDir(os.DirFS(repositoryRoot()), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." || !entry.IsDir() {
			return err
		}
		if strings.HasPrefix(entry.Name(), ".") || entry.Name() == "node_modules" {
			return fs.SkipDir
		}
		return nil
	})
	if err != nil {
		tb.Fatalf("cannot list the repository's files: %v", err)
	}
}

// repositoryRoot returns the root in the form WORKDIR/../.., or "" outside the repository. The path isn't cleaned,
// because Go tracks only paths that start with the test's module, and some tests are in nested modules.
func repositoryRoot() string {
	root, _ := os.Getwd()
	for range strings.Count(root, string(filepath.Separator)) + 1 {
		if _, err := os.Stat(filepath.Join(root, "test", "setup")); err == nil {
			return root
		}
		root += string(filepath.Separator) + ".."
	}
	return ""
}
