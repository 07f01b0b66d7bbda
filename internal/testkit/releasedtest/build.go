package releasedtest

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// PinnedToolchain builds the releases before the previous one. The oldest don't compile with Go 1.27, and a release's
// stores must have the bytes that its own compiler wrote. The go command downloads it if necessary.
const PinnedToolchain = "go1.26.8"

// ToolchainOf returns the value of GOTOOLCHAIN that compiles the version of Pawl in source. The working tree and the
// previous release need the same Go, so they use the test's own toolchain.
func ToolchainOf(tb testing.TB, source string) string {
	tb.Helper()
	if source == Root(tb) || source == Source(tb, Previous) {
		return "local" // go test puts its own go command first in PATH
	}
	return PinnedToolchain
}

// NewestToolchain returns the newest release of Go that the module proxy has, such as "go1.27.0".
func NewestToolchain(tb testing.TB) string {
	tb.Helper()
	out, err := exec.CommandContext(tb.Context(), "go", "list", "-m", "-f", "go{{.Version}}", "go@latest").Output()
	if err != nil {
		needtest.Missing(tb, "go list -m go@latest can't reach the module proxy: %v", err)
	}
	return strings.TrimSpace(string(out))
}

// Build builds the command pawl from the files in source, and returns its path. The file is deleted after the test.
func Build(tb testing.TB, source string) string {
	tb.Helper()
	return BuildProgram(tb, source, "./cmd/pawl", "pawl")
}

// BuildCurrent is like [Build] for the working tree.
func BuildCurrent(tb testing.TB) string {
	tb.Helper()
	return Build(tb, Root(tb))
}

// BuildProgram builds a main package or a Go file with the version of Pawl in source, and returns the program's path.
func BuildProgram(tb testing.TB, source, program, name string) string {
	tb.Helper()
	return BuildWith(tb, ToolchainOf(tb, source), source, program, name)
}

// BuildWith is like [BuildProgram] with the given value of GOTOOLCHAIN, and more flags for go build.
func BuildWith(tb testing.TB, toolchain, source, program, name string, flags ...string) string {
	tb.Helper()
	if runtime.GOOS == "windows" {
		name += ".exe"
	}
	binary := filepath.Join(tb.TempDir(), name)
	// A compiler flag that go test doesn't use, such as -trimpath, would compile every dependency again.
	args := append([]string{"build", "-C", source, "-buildvcs=false", "-ldflags=-s", "-o", binary}, flags...)
	build := exec.CommandContext(tb.Context(), "go", append(args, program)...)
	build.Env = append(os.Environ(), ToolchainVariables(toolchain)...)
	if out, err := build.CombinedOutput(); err != nil {
		tb.Fatalf("cannot build %s in %s: %v\n%s", name, source, err, out)
	}
	return binary
}

// ToolchainVariables returns the environment variables that make the go command use a toolchain, outside any workspace.
func ToolchainVariables(toolchain string) []string {
	return []string{"GOTOOLCHAIN=" + toolchain, "GOWORK=off"}
}

// CreateArgs returns the arguments with which a build of the pawl command creates a store, followed by flags.
func CreateArgs(tb testing.TB, binary string, flags ...string) []string {
	tb.Helper()
	help, err := exec.CommandContext(tb.Context(), binary, "migrate", "--help").CombinedOutput()
	if err != nil {
		tb.Fatalf("%v\n%s", err, help)
	}
	if bytes.Contains(help, []byte("--create")) {
		return append([]string{"migrate", "--create"}, flags...)
	}
	return append([]string{"migrate"}, flags...)
}
