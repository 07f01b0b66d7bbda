//go:build unix

package main

import (
	"os"
	"os/exec"
	"syscall"
)

// newSignalForwarder returns a function that forwards a signal to c. Call it before starting c.
//
// Without a terminal, the child gets its own process group, so that a signal also reaches its descendants. With a
// terminal, it must stay in this process's group to read input. It then receives SIGINT, SIGHUP, and SIGQUIT directly
// from the terminal, so those aren't forwarded.
func newSignalForwarder(c *exec.Cmd) func(os.Signal) {
	if terminal, err := os.Open("/dev/tty"); err == nil {
		_ = terminal.Close()
		return func(s os.Signal) {
			if s != os.Interrupt && s != syscall.SIGHUP && s != syscall.SIGQUIT {
				_ = c.Process.Signal(s)
			}
		}
	}
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return func(s os.Signal) { _ = syscall.Kill(-c.Process.Pid, s.(syscall.Signal)) }
}
