//go:build unix

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// closedPipe returns a pipe whose reader has exited.
func closedPipe(t *testing.T) *os.File {
	reader, writer, err := os.Pipe()
	must.Succeed(t, err)
	must.Succeed(t, reader.Close())
	t.Cleanup(func() { _ = writer.Close() })
	return writer
}

func TestCommandsActDespiteAClosedPipe(t *testing.T) {
	t.Parallel()
	dir := newStore(t)
	store := "--store=sqlite:" + dir + "/pawl.db"
	for _, args := range [][]string{{"pause", "refund", "--reason", "incident"}, {"resume", "refund"}} {
		c := command(t, dir, append(args, store)...)
		c.Stdout, c.Stderr = closedPipe(t), closedPipe(t)
		if err := c.Run(); err != nil {
			t.Errorf("pawl %s: %v", args[0], err)
		}
	}
	warned := command(t, dir, "retain-keys", "refund", "1000h", store, store) // the repeated flag causes a warning
	warned.Stderr = closedPipe(t)
	must.Succeed(t, warned.Run())

	log := string(must.Value(command(t, dir, "admin-log", store).Output()))
	for _, want := range []string{"pause", "resume", "change-timings"} {
		if !strings.Contains(log, want) {
			t.Errorf("the audit log lacks %q:\n%s", want, log)
		}
	}
}

func TestTaskAdmit_ReleasesATaskThatNobodyReads(t *testing.T) {
	t.Parallel()
	dir := newStore(t)
	store := "--store=sqlite:" + dir + "/pawl.db"
	c := command(t, dir, "task", "admit", "--key=k", "--for=ci", "--kind=deploy", "--details={}", store)
	c.Stdout = closedPipe(t)
	if err := c.Run(); err == nil {
		t.Error("the command succeeds without its output")
	}
	history := string(must.Value(command(t, dir, "history", "k", "--for=ci", store).Output()))
	if !strings.Contains(history, "the task couldn't be printed") {
		t.Errorf("the task isn't released:\n%s", history)
	}
}
