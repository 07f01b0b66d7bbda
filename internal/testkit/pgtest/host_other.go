//go:build !linux

package pgtest

import (
	"os"
	"os/exec"
)

// test/setup installs the servers only on Linux, so these stubs only have to compile.

func runAsServerUser(*exec.Cmd) {}

func chownToServer(string) error { return nil }

func tempRoot() string { return os.TempDir() }
