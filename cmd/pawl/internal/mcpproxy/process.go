package mcpproxy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/program"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/toolcall"
)

// A process is the transport to an MCP server that runs as a child process and uses standard input and output.
type process struct {
	conn   *serverConn
	group  *group
	input  io.WriteCloser // an *os.File, which serializes concurrent writes
	output io.ReadCloser
	stderr io.ReadCloser

	logsExit   bool // see Target.logsExit
	closing    context.Context
	beginClose context.CancelFunc
	goroutines sync.WaitGroup
}

// gracePeriod is how long a server gets to exit after its input is closed, and again after SIGTERM.
const gracePeriod = 2 * time.Second

// environment returns the MCP server's environment. It omits the PAWL_* variables, such as the token, because a tool
// could reveal them to the agent.
func environment() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(strings.ToUpper(v), "PAWL_")
	})
}

func (conn *serverConn) startProcess(t Target) error {
	p := &process{conn: conn, logsExit: t.logsExit}
	if err := p.start(t.Command); err != nil {
		const advice = "check the command after --, or give its full path"
		return driver.Errorf(driver.ErrMisconfigured, "cannot start the MCP server: %v; %s", err, advice)
	}
	p.closing, p.beginClose = context.WithCancel(context.Background())
	conn.transport = p
	p.goroutines.Go(p.supervise)
	return nil
}

func (p *process) start(command []string) (err error) {
	cmd := program.Command(command)
	if cmd.Err != nil {
		return cmd.Err
	}
	cmd.Env = environment()
	if p.input, err = cmd.StdinPipe(); err != nil {
		return err
	}
	if p.output, err = cmd.StdoutPipe(); err != nil {
		return err
	}
	if p.stderr, err = cmd.StderrPipe(); err != nil {
		return err
	}
	p.group, err = startGroup(cmd)
	return err
}

// supervise waits until the command exits or close is called. It then stops all of the command's processes, and shuts
// down the connection.
//
// The waits for the exit and for standard error have timeouts, because another user's process can't be killed, and a
// write to a standard error that nobody reads can't be interrupted.
func (p *process) supervise() {
	status := "an unknown status"
	var exitStatus string
	exited := runInBackground(func() { exitStatus = p.group.wait() })
	outputDone := runInBackground(p.readOutput)
	stderrDone := runInBackground(p.copyStderr)
	select {
	case <-exited:
		if p.logsExit && p.closing.Err() == nil {
			slog.Warn("pawl: the MCP server has ended unexpectedly; the next session starts it again",
				"status", exitStatus)
		}
	case <-p.closing.Done():
	}
	_ = p.input.Close()
	awaitAll(gracePeriod, exited, outputDone)
	p.group.stop()
	if awaitAll(gracePeriod, exited) {
		status = exitStatus
	}
	awaitAll(gracePeriod, outputDone) // a process that has left the group can keep the pipes open
	awaitAll(drainTimeout, stderrDone)
	_ = p.output.Close()
	_ = p.stderr.Close()
	<-outputDone
	p.conn.shutDown(driver.Errorf(driver.ErrUnavailable, "the MCP server has ended with %s", status))
}

func (p *process) readOutput() {
	eachLine(p.output, func(line []byte) bool {
		if len(bytes.TrimSpace(line)) == 0 {
			return true
		}
		m, err := parseMessage(line, toolcall.LenientJSON())
		if err == nil {
			p.group.reclaimTerminal()
		}
		p.conn.receive(m, err, nil)
		return true
	})
}

// copyStderr forwards the server's standard error, and ignores write errors. If the server inherited the proxy's
// standard error, it would die in the middle of a tool call once the MCP host closed that pipe.
func (p *process) copyStderr() {
	buffer := make([]byte, 32<<10)
	for {
		n, err := p.stderr.Read(buffer)
		_, _ = os.Stderr.Write(buffer[:n])
		if err != nil {
			return
		}
	}
}

// runInBackground runs do in a goroutine, and returns a channel that is closed when do returns.
func runInBackground(do func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		do()
	}()
	return done
}

// awaitAll reports whether all channels are closed before limit elapses.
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

// send returns ErrNotSent only if no byte was written. After a partial write, the outcome is unknown.
func (p *process) send(_ context.Context, m message) error {
	switch n, err := p.input.Write(m.encodeLine()); {
	case err == nil:
		return nil
	case n == 0:
		return toolcall.ErrNotSent
	}
	return errors.New("the MCP server stopped reading")
}

func (p *process) close() {
	p.beginClose()
	p.goroutines.Wait()
}
