//go:build linux

package hosts

import (
	"bytes"
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// buildPawl builds the command once, and returns its directory.
var buildPawl func() string

func TestMain(m *testing.M) {
	dir := must.Value(filepath.EvalSymlinks(must.Value(os.MkdirTemp("", "pawl-hosts-"))))
	defer os.RemoveAll(dir)
	buildPawl = sync.OnceValue(func() string {
		if out, err := exec.Command("go", "build", "-o", dir, "../../cmd/pawl").CombinedOutput(); err != nil {
			panic(string(out))
		}
		return dir
	})
	needtest.IsolateEnvironment()
	m.Run()
}

// isFullRun reports whether the tests that take minutes run too. make hosts turns that on.
func isFullRun() bool { return needtest.Getenv("PAWL_HOSTS") == "1" }

// installDir returns a directory that the set-up has filled.
func installDir(t *testing.T, name string) string {
	t.Helper()
	needtest.SecondTier(t, needtest.Languages)
	dir := must.Value(filepath.Abs(filepath.Join(cmp.Or(needtest.Getenv("PAWL_CACHE"), "../../.cache"), name)))
	if _, err := os.Stat(filepath.Join(dir, "installed")); err != nil {
		needtest.Missing(t, "%s isn't installed; run make setup, or for the hosts, make hosts", name)
	}
	return dir
}

// sandbox is a new user's home with one project. Its programs get none of the test's variables.
type sandbox struct {
	*testing.T
	home, project string
	bin           string // comes first in PATH
	servers       string // has the servers' commands
	env           []string
}

func newSandbox(t *testing.T) *sandbox {
	node := filepath.Join(installDir(t, "agents/node"), "bin")
	l := &sandbox{
		T:       t,
		home:    must.Value(filepath.EvalSymlinks(t.TempDir())),
		bin:     t.TempDir(),
		servers: filepath.Join(installDir(t, "hosts/servers"), "node_modules", ".bin"),
	}
	l.project = filepath.Join(l.home, "project")
	l.must(os.Mkdir(l.project, 0o700))
	l.env = []string{
		"HOME=" + l.home,
		"USER=ann",
		"TMPDIR=" + t.TempDir(),
		"NODE_DISABLE_COMPILE_CACHE=1", // an exiting server would write it while the test deletes that directory
		"PATH=" + strings.Join([]string{l.bin, buildPawl(), node, "/usr/bin", "/bin"}, ":"),
		"PAWL_NO_DESKTOP=true",
	}
	// Some hosts drop that variable, and the proxy would then notify the developer's real desktop.
	wrapper := "#!/bin/sh\nPAWL_NO_DESKTOP=true exec '" + pawlPath() + "' \"$@\"\n"
	l.must(os.WriteFile(filepath.Join(l.bin, "pawl"), []byte(wrapper), 0o700))
	return l
}

// command returns a command in the project. It ends with the test.
func (l *sandbox) command(program string, args ...string) *exec.Cmd {
	c := exec.CommandContext(l.Context(), program, args...)
	c.Dir = l.project
	c.Env = slices.Clone(l.env)
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
	c.WaitDelay = 10 * time.Second
	return c
}

func pawlPath() string { return filepath.Join(buildPawl(), "pawl") }

// pawl runs a command in the user's terminal, and returns its output.
func (l *sandbox) pawl(args ...string) []byte {
	l.Helper()
	c := l.command(pawlPath(), args...)
	var stderr bytes.Buffer
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		l.Fatalf("pawl %v: %v: %s", args, err, &stderr)
	}
	return out
}

// requests returns what pawl approvals lists with these flags, oldest first.
func (l *sandbox) requests(flags ...string) []approvals.Review {
	l.Helper()
	var all []approvals.Review
	for cursor := ""; ; {
		var page struct {
			Approvals []approvals.Review `json:"approvals"`
			Next      string             `json:"next"`
		}
		l.must(json.Unmarshal(l.pawl(append([]string{"approvals", "--json", "--cursor=" + cursor}, flags...)...),
			&page))
		all = append(all, page.Approvals...)
		if cursor = page.Next; cursor == "" {
			break
		}
	}
	slices.SortStableFunc(all, func(a, b approvals.Review) int { return a.AskedAt.Compare(b.AskedAt) })
	return all
}

func (l *sandbox) approve(requests ...approvals.Review) {
	l.Helper()
	for _, r := range requests {
		l.pawl("approve", r.ID, "--seen", r.Seen)
	}
}

// awaitOutcomes waits until no request is pending, approved, or running.
func (l *sandbox) awaitOutcomes() {
	l.Helper()
	l.eventually("the end of all requests", func() bool {
		return !slices.ContainsFunc(l.requests(), func(r approvals.Review) bool {
			return !slices.Contains([]string{"succeeded", "failed", "needs_reconciliation"}, r.Status)
		})
	})
}

// waitTimeout is far longer than anything takes on a busy machine.
const waitTimeout = 3 * time.Minute

func (l *sandbox) eventually(what string, holds func() bool) {
	l.Helper()
	for deadline := time.Now().Add(waitTimeout); !holds(); time.Sleep(500 * time.Millisecond) {
		if time.Now().After(deadline) {
			l.Fatalf("still waiting for %s", what)
		}
	}
}

func (l *sandbox) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

// transcript collects the output of processes.
type transcript struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (t *transcript) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.Write(p)
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}
