package mcpproxy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/toolcall"
)

const (
	// longestHandshake limits the messages that later ones wait for: initialize, notifications, and responses.
	longestHandshake = 30 * time.Second
	// linger is how long a server gets to end a stream after its response, so that the connection can be used again.
	linger = 100 * time.Millisecond

	mostRedirects = 5
)

// endpoint is an MCP server that speaks streamable HTTP. It sends a call a second time only if the server answered
// the first POST with "no such session".
type endpoint struct {
	link   *link
	client *http.Client
	header http.Header // the operator's
	work   sync.WaitGroup

	typed    *url.URL
	address  atomic.Pointer[url.URL] // where the last redirects led
	session  atomic.Pointer[remoteSession]
	renewing chan struct{} // has a value while a request checks or replaces the session
}

// remoteSession is the result of one initialize. Before that, and for servers without sessions, id is empty.
type remoteSession struct {
	id, version string
	greeting    toolcall.Object // the params of initialize
	open        context.Context // ends when the session expires
	expire      context.CancelFunc
}

// errExpired means that the server didn't take a message, because it doesn't know the session.
var errExpired = errors.New("the MCP server has ended the session")

func (l *link) useEndpoint(address string, header http.Header) error {
	typed, err := parseAddress(address)
	if err != nil {
		return driver.Errorf(driver.ErrInvalid, "%v", err)
	}
	e := &endpoint{link: l, client: httpclient.New(), header: header, typed: typed, renewing: make(chan struct{}, 1)}
	e.client.CheckRedirect = httpclient.NoRedirect // postTo follows those that are safe
	e.address.Store(typed)
	e.session.Store(&remoteSession{open: l.open})
	l.transport = e
	return nil
}

func (e *endpoint) send(ctx context.Context, m message) error {
	if m.isRequest() && m.Method != "initialize" {
		return e.start(func() {
			if err := e.request(ctx, m); err != nil {
				e.link.finish(failure(m.ID, err))
			}
		})
	}
	session := e.session.Load()
	if m.Method == "initialize" {
		session = &remoteSession{open: e.link.open}
	}
	if session.open.Err() != nil { // the message is about something that the server has forgotten
		return nil
	}
	_, err := e.handshake(ctx, m, session)
	if errors.Is(err, errExpired) {
		return nil
	}
	return err
}

// start runs a function that close waits for.
func (e *endpoint) start(do func()) error {
	e.link.mu.Lock()
	defer e.link.mu.Unlock()
	if e.link.open.Err() != nil {
		return toolcall.ErrNotSent
	}
	e.work.Go(do)
	return nil
}

// handshake sends a message that later ones wait for.
func (e *endpoint) handshake(ctx context.Context, m message, session *remoteSession) (*stream, error) {
	ctx, cancel := context.WithTimeout(ctx, longestHandshake)
	defer cancel()
	s := &stream{request: m, session: session}
	err := e.post(ctx, ctx, s)
	if err == nil && m.Method == "notifications/initialized" {
		err = e.start(func() { e.resume(session.open, &stream{session: session}) })
	}
	return s, err
}

// request sends a request, in a new session if the server has forgotten the old one.
func (e *endpoint) request(ctx context.Context, m message) error {
	x := e.link.exchangeOf(m.ID)
	if x == nil {
		return nil
	}
	wanted := x.wanted
	if m.meta()[toolcall.MetaVersion] != nil { // only the end of its stream tells such a server to stop
		var stop context.CancelFunc
		wanted, stop = context.WithCancel(wanted)
		defer stop()
		defer context.AfterFunc(ctx, stop)()
	}
	for first := true; ; first = false {
		session, err := e.liveSession(ctx)
		if err != nil {
			return notSent(err)
		}
		err = e.post(ctx, wanted, &stream{request: m, session: session})
		if !errors.Is(err, errExpired) || !first || continuesCall(m) {
			return err
		}
	}
}

// continuesCall reports whether a request belongs to a call that the server has started.
func continuesCall(m message) bool {
	return strings.HasPrefix(m.Method, "tasks/") && m.Params["taskId"] != nil ||
		m.Params["requestState"] != nil || m.Params["inputResponses"] != nil
}

// liveSession returns the session. If that has expired, it repeats the client's initialize first.
func (e *endpoint) liveSession(ctx context.Context) (*remoteSession, error) {
	select {
	case e.renewing <- struct{}{}:
		defer func() { <-e.renewing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	old := e.session.Load()
	if old.open.Err() == nil || e.link.open.Err() != nil {
		return old, context.Cause(e.link.open)
	}
	slog.Info("pawl: the MCP server has ended the session; starting a new one")
	e.link.questions.expire()
	e.link.holder.Forget() // the cause can be a new version of the server
	greeting := message{ID: toolcall.JSON("pawl"), Method: "initialize", Params: old.greeting}
	s, err := e.handshake(ctx, greeting, &remoteSession{open: e.link.open})
	if err != nil {
		return nil, err
	}
	session := e.session.Load()
	if session == old {
		return nil, fmt.Errorf("the MCP server refuses a new session with the error %d",
			toolcall.Read[toolcall.Error](s.response.Error).Code)
	}
	if _, err := e.handshake(ctx, message{Method: "notifications/initialized"}, session); err != nil {
		session.expire()
		return nil, err
	}
	return session, nil
}

// begin makes the session of a successful initialize the current one.
func (e *endpoint) begin(s *stream) {
	session := &remoteSession{
		id:       s.session.id,
		version:  toolcall.Read[string](toolcall.Members(s.response.Result)["protocolVersion"]),
		greeting: s.request.Params,
	}
	session.open, session.expire = context.WithCancel(e.link.open)
	e.session.Store(session)
}

// post sends the message of a stream, unless ctx ends first. It then reads until wanted ends. For a request, the error
// is nil only if the link got its response.
func (e *endpoint) post(ctx, wanted context.Context, s *stream) error {
	if ctx.Err() != nil {
		return notSent(ctx.Err())
	}
	reading, cancel := context.WithCancel(e.link.open)
	defer cancel()
	var written atomic.Bool
	s.answered = func() { time.AfterFunc(linger, cancel) }
	defer context.AfterFunc(wanted, s.answered)()
	defer context.AfterFunc(ctx, func() {
		if !written.Load() {
			cancel()
		}
	})()
	trace := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { written.Store(true) }}
	r, err := e.postTo(httptrace.WithClientTrace(reading, trace), s)
	if err != nil {
		return err
	}
	if r.StatusCode >= http.StatusMultipleChoices {
		return e.judge(r, s)
	}
	if s.request.Method == "initialize" {
		s.session.id = r.Header.Get(sessionHeader)
	}
	e.read(r, s)
	if s.request.isRequest() && s.lastEvent != "" {
		e.resume(reading, s)
	}
	if s.request.isRequest() && s.response == nil {
		return explain(r)
	}
	return nil
}

// judge handles an HTTP error as the answer to a POST. It returns nil if that has the server's own response.
func (e *endpoint) judge(r *http.Response, s *stream) error {
	body := readBody(r)
	answer, answered := responseIn(body, s.request)
	if err := refusalOf(r, answer); err != nil {
		return err
	}
	code := toolcall.Read[toolcall.Error](answer.Error).Code
	aboutRequest := answer.Result != nil || code == codeNoMethod || code == toolcall.CodeParams
	if s.session.expire != nil && s.session.id != "" && !aboutRequest {
		switch {
		case r.StatusCode == http.StatusNotFound:
			s.session.expire()
			return errExpired
		case r.StatusCode == http.StatusBadRequest && bytes.Contains(bytes.ToLower(body), []byte("session")):
			// Many servers answer so in place of 404. That is enough for a new session, but not to repeat a request.
			s.session.expire()
			return fmt.Errorf("%v, with HTTP status 400; the next request starts a new one", errExpired)
		}
	}
	if !answered {
		return explain(r)
	}
	if r.StatusCode >= http.StatusInternalServerError { // a gateway can write this while the tool still runs
		answer.lost = explain(r)
	}
	e.deliver(s, answer, nil)
	return nil
}

// postTo sends a message to the server's address. A call follows no redirect, because the server can have acted on it.
// So the list of tools, which comes before each approved call, finds out where the typed address leads.
func (e *endpoint) postTo(ctx context.Context, s *stream) (*http.Response, error) {
	m, address := s.request, e.address.Load()
	if (m.Method == "initialize" || m.Method == "tools/list") && address.Scheme == e.typed.Scheme {
		address = e.typed
	}
	header := e.headersOf(m, s.session)
	for range mostRedirects + 1 {
		r, err := e.do(ctx, http.MethodPost, address, header, &m)
		if err != nil {
			return nil, err
		}
		if !isRedirect(r.StatusCode) {
			if r.StatusCode < http.StatusMultipleChoices {
				e.address.Store(address)
			}
			return r, nil
		}
		_ = r.Body.Close()
		address, err = follow(address, r.Header.Get("Location"), len(e.header) > 0 || s.session.id != "")
		if err != nil {
			return nil, err
		}
		if m.Method == "tools/call" {
			e.link.holder.Forget() // so that a list comes before the next call
			return nil, fmt.Errorf("the MCP server redirected a call with HTTP status %d; a call is sent only once", r.StatusCode)
		}
	}
	return nil, fmt.Errorf("the MCP server redirects more than %d times; check --url", mostRedirects)
}

// do sends one HTTP request. m is its body, and can be nil.
func (e *endpoint) do(ctx context.Context, method string, to *url.URL, h http.Header, m *message) (*http.Response, error) {
	var body []byte
	if m != nil {
		body = m.line()
	}
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	request, err := http.NewRequestWithContext(ctx, method, to.String(), bytes.NewReader(body))
	if err != nil {
		return nil, toolcall.ErrNotSent
	}
	request.Header = h.Clone()
	if m != nil && m.Method == "tools/call" {
		// [E1] Otherwise, net/http sends the call again after HTTP/2's PROTOCOL_ERROR, or if the operator's headers have an
		// Idempotency-Key and a used connection breaks.
		request.GetBody = nil
	}
	r, err := e.client.Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok { // the URL can have a secret
		err = failed.Err
		if !connected.Load() {
			err = notSent(err)
		}
	}
	return r, err
}

// headersIn returns the headers that each request of a session has.
func (e *endpoint) headersIn(session *remoteSession) http.Header {
	h := http.Header{}
	maps.Copy(h, e.header)
	if session.id != "" {
		h.Set(sessionHeader, session.id)
	}
	if session.version != "" {
		h.Set(versionHeader, session.version)
	}
	return h
}

// headersOf returns the headers of a message. Since MCP 2026-07-28, they repeat parts of it.
func (e *endpoint) headersOf(m message, session *remoteSession) http.Header {
	h := e.headersIn(session)
	h.Set("Content-Type", "application/json")
	h.Set("Accept", "application/json, "+eventStream)
	if m.meta()[toolcall.MetaVersion] == nil {
		return h
	}
	parts := mirrors(m)
	if m.Method == "tools/call" {
		schema := e.link.holder.Schema(toolcall.Read[string](m.Params["name"]))
		parts = append(parts, mirroredArguments(schema, m.Params["arguments"])...)
	}
	for _, part := range parts {
		part.set(h)
	}
	return h
}

func (e *endpoint) close() {
	e.link.end(net.ErrClosed)
	e.work.Wait()
	defer e.client.CloseIdleConnections()
	session := e.session.Load()
	if session.id == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	if r, err := e.do(ctx, http.MethodDelete, e.address.Load(), e.headersIn(session), nil); err == nil {
		_ = r.Body.Close()
	}
}
