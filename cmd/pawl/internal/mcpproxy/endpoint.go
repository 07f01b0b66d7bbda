package mcpproxy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/toolcall"
	"github.com/pawl-go/pawl/internal/wait"
)

// The names of streamable HTTP.
const (
	sessionHeader = "Mcp-Session-Id"
	versionHeader = "Mcp-Protocol-Version"
	eventStream   = "text/event-stream"
)

// longestHandshake limits the messages that later ones wait for: initialize, notifications, and responses.
const longestHandshake = 30 * time.Second

// endpoint is an MCP server that speaks streamable HTTP. It never sends a message twice.
type endpoint struct {
	link   *link
	url    string
	client *http.Client
	work   sync.WaitGroup

	mu     sync.Mutex
	header http.Header // of each request
}

func (l *link) useEndpoint(url string, header http.Header) {
	e := &endpoint{link: l, url: url, client: httpclient.New(), header: http.Header{}}
	e.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // the headers are secrets
	maps.Copy(e.header, header)
	l.transport = e
}

func (e *endpoint) send(ctx context.Context, m message) error {
	if m.isRequest() && m.Method != "initialize" {
		return e.begin(func() {
			if err := e.post(ctx, m); err != nil && ctx.Err() == nil { // otherwise, the link cancels the request
				e.link.finish(failure(m.ID, err))
			}
		})
	}
	ctx, cancel := context.WithTimeout(ctx, longestHandshake)
	defer cancel()
	err := e.post(ctx, m)
	if err == nil && m.Method == "notifications/initialized" {
		return e.begin(func() { e.resume(e.link.open, &stream{}) })
	}
	return err
}

func (e *endpoint) begin(do func()) error {
	e.link.mu.Lock()
	defer e.link.mu.Unlock()
	if e.link.open.Err() != nil {
		return toolcall.ErrNotSent
	}
	e.work.Go(do)
	return nil
}

// stream is what the server sends about one request, or about none.
type stream struct {
	request   message
	answered  bool
	lastEvent string
	pause     time.Duration // before it is resumed
}

// post sends a message. For a request, the error is nil only if the link got its response.
func (e *endpoint) post(wanted context.Context, m message) error {
	ctx, cancel := context.WithCancel(e.link.open)
	defer cancel()
	defer context.AfterFunc(wanted, func() { time.AfterFunc(linger, cancel) })()
	r, err := e.do(ctx, http.MethodPost, e.headersOf(m), m.line())
	if err != nil {
		return err
	}
	if m.Method == "initialize" {
		e.keep(sessionHeader, r.Header.Get(sessionHeader))
	}
	s := &stream{request: m}
	if e.read(r, s); s.lastEvent != "" {
		e.resume(ctx, s)
	}
	switch status := r.StatusCode; {
	case s.answered || !m.isRequest() && status < 300:
		return nil
	case status == http.StatusNotFound && r.Request.Header.Get(sessionHeader) != "":
		err = driver.Errorf(driver.ErrUnavailable, "the MCP server has ended the session; connect again")
		e.link.end(err)
		return err
	case status >= 300:
		return fmt.Errorf("the MCP server answered with HTTP status %d; check --url and --header", status)
	}
	return fmt.Errorf("the MCP server's response is missing, broken, or larger than %d MiB", largestMessage>>20)
}

// linger is how long a server gets to end a stream after its response, so that the connection can be used again.
const linger = 100 * time.Millisecond

func (e *endpoint) do(ctx context.Context, method string, header http.Header, body []byte) (*http.Response, error) {
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	request, err := http.NewRequestWithContext(ctx, method, e.url, bytes.NewReader(body))
	if err != nil {
		return nil, toolcall.ErrNotSent
	}
	e.mu.Lock()
	request.Header = e.header.Clone()
	e.mu.Unlock()
	maps.Copy(request.Header, header)
	r, err := e.client.Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok { // the URL can have a secret
		if err = failed.Err; !connected.Load() {
			err = fmt.Errorf("%w: %v", toolcall.ErrNotSent, err)
		}
	}
	return r, err
}

func (e *endpoint) keep(name, value string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if value != "" {
		e.header.Set(name, value)
	}
}

// resume reads a stream again and again, until it has its response or the server refuses.
func (e *endpoint) resume(ctx context.Context, s *stream) {
	for pause := s.pause; !s.answered && wait.Sleep(ctx, pause); pause = cmp.Or(s.pause, time.Second) {
		header := http.Header{"Accept": {eventStream}}
		if s.lastEvent != "" {
			header.Set("Last-Event-ID", s.lastEvent)
		}
		if r, err := e.do(ctx, http.MethodGet, header, nil); err == nil && !e.read(r, s) {
			return
		}
	}
}

// read gives the messages of a body to the link, and reports whether it was a stream of events.
func (e *endpoint) read(r *http.Response, s *stream) bool {
	defer r.Body.Close()
	if !strings.HasPrefix(r.Header.Get("Content-Type"), eventStream) {
		body, _ := io.ReadAll(io.LimitReader(r.Body, largestMessage+1)) // parse notices a part
		if m, err := parse(body, toolcall.Lenient()); err == nil && s.request.isRequest() && bytes.Equal(m.ID, s.request.ID) {
			e.deliver(s, m, nil)
		}
		return false
	}
	data, id := []byte(nil), s.lastEvent
	eachLine(r.Body, func(line []byte) bool {
		switch name, value, _ := bytes.Cut(line, []byte(":")); {
		case string(name) == "data":
			data = bounded(data, append(value, '\n'))
		case string(name) == "id":
			id = string(bytes.TrimSpace(value))
		case string(name) == "retry":
			ms, _ := strconv.ParseUint(string(bytes.TrimSpace(value)), 10, 16)
			s.pause = time.Duration(ms) * time.Millisecond
		case len(line) == 0:
			if len(bytes.TrimSpace(data)) > 0 {
				m, err := parse(data, toolcall.Lenient())
				e.deliver(s, m, err)
			}
			data, s.lastEvent = nil, id
		}
		return true
	})
	return true
}

func (e *endpoint) deliver(s *stream, m message, broken error) {
	if (m.Result != nil || m.Error != nil) && s.request.isRequest() {
		m.ID, s.answered = s.request.ID, true
		if s.request.Method == "initialize" {
			e.keep(versionHeader, toolcall.Read[string](toolcall.Members(m.Result)["protocolVersion"]))
		}
	}
	e.link.receive(m, broken, s.request.ID)
}

// headersOf returns the headers of a message. Since MCP 2026-07-28, they repeat parts of it.
func (e *endpoint) headersOf(m message) http.Header {
	h := http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, " + eventStream}}
	version := m.meta()[toolcall.MetaVersion]
	if version == nil {
		return h
	}
	setHeader(h, versionHeader, version)
	h.Set("Mcp-Method", m.Method)
	for _, member := range []string{"taskId", "uri", "name"} {
		setHeader(h, "Mcp-Name", m.Params[member])
	}
	if m.Method == "tools/call" {
		setArguments(h, e.link.holder.Schema(toolcall.Read[string](m.Params["name"])), m.Params["arguments"])
	}
	return h
}

func setArguments(h http.Header, schema, value jsontext.Value) {
	described, members := toolcall.Members(schema), toolcall.Members(value)
	if name := toolcall.Read[string](described["x-mcp-header"]); name != "" {
		setHeader(h, "Mcp-Param-"+name, value)
	}
	properties := toolcall.Members(described["properties"])
	for _, name := range slices.Sorted(maps.Keys(properties)) { // two of them can name the same header
		setArguments(h, properties[name], members[name])
	}
}

func setHeader(h http.Header, name string, value jsontext.Value) {
	switch value.Kind() {
	case '0', 't', 'f':
		h.Set(name, string(value))
	case '"':
		text := toolcall.Read[string](value)
		if text != strings.TrimSpace(text) || strings.HasPrefix(text, "=?") || strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
			text = "=?base64?" + base64.StdEncoding.EncodeToString([]byte(text)) + "?="
		}
		h.Set(name, text)
	}
}

func (e *endpoint) close() {
	e.link.end(net.ErrClosed)
	e.work.Wait()
	defer e.client.CloseIdleConnections()
	e.mu.Lock()
	session := e.header.Get(sessionHeader)
	e.mu.Unlock()
	if session == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	if r, err := e.do(ctx, http.MethodDelete, nil, nil); err == nil {
		_ = r.Body.Close()
	}
}
