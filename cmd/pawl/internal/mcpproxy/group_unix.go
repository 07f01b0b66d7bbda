//go:build unix

package mcpproxy

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// group is a command with all that it starts. It is a process group of its own, so that the proxy can stop a server
// behind a launcher, and so that Ctrl-C doesn't reach a running tool.
type group struct {
	id      int
	leader  *os.Process
	dismiss func() // ends the watcher

	mu       sync.Mutex
	terminal *os.File // is set while the group has the terminal
	stopped  bool
	warned   bool
}

const shell = "/bin/sh"

// watcher stops a group after the proxy was killed, which ends the watcher's input. $1 is the grace in seconds.
const watcher = `trap '' HUP INT TERM
read -r group || exit
read -r _
sleep "$1"
kill -s TERM -- "-$group" || exit
sleep "$1"
kill -s KILL -- "-$group"`

func startGroup(cmd *exec.Cmd) (*group, error) {
	watch, dismiss, err := startWatcher()
	if err != nil {
		slog.Warn("pawl: if this process is killed, the MCP server can outlive it", "error", err)
		watch, dismiss = io.Discard, func() {}
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		dismiss()
		return nil, err
	}
	fmt.Fprintln(watch, cmd.Process.Pid)
	return &group{id: cmd.Process.Pid, leader: cmd.Process, dismiss: dismiss}, nil
}

func startWatcher() (input io.Writer, dismiss func(), err error) {
	cmd := exec.Command(shell, "-c", watcher, "pawl-watcher", fmt.Sprint(grace.Seconds()))
	cmd.Env = environment()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a host can kill the proxy's whole group
	if input, err = cmd.StdinPipe(); err != nil {
		return nil, nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, nil, err
	}
	return input, func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}, nil
}

// askAgainAfter is the pause of a command that wants the terminal. If it didn't get it, it then stops again.
const askAgainAfter = 200 * time.Millisecond

// wait waits for the command's end, and describes it. Unlike exec.Cmd.Wait, it notices that the command has stopped.
func (g *group) wait() string {
	defer g.leader.Release()
	for {
		var status syscall.WaitStatus
		_, err := syscall.Wait4(g.id, &status, syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return err.Error()
		case status.Exited():
			return fmt.Sprintf("exit status %d", status.ExitStatus())
		case status.Signaled():
			return fmt.Sprintf("signal: %v", status.Signal())
		case status.StopSignal() != syscall.SIGSTOP:
			g.lendTerminal()
			time.Sleep(askAgainAfter)
			_ = g.signal(syscall.SIGCONT)
		}
	}
}

// lendTerminal lets a command such as ssh or sudo ask for a password.
func (g *group) lendTerminal() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped || g.terminal != nil {
		return
	}
	terminal, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return
	}
	if isFree(terminal) && putInForeground(terminal, g.id) == nil {
		g.terminal = terminal
		return
	}
	_ = terminal.Close()
	if !g.warned {
		g.warned = true
		slog.Warn("pawl: the MCP server waits for the terminal, which another program uses; " +
			"let the server sign in without a prompt, or start it in its own terminal with pawl mcp --listen")
	}
}

// isFree reports whether the proxy is in the foreground, and no host reads single keys. Such a host would be suspended
// if it lost the terminal.
func isFree(terminal *os.File) bool {
	foreground, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	if err != nil || foreground != syscall.Getpgrp() {
		return false
	}
	modes, err := unix.IoctlGetTermios(int(terminal.Fd()), getTerminalModes)
	return err == nil && modes.Lflag&unix.ICANON != 0
}

// putInForeground uses a new process, because the proxy itself would get SIGTTOU while it is in the background.
func putInForeground(terminal *os.File, group int) error {
	cmd := exec.Command(shell, "-c", ":")
	cmd.Env = environment()
	cmd.SysProcAttr = &syscall.SysProcAttr{Foreground: true, Pgid: group, Ctty: int(terminal.Fd())}
	if err := cmd.Start(); err != nil {
		return err
	}
	_ = syscall.Kill(cmd.Process.Pid, syscall.SIGKILL) // its work is done, and it can be stopped along with the group
	_ = cmd.Wait()
	return nil
}

// reclaimTerminal takes the terminal back, so that Ctrl-C reaches the proxy again.
func (g *group) reclaimTerminal() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.terminal == nil {
		return
	}
	_ = putInForeground(g.terminal, syscall.Getpgrp()) // it fails if the terminal has hung up
	_ = g.terminal.Close()
	g.terminal = nil
}

// signal returns an error if no process is left that the proxy may signal.
func (g *group) signal(s syscall.Signal) error { return syscall.Kill(-g.id, s) }

// stop ends all processes of the group.
func (g *group) stop() {
	g.mu.Lock()
	g.stopped = true
	g.mu.Unlock()
	defer g.dismiss()
	defer g.reclaimTerminal()
	_ = g.signal(syscall.SIGTERM)
	_ = g.signal(syscall.SIGCONT)
	for start := time.Now(); g.signal(0) == nil; time.Sleep(pollEvery) {
		if time.Since(start) > grace {
			_ = g.signal(syscall.SIGKILL)
			return
		}
	}
}
