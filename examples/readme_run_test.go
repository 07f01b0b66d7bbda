package examples

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// The test adds only what the README asks its reader to add: the imports, and the simulated provider.
func TestREADMEProgramRunsAsShown(t *testing.T) {
	needtest.DependOnSource(t)
	_, section, _ := strings.Cut(read(t, "../README.md"), "\n## Run an action at most once\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := []string{`package main
import ("context"; "fmt"; "log"; "github.com/pawl-go/pawl"; "github.com/pawl-go/pawl/sqlitestore")`}
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, block[1])
	}
	dir := t.TempDir()
	program := filepath.Join(dir, "refunds.exe")
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags=-s", "-o", program)
	files := map[string]string{"main.go": strings.Join(blocks, "\n"), "fake.go": read(t, "atmostonce/fake.go")}
	for name, code := range files {
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), []byte(code), 0o600))
		build.Args = append(build.Args, filepath.Join(dir, name))
	}
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	run := func(name string, args ...string) string {
		t.Helper()
		command := exec.CommandContext(t.Context(), name, args...)
		command.Dir = dir
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
		return string(out)
	}
	setup := regexp.MustCompile("```sh\npawl (.*)\n```").FindStringSubmatch(section)
	if setup == nil {
		t.Fatal("the README has no command that creates the store")
	}
	run(releasedtest.BuildCurrent(t), strings.Fields(setup[1])...)
	const outcome = "succeeded re_17 <nil>\n"
	for i, want := range []string{"provider: refunded 250.00 for order 17\n" + outcome, outcome} {
		if got := run(program); got != want {
			t.Errorf("run %d prints %q, want %q", i+1, got, want)
		}
	}
}
