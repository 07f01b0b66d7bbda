// Package mcpproxy is pawl mcp: it stands between MCP clients and an unchanged MCP server. It gives tool calls to a toolcall.Holder,
// and passes all other messages on without knowing them. Each side can use standard input and output, or streamable HTTP.
package mcpproxy

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/http"
	"sync"

	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/toolcall"
)

// Target is an MCP server. Either Command or URL is set.
type Target struct {
	Command []string
	URL     string
	Header  http.Header // for the URL
}

// connect starts a session. unasked takes the server's messages that belong to no request.
func (t Target) connect(h *toolcall.Holder, unasked func(*link, message) bool) (*session, error) {
	l := &link{holder: h, pending: map[int64]*exchange{}}
	l.unasked = func(m message) bool { return unasked(l, m) }
	l.open, l.stop = context.WithCancelCause(context.Background())
	s := &session{link: l, ready: make(chan struct{}), requests: map[*context.CancelCauseFunc]string{}}
	if t.URL == "" {
		return s, l.startProcess(t.Command)
	}
	l.useEndpoint(t.URL, t.Header)
	return s, nil
}

// Serve serves one client until its input, the server, or ctx ends. It starts and closes the holder. Nothing can interrupt a read
// from standard input, so a read can outlast Serve.
func Serve(ctx context.Context, h *toolcall.Holder, t Target, in io.Reader, out io.Writer) error {
	c := &client{out: out}
	s, err := t.connect(h, func(_ *link, m message) bool { return c.write(m) })
	if err != nil {
		return err
	}
	h.Start(s.whenReady)
	reading, stop := context.WithCancel(ctx)
	go func() {
		defer stop()
		eachLine(in, func(line []byte) bool { return c.take(s, line) })
	}()
	select {
	case <-reading.Done():
	case <-s.link.open.Done():
	}
	err = context.Cause(s.link.open)
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	_ = core.WaitFor(&c.requests, grace/2) // a script closes its output before it reads the responses
	err = cmp.Or(err, h.Close())
	s.link.transport.close()
	c.requests.Wait()
	return err
}

// client is the client on standard input and output.
type client struct {
	requests sync.WaitGroup // without a response

	writing sync.Mutex
	out     io.Writer

	mu     sync.Mutex
	closed bool
}

// take handles one line, and reports whether the proxy takes more.
func (c *client) take(s *session, line []byte) bool {
	m, err := fromClient(line)
	switch {
	case len(bytes.TrimSpace(line)) == 0:
		return true
	case err != nil && m.Result != nil && m.Method == "": // the server waits for this response
		m = failure(m.ID, err)
	case err != nil:
		return c.write(failure(m.ID, err))
	}
	c.mu.Lock()
	closed := c.closed
	if !closed && m.isRequest() {
		c.requests.Add(1)
	}
	if c.mu.Unlock(); closed {
		return false
	}
	if err := s.handle(context.Background(), m, c.reply); err != nil {
		slog.Warn("pawl: a message didn't reach the MCP server", "error", err)
	}
	return true
}

func (c *client) reply(m message) {
	if m.Method != "" || m.ID != nil {
		c.write(m)
	}
	if m.Method == "" {
		c.requests.Done()
	}
}

func (c *client) write(m message) bool {
	line := m.line()
	c.writing.Lock()
	defer c.writing.Unlock()
	_, err := c.out.Write(line)
	return err == nil
}
