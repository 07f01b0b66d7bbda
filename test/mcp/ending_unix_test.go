//go:build unix

package mcp_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// wrapCommand puts a shell script before the target's command, which is "$@" there.
func (w *fixture) wrapCommand(script string) {
	w.target = slices.Concat([]string{"--", "sh", "-c", script, "launcher"}, w.target[1:])
}

// inOwnGroup starts each proxy as a shell does, in a process group of its own.
func inOwnGroup(c *exec.Cmd) { c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

func (p *proxy) signalGroup(s syscall.Signal) { _ = syscall.Kill(-p.Process.Pid, s) }

func TestEveryShutdownLetsARunningToolFinish(t *testing.T) { // [E1]
	modes := []string{
		"input closed", "output closed", "log closed", "SIGTERM", "SIGHUP", "SIGINT", "SIGINT, listen", "SIGHUP, listen",
	}
	eachMode(t, modes, func(w *fixture) {
		w.wrapCommand(`"$@" | while read -r line; do echo a line of the log >&2 || exit; printf '%s\n' "$line"; done`)
		logReader, logWriter, err := os.Pipe()
		w.must(err)
		defer logReader.Close()
		defer logWriter.Close()
		w.prepare = func(c *exec.Cmd) {
			inOwnGroup(c)
			if w.hasMode("log") {
				c.Stderr = logWriter
			}
		}
		a := w.agent()
		p, id := a.proxy, a.call("waiting", createTool, creditArgs).id
		resume := w.blockNextCall()
		w.approve(id)
		w.await(&w.calls, createTool)
		switch {
		case w.hasMode("input"):
			w.must(p.in.Close())
		case w.hasMode("output"):
			w.must(p.pipe.Close())
			fmt.Fprintln(p.in, "a line that gets an error")
		case w.hasMode("log"):
			w.must(logReader.Close())
			p.signalGroup(syscall.SIGTERM)
		case w.hasMode("SIGTERM"):
			p.signalGroup(syscall.SIGTERM)
		case w.hasMode("SIGHUP"):
			p.signalGroup(syscall.SIGHUP)
		default:
			p.signalGroup(syscall.SIGINT)
		}
		if !w.hasMode("log") {
			w.await(&p.log, "when its running tools have finished")
			p.signalGroup(syscall.SIGINT)
			p.signalGroup(syscall.SIGTERM)
		}
		resume()
		w.must(p.wait())
		w.equal("the status", w.review(id).Status, "succeeded")
	})
}

func TestNothingOutlivesTheProxy(t *testing.T) {
	eachMode(t, []string{"input closed", "SIGTERM, listen", "SIGKILL", "launcher dies"}, func(w *fixture) {
		// A process that ignores SIGTERM and the end of its input keeps this pipe open.
		alive := filepath.Join(w.TempDir(), "alive")
		w.must(syscall.Mkfifo(alive, 0o600))
		w.env = append(w.env, "ALIVE="+alive)
		w.wrapCommand(`(trap '' TERM; echo $$; exec sleep 100) >"$ALIVE" & "$@"; wait`)
		w.prepare = inOwnGroup
		p := w.agent().proxy
		pipe := must.Value(os.Open(alive))
		defer pipe.Close()
		var launcher int
		must.Value(fmt.Fscanln(pipe, &launcher))
		switch {
		case w.hasMode("input"):
			w.must(p.in.Close())
		case w.hasMode("SIGTERM"):
			p.signalGroup(syscall.SIGTERM)
		case w.hasMode("SIGKILL"):
			p.signalGroup(syscall.SIGKILL)
		default:
			w.must(syscall.Kill(launcher, syscall.SIGKILL))
		}
		_ = p.wait()
		stop := time.AfterFunc(time.Minute, func() { _ = pipe.Close() })
		defer stop.Stop()
		_, err := io.ReadAll(pipe)
		w.equal("the end of the pipe", err, nil)
	})
}
