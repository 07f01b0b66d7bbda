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

// buildPawl builds the command once, and returns its folder.
var buildPawl func() string

func TestMain(m *testing.M) {
	folder := must.Value(filepath.EvalSymlinks(must.Value(os.MkdirTemp("", "pawl-hosts-"))))
	defer os.RemoveAll(folder)
	buildPawl = sync.OnceValue(func() string {
		if out, err := exec.Command("go", "build", "-o", folder, "../../cmd/pawl").CombinedOutput(); err != nil {
			panic(string(out))
		}
		return folder
	})
	m.Run()
}

// wholeRun reports whether the tests that take minutes run too. make hosts turns that on.
func wholeRun() bool { return os.Getenv("PAWL_HOSTS") == "1" }

// installed returns a folder that the set-up has filled.
func installed(t *testing.T, name string) string {
	t.Helper()
	needtest.SecondTier(t, needtest.Languages)
	folder := must.Value(filepath.Abs(filepath.Join(cmp.Or(os.Getenv("PAWL_CACHE"), "../../.cache"), name)))
	if _, err := os.Stat(filepath.Join(folder, "installed")); err != nil {
		needtest.Missing(t, "%s isn't installed; run make setup, or for the hosts, make hosts", name)
	}
	return folder
}

// laptop is a new user's home with one project. Its programs get none of the test's variables.
type laptop struct {
	*testing.T
	home, project string
	bin           string // comes first in PATH
	servers       string // has the servers' commands
	env           []string
}

func newLaptop(t *testing.T) *laptop {
	node := filepath.Join(installed(t, "agents/node"), "bin")
	l := &laptop{
		T:       t,
		home:    must.Value(filepath.EvalSymlinks(t.TempDir())),
		bin:     t.TempDir(),
		servers: filepath.Join(installed(t, "hosts/servers"), "node_modules", ".bin"),
	}
	l.project = filepath.Join(l.home, "project")
	l.ok(os.Mkdir(l.project, 0o700))
	l.env = []string{
		"HOME=" + l.home,
		"USER=ann",
		"TMPDIR=" + t.TempDir(),
		"PATH=" + strings.Join([]string{l.bin, buildPawl(), node, "/usr/bin", "/bin"}, ":"),
		"PAWL_NO_DESKTOP=true",
	}
	// Some hosts drop that variable, and the proxy would then notify the developer's real desktop.
	quiet := "#!/bin/sh\nPAWL_NO_DESKTOP=true exec '" + pawlPath() + "' \"$@\"\n"
	l.ok(os.WriteFile(filepath.Join(l.bin, "pawl"), []byte(quiet), 0o700))
	return l
}

// command returns a command in the project. It ends with the test.
func (l *laptop) command(program string, args ...string) *exec.Cmd {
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
func (l *laptop) pawl(args ...string) []byte {
	l.Helper()
	c := l.command(pawlPath(), args...)
	var problems bytes.Buffer
	c.Stderr = &problems
	out, err := c.Output()
	if err != nil {
		l.Fatalf("pawl %v: %v: %s", args, err, &problems)
	}
	return out
}

// requests returns what pawl approvals lists with these flags, oldest first.
func (l *laptop) requests(flags ...string) []approvals.Review {
	l.Helper()
	var all []approvals.Review
	for cursor := ""; ; {
		var page struct {
			Approvals []approvals.Review `json:"approvals"`
			Next      string             `json:"next"`
		}
		l.ok(json.Unmarshal(l.pawl(append([]string{"approvals", "--json", "--cursor=" + cursor}, flags...)...), &page))
		all = append(all, page.Approvals...)
		if cursor = page.Next; cursor == "" {
			break
		}
	}
	slices.SortStableFunc(all, func(a, b approvals.Review) int { return a.AskedAt.Compare(b.AskedAt) })
	return all
}

func (l *laptop) approve(requests ...approvals.Review) {
	l.Helper()
	for _, r := range requests {
		l.pawl("approve", r.ID, "--seen", r.Seen)
	}
}

// awaitEnd waits until no request is pending, approved, or running.
func (l *laptop) awaitEnd() {
	l.Helper()
	l.eventually("the end of all requests", func() bool {
		return !slices.ContainsFunc(l.requests(), func(r approvals.Review) bool {
			return !slices.Contains([]string{"succeeded", "failed", "needs_reconciliation"}, r.Status)
		})
	})
}

// waitTimeout is far longer than anything takes on a busy machine.
const waitTimeout = 3 * time.Minute

func (l *laptop) eventually(what string, holds func() bool) {
	l.Helper()
	for deadline := time.Now().Add(waitTimeout); !holds(); time.Sleep(500 * time.Millisecond) {
		if time.Now().After(deadline) {
			l.Fatalf("still waiting for %s", what)
		}
	}
}

func (l *laptop) ok(err error) {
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
