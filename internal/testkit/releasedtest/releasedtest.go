// Package releasedtest gives tests the released version of Pawl, from the history of this repository.
//
// If the history is missing, as in a shallow clone, the test is skipped. With PAWL_REQUIRE_ALL=1 it fails.
package releasedtest

import (
	"archive/zip"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// commit is the version that all later versions must be compatible with.
const commit = "42f846fa0a7c75aca93502960c4bd1b144173307"

// Binary builds the released command pawl, and returns its path. The file is deleted after the test.
func Binary(tb testing.TB) string {
	tb.Helper()
	return Build(tb, Source(tb))
}

// Source returns a temporary folder with the files of the released version.
func Source(tb testing.TB) string {
	tb.Helper()
	data := Git(tb, "archive", "--format=zip", "-0", commit, "--", ".",
		":!internal/canonical/testdata") // Windows reserves the name of a file in this folder
	files, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		tb.Fatal(err)
	}
	folder := tb.TempDir()
	if err := os.CopyFS(folder, files); err != nil {
		tb.Fatal(err)
	}
	return folder
}

// Build builds the command pawl from the files in source, and returns its path.
func Build(tb testing.TB, source string) string {
	tb.Helper()
	binary := filepath.Join(tb.TempDir(), "pawl")
	if runtime.GOOS == "windows" {
		binary += ".exe"
	}
	// With -trimpath, the build cache also serves files that are in a new folder each time.
	build := exec.CommandContext(tb.Context(), "go", "build", "-C", source, "-trimpath", "-buildvcs=false", "-ldflags=-s", "-o", binary, "./cmd/pawl")
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	if out, err := build.CombinedOutput(); err != nil {
		tb.Fatalf("cannot build pawl in %s: %v\n%s", source, err, out)
	}
	return binary
}

// Root returns the top folder of the working tree.
func Root(tb testing.TB) string {
	tb.Helper()
	needtest.Programs(tb, "go")
	out, err := exec.CommandContext(tb.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/pawl-go/pawl").Output()
	if err != nil {
		tb.Fatalf("cannot find the module: %v", err)
	}
	root, err := filepath.EvalSymlinks(strings.TrimSpace(string(out)))
	if err != nil {
		tb.Fatal(err)
	}
	return root
}

// Git runs a git command that reads this repository, and returns its output. The repository may belong to
// another user: the caller already trusts it enough to run its tests.
func Git(tb testing.TB, args ...string) []byte {
	tb.Helper()
	needtest.Programs(tb, "git")
	var problem bytes.Buffer
	git := exec.CommandContext(tb.Context(), "git", append([]string{"-C", Root(tb), "--git-dir=.git"}, args...)...)
	git.Stderr = &problem
	out, err := git.Output()
	if err != nil {
		needtest.Missing(tb, "this test needs a git clone with its whole history: git %s: %v: %s", args[0], err, &problem)
	}
	return out
}
