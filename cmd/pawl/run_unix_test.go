//go:build unix

package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// runOnce returns a pawl process that runs a shell script under the key k. It has no terminal, as in a pipeline.
func runOnce(t *testing.T, folder, script string, flags ...string) *exec.Cmd {
	t.Helper()
	args := append([]string{"run", "--key", "k", "--for", "ci", "--kind", "db.migrate"}, flags...)
	c := command(t, folder, append(args, "--", "sh", "-c", script)...)
	c.Dir = folder
	c.Env = append(c.Env, "PAWL_STORE=sqlite:pawl.db")
	c.Stdout = &bytes.Buffer{}
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return c
}

// newStore returns a folder with a store.
func newStore(t *testing.T) string {
	t.Helper()
	folder := t.TempDir()
	c := command(t, folder, "migrate", "--store", "sqlite:"+folder+"/pawl.db")
	if err := c.Run(); err != nil {
		t.Fatalf("%v: %s", err, c.Stderr)
	}
	return folder
}

// startRun starts a run, and waits until its script has written a line to the file started.
func startRun(t *testing.T, c *exec.Cmd) {
	t.Helper()
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	waitForFile(t, c.Dir+"/started", 1)
}

// exitCode waits for a run's end, and for that of all processes that have its output.
func exitCode(t *testing.T, c *exec.Cmd) int {
	t.Helper()
	var exit *exec.ExitError
	if err := c.Wait(); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return c.ProcessState.ExitCode()
}

// TestRun_Race: of many runs at the same time, one runs the command.
func TestRun_Race(t *testing.T) {
	folder := newStore(t)
	var running sync.WaitGroup
	for range 6 {
		running.Go(func() { _ = runOnce(t, folder, "echo ran >> ran").Run() })
	}
	running.Wait()
	if ran, err := os.ReadFile(folder + "/ran"); err != nil || string(ran) != "ran\n" {
		t.Errorf("the command ran %d times: %v", strings.Count(string(ran), "\n"), err)
	}
}

// TestRun_Signals: the command gets each signal, decides what it means, and its outcome is recorded.
func TestRun_Signals(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT} {
		folder := newStore(t)
		c := runOnce(t, folder, `trap 'echo >> signals' INT TERM QUIT; echo >> started
			until test -f signals && test $(wc -l < signals) = 2; do sleep 0.05; done; exit 119`)
		startRun(t, c)
		for want := 1; want <= 2; want++ { // without a run, the second one ends pawl
			if err := c.Process.Signal(signal); err != nil {
				t.Fatal(err)
			}
			waitForFile(t, folder+"/signals", want)
		}
		if code := exitCode(t, c); code != 10 {
			t.Errorf("after two signals %v: exit code %d: %s", signal, code, c.Stderr)
		}
	}
}

// waitForFile waits until a file has this many lines.
func waitForFile(t *testing.T, path string, lines int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		if b, _ := os.ReadFile(path); bytes.Count(b, []byte("\n")) >= lines {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	t.Fatalf("%s doesn't get %d lines", filepath.Base(path), lines)
}

// TestRun_Killed: if pawl is killed, the command goes on, and no other run starts it again.
func TestRun_Killed(t *testing.T) {
	folder := newStore(t)
	const script = `echo >> started; until test -f go; do sleep 0.05; done; echo >> ended`
	c := runOnce(t, folder, script)
	startRun(t, c)
	if err := c.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	again := runOnce(t, folder, script)
	if err := again.Run(); again.ProcessState.ExitCode() != 9 {
		t.Errorf("the second run: %v: %s", err, again.Stderr)
	}
	if err := os.WriteFile(folder+"/go", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_ = c.Wait() // for the command too, because it has the output
	waitForFile(t, folder+"/ended", 1)
	if b, err := os.ReadFile(folder + "/started"); err != nil || len(b) != 1 {
		t.Errorf("the command started %d times: %v", len(b), err)
	}
}

// TestRun_Timeout: a command that takes too long is stopped, with all that it started.
func TestRun_Timeout(t *testing.T) {
	c := runOnce(t, newStore(t), "echo >> started; sleep 1000; echo ended", "--timeout", "300ms")
	startRun(t, c)
	if code := exitCode(t, c); code != 9 {
		t.Errorf("exit code %d: %s", code, c.Stderr)
	}
}

// TestRun_ServerRestarts: the outcome is recorded also if the server was away when the command ended.
func TestRun_ServerRestarts(t *testing.T) {
	folder := t.TempDir()
	s := serve(t, folder)
	c := runOnce(t, folder, "echo >> started; until test -f go; do sleep 0.05; done", "--timeout", "15s")
	c.Env = append(c.Env, "PAWL_STORE=", "PAWL_SERVER="+s.URL, "PAWL_TOKEN="+s.Token)
	startRun(t, c)
	_ = s.Process.Kill()
	_ = s.Wait()
	if err := os.WriteFile(folder+"/go", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	next := command(t, folder, "serve", "--dev", "--listen", strings.TrimPrefix(s.URL, "http://"))
	if err := next.Start(); err != nil {
		t.Fatal(err)
	}
	if code := exitCode(t, c); code != 0 {
		t.Errorf("exit code %d: %s", code, c.Stderr)
	}
	_ = next.Process.Kill()
	_ = next.Wait()
}

// TestRun_NoReader: a message without a reader doesn't end pawl, so a command that takes too long is stopped, and its
// outcome is recorded.
func TestRun_NoReader(t *testing.T) {
	folder := newStore(t)
	c := runOnce(t, folder, "trap 'exit 119' TERM; exec 2> /dev/null; sleep 1000 & echo >> started; wait", "--timeout", "300ms")
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	_ = read.Close()
	c.Stderr = write
	if err := cmp.Or(c.Run(), write.Close()); c.ProcessState.ExitCode() != 10 {
		t.Errorf("the run ended with %v, want the exit code 10", err)
	}
}

// TestRun_StartsAfterOneThatDidnt: once a run has started the command, no other one says that it can be repeated.
func TestRun_StartsAfterOneThatDidnt(t *testing.T) {
	folder := newStore(t)
	c := runOnce(t, folder, "echo >> started")
	c.Env = append(c.Env, "TMPDIR="+folder+"/missing")
	if err := c.Run(); c.ProcessState.ExitCode() != 4 {
		t.Fatalf("without a place for the result: %v: %s", err, c.Stderr)
	}
	time.Sleep(time.Second) // the pause before another attempt
	c = runOnce(t, folder, "echo >> started; until test -f go; do sleep 0.05; done")
	startRun(t, c)
	third := runOnce(t, folder, "echo >> started")
	_ = third.Run()
	if said := fmt.Sprint(third.Stderr); !strings.Contains(said, "an earlier run may have started the command") {
		t.Errorf("a run beside it says: %s", said)
	}
	if err := os.WriteFile(folder+"/go", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if code := exitCode(t, c); code != 0 {
		t.Errorf("exit code %d: %s", code, c.Stderr)
	}
}

// TestTaskAdmit_FullDisk: if the task can't be printed, the same command gets it again.
func TestTaskAdmit_FullDisk(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip(err)
	}
	defer full.Close()
	folder := newStore(t)
	for _, out := range []*os.File{full, nil} {
		c := command(t, folder, "task", "admit", "--store", "sqlite:"+folder+"/pawl.db", "--key", "k", "--for", "ci", "--kind", "k")
		if out != nil {
			c.Stdout = out
		}
		if err := c.Run(); (err == nil) != (out == nil) {
			t.Errorf("got %v: %s", err, c.Stderr)
		}
		time.Sleep(time.Second) // the pause before another attempt
	}
}
