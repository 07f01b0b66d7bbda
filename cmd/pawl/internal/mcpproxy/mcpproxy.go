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
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/toolcall"
)

// Target is an MCP server. Either Command or URL is set.
type Target struct {
	Command []string
	URL     string
	Header  http.Header // for the URL
}

// connect starts a session. unasked takes the server's messages that belong to no request. If the session has no
// client, unasked is nil, and the proxy answers the server itself, with these roots.
func (t Target) connect(h *toolcall.Holder, unasked func(*link, message) bool, roots jsontext.Value) (*session, error) {
	l := &link{
		holder:    h,
		pending:   map[int64]*exchange{},
		questions: questions{clientLeft: unasked == nil, roots: roots},
	}
	l.unasked = func(m message) bool { return unasked != nil && unasked(l, m) }
	l.open, l.stop = context.WithCancelCause(context.Background())
	s := &session{
		link:     l,
		ready:    make(chan struct{}),
		requests: map[*context.CancelCauseFunc]string{},
		greeted:  time.Now(),
	}
	if t.URL == "" {
		return s, l.startProcess(t.Command)
	}
	return s, l.useEndpoint(t.URL, t.Header)
}

// Serve serves one client until its input, its output, the server, or ctx ends. It starts and closes the holder. Nothing
// can interrupt a read from standard input, so a read can outlast Serve.
func Serve(ctx context.Context, h *toolcall.Holder, t Target, in io.Reader, out io.Writer) error {
	serving, stop := context.WithCancel(ctx)
	defer stop()
	c := &client{out: out, left: stop}
	s, err := t.connect(h, func(_ *link, m message) bool { return c.write(m) }, nil)
	if err != nil {
		return err
	}
	own := &sessions{holder: h, target: t}
	h.Start(oncePerCall(func(ctx context.Context) (toolcall.Server, error) {
		if s.awaitClient(ctx) {
			return s.readyServer(), nil
		}
		return own.withoutClient(ctx, nil)
	}))
	go func() {
		defer stop()
		eachLine(in, func(line []byte) bool { return c.take(s, line) })
	}()
	defer context.AfterFunc(s.link.open, stop)()
	select {
	case <-s.ready:
		own.end(nil) // the client's session takes over
	case <-serving.Done():
	}
	<-serving.Done()

	err = context.Cause(s.link.open)
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	own.work.Go(s.link.leave)              // it blocks if the server doesn't read
	_ = core.WaitFor(&c.requests, grace/2) // a script closes its output before it reads the responses
	err = cmp.Or(err, closeHolder(h))
	own.end(nil)
	s.link.transport.close()
	own.work.Wait()
	c.requests.Wait()
	return err
}

// closeHolder waits for the tools that run. If that takes a while, it tells why the proxy doesn't end.
func closeHolder(h *toolcall.Holder) error {
	defer time.AfterFunc(time.Second, func() {
		slog.Info("pawl: the proxy ends when its running tools have finished; if you kill it, their outcome is unknown")
	}).Stop()
	return h.Close()
}

// client is the client on standard input and output.
type client struct {
	requests sync.WaitGroup // without a response
	left     func()         // is called if the client can't be written to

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
	c.mu.Unlock()
	if closed {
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
	if err != nil {
		c.left()
	}
	return err == nil
}
