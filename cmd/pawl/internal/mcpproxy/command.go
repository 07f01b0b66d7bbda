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
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/toolcall"
)

// process is an MCP server on the standard input and output of a command.
type process struct {
	link   *link
	group  *group
	input  io.WriteCloser // a file, which keeps concurrent writes apart
	output io.ReadCloser
	log    io.ReadCloser

	closing context.Context
	end     context.CancelFunc
	work    sync.WaitGroup
}

// grace is how long a server gets to end by itself, and then again after SIGTERM.
const grace = 2 * time.Second

// environment returns the variables of the MCP server. A tool can show them to the agent, so those of Pawl are left out.
func environment() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(strings.ToUpper(v), "PAWL_") })
}

func (l *link) startProcess(command []string) error {
	p := &process{link: l}
	if err := p.start(command); err != nil {
		const advice = "check the command after --, or give its full path"
		return driver.Errorf(driver.ErrMisconfigured, "cannot start the MCP server: %v; %s", err, advice)
	}
	p.closing, p.end = context.WithCancel(context.Background())
	l.transport = p
	p.work.Go(p.supervise)
	return nil
}

func (p *process) start(command []string) (err error) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = environment()
	if p.input, err = cmd.StdinPipe(); err != nil {
		return err
	}
	if p.output, err = cmd.StdoutPipe(); err != nil {
		return err
	}
	if p.log, err = cmd.StderrPipe(); err != nil {
		return err
	}
	p.group, err = startGroup(cmd)
	return err
}

// supervise runs until the command ends or the link is closed. It then stops all that the command started.
//
// It waits only briefly for the command's end and for its log. A process of another user can't be killed, and nothing
// can interrupt a write to a standard error that isn't read.
func (p *process) supervise() {
	status := "an unknown status"
	var how string
	exited := background(func() { how = p.group.wait() })
	read := background(p.readOutput)
	logged := background(p.copyLog)
	select {
	case <-exited:
	case <-p.closing.Done():
	}
	_ = p.input.Close()
	awaitAll(grace, exited, read)
	p.group.stop()
	if awaitAll(grace, exited) {
		status = how
	}
	awaitAll(grace, read) // a process that has left the group can keep the pipes open
	awaitAll(linger, logged)
	_ = p.output.Close()
	_ = p.log.Close()
	<-read
	p.link.end(driver.Errorf(driver.ErrUnavailable, "the MCP server has ended with %s", status))
}

func (p *process) readOutput() {
	eachLine(p.output, func(line []byte) bool {
		if len(bytes.TrimSpace(line)) == 0 {
			return true
		}
		m, err := parse(line, toolcall.Lenient())
		if err == nil {
			p.group.reclaimTerminal()
		}
		p.link.receive(m, err, nil)
		return true
	})
}

// copyLog passes the server's standard error on. If the server wrote to the proxy's own, it would die in the middle of
// a tool after the host has closed that.
func (p *process) copyLog() {
	buffer := make([]byte, 32<<10)
	for {
		n, err := p.log.Read(buffer)
		_, _ = os.Stderr.Write(buffer[:n])
		if err != nil {
			return
		}
	}
}

// background returns a channel that is closed when do has returned.
func background(do func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		do()
	}()
	return done
}

// awaitAll reports whether all channels are closed within a time.
func awaitAll(limit time.Duration, all ...<-chan struct{}) bool {
	timeout := time.After(limit)
	for _, done := range all {
		select {
		case <-done:
		case <-timeout:
			return false
		}
	}
	return true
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
	p.end()
	p.work.Wait()
}
