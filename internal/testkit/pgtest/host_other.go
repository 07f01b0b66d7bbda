//go:build !linux

package pgtest

import (
	"os"
	"os/exec"
)

// setup installs the servers on Linux only, so nothing here is called with effect.

func asServer(*exec.Cmd) {}

func own(string) error { return nil }

func roomyDir() string { return os.TempDir() }
