// Package mcpproxy implements pawl mcp, a proxy between Model Context Protocol (MCP) clients and an unmodified MCP
// server. It passes tool calls that require approval to a toolcall.Holder, which holds them until they are approved,
// and forwards all other messages. Each side can use standard input and output (stdio) or streamable HTTP.
//
// Start with [Serve] for a stdio client or [Listen] for HTTP clients, and then read session.go. A client's message
// passes through three layers:
//   - A session decides whether to hold or forward the message.
//   - A serverConn is the session's connection to the server, and matches responses to requests.
//   - A transport carries the message: a process for a command, or an endpoint for a URL.
//
// A stateless client uses MCP 2026-07-28 or later, which has neither initialize nor sessions. Roots are the directories
// that a client exposes to the server. A host is the application that runs the agent.
//
// # URLs and redirects
//
// A URL with a user and password uses basic authentication, unless --header sets Authorization. Without --name, the
// server's name is derived from --url exactly as it was typed.
//
// The proxy follows up to five redirects within the same origin, and one from http to https on the same host only
// without --header or a password. It never switches from https to http, and sends nothing to any other origin. It never
// follows the redirect of a tool call, because the server might have acted, and treats that response as lost. Instead,
// it lists the server's tools before each approved call, and sends the call to the URL that responded.
//
// # HTTP errors from the MCP server
//
// The response to an approved call has these effects:
//   - After a 404 for the session on the call's first POST, the proxy starts a new session, and resends the call once.
//     The server loses the old session's state, such as subscriptions.
//   - After 401, 403, or 429, the call ends like a tool error.
//   - After a later 404, a 400 that mentions the session, a 5xx, or a broken connection, the outcome is unknown.
//
// After a 400 or a 401 that mentions the session, the next request starts a new session, but nothing is resent. If an
// error occurs while the proxy lists the tools, the grant stays unused, and the proxy retries. A JSON-RPC error that
// MCP defines, such as -32042 with a sign-in URL, reaches the client as that error, and not as a result.
//
// The proxy reconnects the notification stream after a broken connection, 408, 409, 429, or a 5xx other than 501, with
// a backoff from about 1 to 30 seconds. It resumes an interrupted response in the same way, up to six times in a row.
//
// # HTTP errors from the proxy
//
// With --listen, the proxy responds with 403 to a foreign Origin and, without --token-file, to a non-local Host. With
// MCP 2026-07-28, it responds with 400 if a standard or Mcp-Param header is missing or differs from the body, even in a
// session. Earlier versions need none of these headers, so a gateway that makes decisions based on them must reject
// earlier versions. An idle response gets a keep-alive comment every 15 seconds. Clients can't resume an interrupted
// response, but can safely retry the call.
//
// # Sessions
//
// For an approved call without a client, including an adopted one, the proxy opens a session of its own. If the server
// is a command, that starts another process, so the tool can fail if a client's session holds an exclusive resource,
// such as a browser profile. After a restart, that session might have no roots. The filesystem server then allows only
// the directories on its command line, so with --listen, list them there too.
//
// Before MCP 2026-07-28, a tool's question over stdio doesn't identify its call, so a question from an exempt tool also
// affects an approved call that is running. A question that gets an error or no answer counts as declined. If a tool
// asks again with the same message and schema, the last answer counts.
//
// # Cancellation
//
// With --forward-cancel, a host's own timeout cancels a running tool, and so does a disconnect over stateless HTTP.
// Most servers send no response after a cancellation, and none can over stateless HTTP. The calls that are queued
// behind a canceled tool are withdrawn, even if it reports success later. A call that has exceeded --timeout is never
// retried, and resolving it or shutting down cancels its tool. If the proxy crashes before it has recorded a
// cancellation, or is between two attempts, another process can still retry an --idempotent tool.
//
// Approvers see that an agent has exited if its host closed the proxy or ended its session. Nothing records an exit
// after SIGKILL, over stateless HTTP, or if an HTTP client disconnects without ending its session.
//
// # Shutdown and signals
//
// The proxy shuts down when its input ends, when it can't write its output, or on SIGINT, SIGTERM, or SIGHUP. Over
// stdio, it also exits when its server does, and with --listen, if its store needs a restart. Approval requests stay
// open. A shutdown has three steps:
//  1. The proxy stops starting calls, and ignores further signals. It waits up to --timeout for each running approved
//     call, and one second for other requests.
//  2. It closes the server's input, and waits up to 2 seconds.
//  3. It sends SIGTERM to every process that the command started, and SIGKILL 2 seconds later. Windows terminates them
//     immediately.
//
// Ctrl+C doesn't reach a running tool. If the proxy is killed, a running tool's outcome is unknown, and a /bin/sh
// watchdog stops the server. On Windows, the system stops it. The proxy can't control these cases:
//   - Some hosts send SIGKILL a few seconds after SIGTERM, or signal every descendant process directly.
//   - Other users' processes, and those that leave the process group, such as daemons and docker run containers,
//     outlive the proxy. Only their input is closed.
//   - Windows terminates the proxy and the server a few seconds after their console window closes.
package mcpproxy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/jsontext"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/toolcall"
)

// A Target is the MCP server behind the proxy. Either Command or URL is set.
type Target struct {
	Command []string
	URL     string
	Header  http.Header // sent with each request to URL

	// logsExit is set for the sessions of a pool, whose command can exit without ending the proxy with an error.
	logsExit bool
}

// connect starts a session. unsolicited receives the server's messages that belong to no request, and reports whether
// it handled them. It is nil for a session without a client. The proxy then responds to the server's requests itself,
// and uses roots for roots/list.
func (t Target) connect(
	h *toolcall.Holder, unsolicited func(*serverConn, message) bool, roots jsontext.Value,
) (*session, error) {
	l := &serverConn{
		holder:         h,
		pending:        map[int64]*exchange{},
		serverRequests: serverRequests{clientGone: unsolicited == nil, roots: roots},
	}
	l.onUnsolicited = func(m message) bool { return unsolicited != nil && unsolicited(l, m) }
	l.lifetime, l.stop = context.WithCancelCause(context.Background())
	s := &session{
		conn:          l,
		ready:         make(chan struct{}),
		requests:      map[*context.CancelCauseFunc]string{},
		lastHandshake: time.Now(),
	}
	if t.URL == "" {
		return s, l.startProcess(t)
	}
	return s, l.useEndpoint(t.URL, t.Header)
}

// Serve proxies one stdio client until its input ends, its output fails, the server exits, or ctx ends. It starts and
// closes the holder. A read from standard input can't be interrupted, so a goroutine may still be reading after Serve
// returns.
func Serve(ctx context.Context, h *toolcall.Holder, t Target, in io.Reader, out io.Writer) error {
	serving, stop := context.WithCancel(ctx)
	defer stop()
	client := &stdioClient{out: out, onDisconnect: stop}
	sess, err := t.connect(h, func(_ *serverConn, m message) bool { return client.write(m) }, nil)
	if err != nil {
		return err
	}
	// Adopted calls run in the proxy's own session, because the client's has state, such as a browser's page [T6].
	ownSessions := &sessionPool{holder: h, target: t}
	h.Start(pinServerPerCall(func(ctx context.Context) (toolcall.Server, error) {
		if sess.awaitClient(ctx) {
			sess.conn.serverRequests.awaitRoots(ctx)
		}
		return ownSessions.serverWithoutClient(ctx, sess.conn.serverRequests.lastRoots())
	}))
	go func() {
		defer stop()
		eachLine(in, func(line []byte) bool { return client.handleLine(sess, line) })
	}()
	defer context.AfterFunc(sess.conn.lifetime, stop)()
	select {
	case <-sess.ready:
		ownSessions.closeSessions(nil) // they lack the client's roots
	case <-serving.Done():
	}
	<-serving.Done()

	// Shut down. Close the server last, so that running tools can finish and their outcomes are saved.
	err = context.Cause(sess.conn.lifetime)
	client.mu.Lock()
	client.closed = true
	client.mu.Unlock()
	ownSessions.goroutines.Go(sess.conn.detachClient) // can block if the server doesn't read
	h.Disconnected(sess)                              // at once, because some hosts kill the proxy within a second
	// A script closes its output before it reads the responses, and possibly before its approval requests exist.
	_ = core.WaitFor(&client.requests, gracePeriod/2)
	h.Disconnected(sess)
	err = cmp.Or(err, closeHolder(h))
	ownSessions.closeSessions(nil)
	sess.conn.transport.close()
	ownSessions.goroutines.Wait()
	client.requests.Wait()
	return err
}

// closeHolder closes the holder, which waits for running tools. After a second, it logs why the proxy hasn't exited.
func closeHolder(h *toolcall.Holder) error {
	defer time.AfterFunc(time.Second, func() {
		slog.Info("pawl: the proxy exits when its running tools have finished; " +
			"if you kill it, their outcome is unknown")
	}).Stop()
	return h.Close()
}

// A stdioClient is the MCP client on standard input and output.
type stdioClient struct {
	requests     sync.WaitGroup // requests that await a response
	onDisconnect func()         // called when a write to the client fails

	writeMu sync.Mutex
	out     io.Writer

	mu     sync.Mutex
	closed bool
}

// handleLine handles one line of input, and reports whether to keep reading.
func (c *stdioClient) handleLine(s *session, line []byte) bool {
	m, err := parseClientMessage(line)
	switch {
	case len(bytes.TrimSpace(line)) == 0:
		return true
	case err != nil && m.Result != nil && m.Method == "": // a malformed response: send the waiting server an error
		m = errorResponse(m.ID, err)
	case err != nil:
		return c.write(errorResponse(m.ID, err))
	}
	s.conn.holder.ClientConnected()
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

// reply sends a message about one of the client's requests. A response completes the request. So does the zero message,
// which stands for a canceled request and isn't sent.
func (c *stdioClient) reply(m message) {
	if m.Method != "" || m.ID != nil {
		c.write(m)
	}
	if m.Method == "" {
		c.requests.Done()
	}
}

func (c *stdioClient) write(m message) bool {
	line := m.encodeLine()
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	_, err := c.out.Write(line)
	if err != nil {
		c.onDisconnect()
	}
	return err == nil
}
