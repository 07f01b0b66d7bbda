package mcpproxy

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/pawl-go/pawl/internal/toolcall"
	"github.com/pawl-go/pawl/internal/wait"
)

// stream is what a server over HTTP sends about one request, or about none.
type stream struct {
	request   message
	session   *remoteSession
	response  *message // nil until it has come
	answered  func()   // is called when it has come
	lastEvent string
	pause     time.Duration // before it is resumed
}

func isEventStream(r *http.Response) bool {
	return strings.HasPrefix(r.Header.Get("Content-Type"), eventStream)
}

// resume reads a stream again and again, until it has its response or the server refuses. A refusal says nothing about
// the request, which the server has taken. It doesn't end the session either, because many servers have no GET.
func (e *endpoint) resume(ctx context.Context, s *stream) {
	for pause := s.pause; s.response == nil && wait.Sleep(ctx, pause); pause = cmp.Or(s.pause, time.Second) {
		header := e.headersIn(s.session)
		header.Set("Accept", eventStream)
		if s.lastEvent != "" {
			header.Set("Last-Event-ID", s.lastEvent)
		}
		r, err := e.do(ctx, http.MethodGet, e.address.Load(), header, nil)
		if err != nil {
			continue
		}
		if r.StatusCode != http.StatusOK {
			_ = r.Body.Close()
			return
		}
		e.read(r, s)
		if !isEventStream(r) {
			return
		}
	}
}

// read gives the messages of a successful HTTP response to the link.
func (e *endpoint) read(r *http.Response, s *stream) {
	defer r.Body.Close()
	if !isEventStream(r) {
		if m, ok := responseIn(readBody(r), s.request); ok {
			e.deliver(s, m, nil)
		}
		return
	}
	eachEvent(r.Body, s, func(data []byte) {
		m, err := parse(data, toolcall.Lenient())
		e.deliver(s, m, err)
	})
}

// readBody returns a body that has one message, which can be a stream's last event.
func readBody(r *http.Response) (body []byte) {
	defer r.Body.Close()
	if isEventStream(r) {
		eachEvent(r.Body, &stream{}, func(data []byte) { body = data })
		return body
	}
	body, _ = io.ReadAll(io.LimitReader(r.Body, largestMessage+1)) // parse notices a part
	return body
}

// responseIn returns a body's message if that is the response to a request.
func responseIn(body []byte, request message) (message, bool) {
	m, err := parse(body, toolcall.Lenient())
	if err != nil || !request.isRequest() || m.Method != "" || !bytes.Equal(m.ID, request.ID) {
		return message{}, false
	}
	return m, true
}

// eachEvent calls do with the data of each event, and notes in s how to resume.
func eachEvent(body io.Reader, s *stream, do func(data []byte)) {
	data, id := []byte(nil), s.lastEvent
	eachLine(body, func(line []byte) bool {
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
				do(data)
			}
			data = nil
			s.lastEvent = id
		}
		return true
	})
}

func (e *endpoint) deliver(s *stream, m message, broken error) {
	if (m.Result != nil || m.Error != nil) && s.request.isRequest() {
		m.ID = s.request.ID
		s.response = &m
		s.answered()
		if s.request.Method == "initialize" && broken == nil && m.Error == nil {
			e.begin(s) // before the client can send its next message
		}
	}
	e.link.receive(m, broken, s.request.ID)
}
