package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pagetest"
)

const (
	page             = "../../docs/quickstarts/at-most-once.md"
	subprocessEnvVar = "PAWL_TEST_AS_PROGRAM"
)

func TestMain(m *testing.M) {
	if os.Getenv(subprocessEnvVar) != "" {
		main()
		return
	}
	needtest.IsolateEnvironment()
	m.Run()
}

func TestPageHasTheProgram(t *testing.T) {
	_, program, _ := strings.Cut(pagetest.Read(t, "main.go"), "\n")
	if !strings.Contains(pagetest.Read(t, page), "```go\n"+program+"```") {
		t.Error("the page's program differs from main.go")
	}
	if !strings.Contains(pagetest.Read(t, page), "```go\n"+pagetest.Read(t, "provider.go")+"```") {
		t.Error("the page's HTTP handler differs from provider.go")
	}
}

func TestRetryStepWorks(t *testing.T) {
	dir := followTranscript(t, 0)
	if out := goRun(t, dir, "go run . 17 99.00"); !strings.Contains(out, "already used for a different intent") {
		t.Errorf("with another amount, the program prints\n%s", out)
	}
}

func TestCrashStepWorks(t *testing.T) {
	needtest.SecondTier(t, needtest.Slow) // it waits for the default lease
	followTranscript(t, 1)
}

// followTranscript runs the commands of one of the page's transcripts in a new directory, which it returns. They must
// print what the page shows, and make one refund.
func followTranscript(t *testing.T, index int) (dir string) {
	t.Helper()
	dir = t.TempDir()
	transcripts := regexp.MustCompile("(?s)```console\n(.*?)```").FindAllStringSubmatch(pagetest.Read(t, page), -1)
	for _, step := range strings.Split(transcripts[index][1], "$ ")[1:] {
		command, want, _ := strings.Cut(step, "\n")
		pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), "…", ".*") + "$")
		if got := goRun(t, dir, command); !pattern.MatchString(got) {
			t.Errorf("%s prints\n%sbut the page shows\n%s", command, got, want)
		}
	}
	if refunds := must.Value(filepath.Glob(filepath.Join(dir, "*.refund"))); len(refunds) != 1 {
		t.Errorf("the provider has %d refunds", len(refunds))
	}
	return dir
}

// goRun runs a command of the form "VARIABLES go run . ARGUMENTS" with this test's binary, and returns its output.
func goRun(t *testing.T, dir, command string) string {
	variables, arguments, _ := strings.Cut(command, "go run .")
	program := exec.CommandContext(t.Context(), must.Value(os.Executable()), strings.Fields(arguments)...)
	program.Dir = dir
	program.Env = append(program.Environ(), append(strings.Fields(variables), subprocessEnvVar+"=1")...)
	out, err := program.CombinedOutput()
	if err != nil {
		out = fmt.Appendln(out, err)
	}
	return string(out)
}
