//go:build unix

package main

import (
	"bufio"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestRun_ApproverSeesThatTheJobStoppedWaiting(t *testing.T) {
	t.Parallel()
	const job = "run --config pawl.yaml --ask --for ci --grant release"
	dir := newStoreWithRule(t)
	wantNotice := func(when string, want bool) {
		t.Helper()
		out := wantShell(t, dir, "pawl approvals --config pawl.yaml && pawl approvals release --config pawl.yaml", 0)
		if strings.Contains(out, "job stopped waiting") != want || strings.Contains(out, "start_within") != want ||
			strings.Contains(out, "still runs") {
			t.Errorf("%s, want the notice: %t; got:\n%s", when, want, out)
		}
	}
	startWaiting := func() *exec.Cmd {
		c := command(t, dir, strings.Fields(job+" -- true")...)
		c.Dir, c.Stderr = dir, nil
		stderr := bufio.NewReader(must.Value(c.StderrPipe()))
		must.Succeed(t, c.Start())
		if line, err := stderr.ReadString('\n'); !strings.Contains(line, "waiting for approval") {
			t.Fatalf("got %q and %v", line, err)
		}
		wantNotice("while a job waits", false)
		return c
	}

	wantShell(t, dir, "pawl "+job+" --wait 1ms -- true", 9)
	wantNotice("after --wait", true)
	for sent, want := range map[syscall.Signal]string{
		syscall.SIGTERM: "exit status 130",
		syscall.SIGHUP:  "signal: hangup",
	} {
		if signal.Ignored(sent) { // the job inherits that, as under nohup
			continue
		}
		c := startWaiting()
		for range 100 { // timeout(1) sends two, and the kernel merges those that arrive together
			_ = c.Process.Signal(sent)
		}
		exitCode(t, c)
		if got := c.ProcessState.String(); got != want {
			t.Errorf("%v: got %s, want %s", sent, got, want)
		}
		wantNotice("after the signal "+sent.String(), true)
	}

	wantShell(t, dir, "echo yes | pawl approve release --config pawl.yaml", 0, "Rerun the job now")
	wantShell(t, dir, "pawl approvals release --config pawl.yaml", 0, "Rerun the job now")
	wantShell(t, dir, "pawl "+job+" -- true", 0)
	wantNotice("after the rerun", false)
}
