//go:build unix

package main

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
)

// An export whose reader has left is logged, and then ends as any command in a pipeline does [L3].
func TestExport_BrokenPipe(t *testing.T) {
	folder := newStore(t)
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	if err := reader.Close(); err != nil {
		t.Fatal(err)
	}
	c := command(t, folder, "operations", "--csv", "--store", "sqlite:"+folder+"/pawl.db")
	c.Stdout = writer
	err = c.Run()
	status, _ := c.ProcessState.Sys().(syscall.WaitStatus)
	if status.Signal() != syscall.SIGPIPE || !strings.Contains(fmt.Sprint(c.Stderr), "broke_off=true") {
		t.Errorf("got %v, and the log %q", err, c.Stderr)
	}
}
