package mcp_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/porttest"
	"github.com/pawl-go/pawl/internal/wait"
)

// npmPackagesDir returns the directory with the packages of npm/package.json. Without them, it skips the test, also in
// CI.
func npmPackagesDir(t *testing.T) string {
	t.Helper()
	dir := needtest.Getenv("PAWL_MCP_PACKAGES")
	if dir == "" {
		t.Skip("this test needs programs from npm; run make conformance")
	}
	needtest.DependOnSource(t)
	return dir
}

// This test runs the official suite against the Go SDK's conformance server, directly and through the proxy. The checks
// that pass only directly must be exactly those that exceptions returns.
func TestConformanceFailsOnlyDocumentedChecks(t *testing.T) {
	suite := filepath.Join(npmPackagesDir(t), "node_modules", ".bin", "conformance")
	server := filepath.Join(t.TempDir(), "everything-server")
	build := exec.Command("go", "build", "-o", server,
		"github.com/modelcontextprotocol/go-sdk/conformance/everything-server")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, revision := range []string{"2025-11-25", "2026-07-28"} {
		t.Run(revision, func(t *testing.T) {
			w := newFixture(t, "direct")
			direct := w.runSuite(suite, w.startSuiteServer(server, revision), "--requirements", revision)
			t.Logf("%d of %d checks pass directly", len(direct.passed()), len(direct))
			if len(direct.passed()) < 50 {
				t.Fatal("the suite hardly ran")
			}
			for _, mode := range []string{"free, url", "free, command", "held, url", "held, command"} {
				t.Run(mode, func(t *testing.T) {
					w := newFixture(t, mode)
					url := w.proxyForSuite(server, revision)
					w.compare(revision, direct, w.runSuite(suite, url, "--requirements", revision))
				})
			}
		})
	}
	// In the whole suite, these calls are queued behind a call whose question an earlier scenario never answers [T5].
	for _, scenario := range []string{
		"input-required-result-tampered-state",
		"input-required-result-capability-check",
		"input-required-result-validate-input",
	} {
		const revision = "2026-07-28"
		for _, mode := range []string{"held, url", "held, command"} {
			t.Run(scenario+"/"+mode, func(t *testing.T) {
				w := newFixture(t, mode)
				url := w.proxyForSuite(server, revision)
				results := w.runSuite(suite, url, "--scenario", scenario, "--spec-version", revision)
				if len(results) == 0 || len(results.passed()) != len(results) {
					t.Errorf("the scenario also fails alone: %q", results)
				}
			})
		}
	}
}

// startSuiteServer starts the suite's server, and returns its URL.
func (w *fixture) startSuiteServer(program, revision string) string {
	address := porttest.Reserve(w)
	server := exec.CommandContext(w.Context(), program, "-http", address, fmt.Sprint("-stateless=", revision >= "2026"))
	w.must(server.Start())
	w.Cleanup(func() { _ = server.Wait() })
	w.eventually("the server", func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
	return "http://" + address + "/mcp"
}

// proxyForSuite returns the URL of a proxy whose tools are all exempt, or all approved by Bob.
func (w *fixture) proxyForSuite(server, revision string) string {
	w.target = []string{"--", server}
	if w.hasMode("url") {
		w.target = []string{"--url", w.startSuiteServer(server, revision)}
	}
	w.options.Wait = 0
	w.options.Timeout = 10 * time.Second
	w.options.Free = nil
	if w.hasMode("free") {
		w.options.Free = []string{"*"}
	}
	var approving sync.WaitGroup
	w.Cleanup(approving.Wait)
	approving.Go(func() {
		for wait.Sleep(w.Context(), 20*time.Millisecond) {
			list, _, _ := w.desk.List(w.Context(), bob, approvals.Filter{})
			for _, r := range list {
				if r.Status == "waiting" {
					_, _ = w.desk.Approve(w.Context(), bob, r.Seen, "") // the suite detects a call that stays pending
				}
			}
		}
	})
	return w.proxy("--listen", "127.0.0.1:0").readLine()
}

// checks has the problem of each check by its name, or "" if it passed.
type checks map[string]string

func (c checks) passed() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c)), func(name string) bool { return c[name] != "" })
}

// runSuite runs the scenarios that flags select.
func (w *fixture) runSuite(suite, url string, flags ...string) checks {
	ctx, cancel := context.WithTimeout(w.Context(), 10*time.Minute)
	defer cancel()
	dir := w.TempDir()
	run := exec.CommandContext(ctx, suite, append([]string{"server", "--url", url, "--output-dir", dir}, flags...)...)
	out, err := run.CombinedOutput() // it also fails after a check that fails directly
	files := must.Value(filepath.Glob(filepath.Join(dir, "*", "checks.json")))
	if len(files) == 0 {
		w.Fatalf("%v: %s", err, out)
	}
	all := checks{}
	for _, file := range files {
		scenario := regexp.MustCompile(`^server-|-\d{4}-\d\d-\d\dT.*$`).
			ReplaceAllString(filepath.Base(filepath.Dir(file)), "")
		var list []struct{ ID, Name, Status, ErrorMessage string }
		w.must(json.Unmarshal(must.Value(os.ReadFile(file)), &list))
		for _, c := range list {
			name := scenario + ":" + c.ID
			if c.Status == "INFO" || all[name] != "" { // several checks can have one ID
				continue
			}
			all[name] = ""
			if c.Status != "SUCCESS" {
				all[name] = c.Status + " " + c.ErrorMessage
			}
		}
	}
	return all
}

func (w *fixture) compare(revision string, direct, proxied checks) {
	listed := w.exceptions(revision)
	same := 0
	for _, name := range direct.passed() {
		problem, ran := proxied[name]
		switch {
		case ran && problem == "":
			same++
		case listed[name]:
			delete(listed, name)
		default:
			w.Errorf("%s passes only directly, and exceptions doesn't list it: %s", name, problem)
		}
	}
	for name := range listed {
		w.Errorf("%s is no longer an exception; remove it from exceptions", name)
	}
	w.Logf("%d of these %d checks pass through the proxy", same, len(direct.passed()))
}

// exceptions returns the checks that pass only directly, for a revision and the fixture's mode.
func (w *fixture) exceptions(revision string) map[string]bool {
	listed := map[string]bool{}
	for _, e := range []struct{ revision, mode, check string }{
		// An earlier scenario never answers its tool's question, so these calls are queued behind that scenario's call.
		// Their scenarios also run alone, and must then pass.
		{"2026-07-28", "held", "input-required-result-tampered-state:sep-2322-reject-tampered-state"},
		{"2026-07-28", "held", "input-required-result-validate-input:sep-2322-error-on-protocol-error"},
		{"2026-07-28", "held", "input-required-result-validate-input:sep-2322-validate-input-responses"},
	} {
		if e.revision == revision && w.hasMode(e.mode) {
			listed[e.check] = true
		}
	}
	return listed
}
