package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pagetest"
)

func TestREADME_PastedIntoZsh(t *testing.T) {
	needtest.SecondTier(t, needtest.Deployment)
	t.Parallel()
	needtest.Programs(t, "zsh")
	readme := pagetest.Read(t, "../../README.md")
	demo := regexp.MustCompile(`(?m)^go run ./cmd/pawl-demo.*\n`).FindString(readme)
	deploy := regexp.MustCompile(`(?m)^go run ./cmd/pawl run --dev .*\n`).FindString(readme)
	if !strings.Contains(pagetest.Read(t, "../../.github/workflows/test.yml"), deploy) {
		t.Errorf("the workflow's macOS job doesn't run %s", deploy)
	}

	home := must.Value(os.MkdirTemp("/tmp", "the café's Mac")) // another user can't enter t.TempDir
	t.Cleanup(func() { must.Succeed(t, os.RemoveAll(home)) })
	shell := exec.CommandContext(t.Context(), "zsh", "--no-rcs", "--interactive", "--no-zle", "--err-exit")
	shell.Dir = "../.."
	shell.Env = append(warmGoEnvironment(t), "HOME="+home, "TMPDIR="+home)
	keyboard := attachTerminal(t, shell)
	if os.Geteuid() == 0 {
		const nobody = 65534
		must.Succeed(t, os.Chown(home, nobody, nobody))
		shell.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
		// This user can read root's clone and Go's caches, but can't write there.
		shell.SysProcAttr.AmbientCaps = []uintptr{unix.CAP_DAC_READ_SEARCH}
	}
	// With telemetry, a background process of the go command can write to the home directory while the test deletes it.
	must.Value(keyboard.WriteString("go telemetry off\n" + demo + deploy + deploy + "exit\n"))
	out, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, want := range []string{"Credited: 1 × $250.00", "deploying\n", "an earlier run succeeded"} {
		if strings.Count(string(out), want) != 1 {
			t.Errorf("want %q once in:\n%s", want, out)
		}
	}
	if _, err := os.Stat(filepath.Join(home, ".local/share/pawl/dev.db")); err != nil {
		t.Errorf("the store isn't in the default directory: %v", err)
	}
}

// warmGoEnvironment compiles the README's programs, and returns variables with which go run only has to link them.
func warmGoEnvironment(t *testing.T) []string {
	t.Helper()
	variables := []string{"PATH=" + os.Getenv("PATH"), "LANG=C.UTF-8", "GOFLAGS=-buildvcs=false -ldflags=-s"}
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "CGO_ENABLED"} {
		value := must.Value(exec.CommandContext(t.Context(), "go", "env", name).Output())
		variables = append(variables, name+"="+strings.TrimSpace(string(value)))
	}
	compile := exec.CommandContext(t.Context(), "go", "list", "-export", ".", "../pawl-demo")
	compile.Env = variables
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return variables
}
