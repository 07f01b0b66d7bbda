//go:build unix

package main

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

// An export into a closed pipe is logged, and then dies of SIGPIPE like any command in a pipeline [L3].
func TestExport_IsLoggedAfterBrokenPipe(t *testing.T) {
	t.Parallel()
	dir := newStore(t)
	c := command(t, dir, "operations", "--csv", "--store", "sqlite:"+dir+"/pawl.db")
	c.Stdout = closedPipe(t)
	err := c.Run()
	status, _ := c.ProcessState.Sys().(syscall.WaitStatus)
	if status.Signal() != syscall.SIGPIPE || !strings.Contains(fmt.Sprint(c.Stderr), "broke_off=true") {
		t.Errorf("got %v, and the log %q", err, c.Stderr)
	}
}
