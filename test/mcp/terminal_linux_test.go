package mcp_test

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// atTerminal starts each proxy in the foreground of a terminal, and returns the side on which a person types.
func (w *fixture) atTerminal() *os.File {
	keyboard := must.Value(os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0))
	w.must(unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	name := fmt.Sprint("/dev/pts/", must.Value(unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)))
	terminal := must.Value(os.OpenFile(name, os.O_RDWR|syscall.O_NOCTTY, 0))
	w.Cleanup(func() {
		_ = terminal.Close()
		_ = keyboard.Close()
	})
	w.prepare = func(c *exec.Cmd) {
		c.ExtraFiles = []*os.File{terminal}
		c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true, Ctty: 3}
	}
	return keyboard
}

const askForPassword = `stty -echo </dev/tty; read -r word </dev/tty; stty echo </dev/tty; ` +
	`test "$word" = sesame && "$@"`

func TestLauncherAsksAtTheTerminal(t *testing.T) {
	eachMode(t, []string{"stdio to command", "listen to command"}, func(w *fixture) {
		keyboard := w.atTerminal()
		w.wrapCommand(askForPassword)
		fmt.Fprintln(keyboard, "sesame")
		a := w.agent()
		id := a.call("waiting", createTool, creditArgs).id
		resume := w.blockNextCall()
		w.approve(id)
		w.await(&w.calls, createTool)
		fmt.Fprint(keyboard, "\x03") // Ctrl-C
		w.await(&a.proxy.log, "when its running tools have finished")
		resume()
		w.must(a.proxy.wait())
		w.equal("the status", w.review(id).Status, "succeeded")
	})
}

func TestLauncherTakesNoTerminalFromAHost(t *testing.T) {
	eachMode(t, proxyModes[:1], func(w *fixture) {
		keyboard := int(w.atTerminal().Fd())
		modes := must.Value(unix.IoctlGetTermios(keyboard, unix.TCGETS))
		modes.Lflag &^= unix.ICANON
		w.must(unix.IoctlSetTermios(keyboard, unix.TCSETS, modes))
		w.wrapCommand(askForPassword)
		p := w.proxy()
		w.await(&p.log, "waits for the terminal")
		w.equal("the foreground", must.Value(unix.IoctlGetInt(keyboard, unix.TIOCGPGRP)), p.Process.Pid)
		w.must(p.in.Close())
		w.must(p.wait())
	})
}
