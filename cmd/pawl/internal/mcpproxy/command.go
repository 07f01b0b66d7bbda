package mcpproxy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/toolcall"
)

// process is an MCP server on the standard input and output of a command.
type process struct {
	input     io.WriteCloser // a file, which keeps concurrent writes apart
	terminate context.CancelFunc
	work      sync.WaitGroup
}

// grace is how long a server gets to end by itself, and then again after SIGTERM.
const grace = 2 * time.Second

// environment returns the variables of the MCP server. A tool can show them to the agent, so those of Pawl are left out.
func environment() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(strings.ToUpper(v), "PAWL_") })
}

func (l *link) startProcess(command []string) (err error) {
	ctx, terminate := context.WithCancel(context.Background())
	p, cmd := &process{terminate: terminate}, exec.CommandContext(ctx, command[0], command[1:]...)
	output, written := io.Pipe()
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = environment(), written, os.Stderr, grace
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if p.input, err = cmd.StdinPipe(); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		terminate()
		return driver.Errorf(driver.ErrMisconfigured, "cannot start the MCP server: %v; check the command after --, or give its full path", err)
	}
	l.transport = p
	p.work.Go(func() {
		_ = cmd.Wait() // ProcessState says how it ended
		_ = written.Close()
	})
	p.work.Go(func() {
		eachLine(output, func(line []byte) bool {
			if len(bytes.TrimSpace(line)) > 0 {
				m, err := parse(line, toolcall.Lenient())
				l.receive(m, err, nil)
			}
			return true
		})
		l.end(driver.Errorf(driver.ErrUnavailable, "the MCP server has ended with %v", cmd.ProcessState))
	})
	return nil
}

func (p *process) send(_ context.Context, m message) error {
	switch n, err := p.input.Write(m.line()); {
	case err == nil:
		return nil
	case n == 0:
		return toolcall.ErrNotSent
	}
	return errors.New("the MCP server stopped reading")
}

func (p *process) close() {
	defer p.terminate()
	defer time.AfterFunc(grace, p.terminate).Stop()
	_ = p.input.Close()
	p.work.Wait()
}
