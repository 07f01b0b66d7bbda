//go:build !unix

package main

import (
	"os"
	"os/exec"
)

// newSignalForwarder returns a function that forwards a signal to c. The child receives Ctrl-C directly from the
// console. This platform can't deliver other signals, so they kill the child.
func newSignalForwarder(c *exec.Cmd) func(os.Signal) {
	return func(s os.Signal) {
		if s != os.Interrupt {
			_ = c.Process.Kill()
		}
	}
}
