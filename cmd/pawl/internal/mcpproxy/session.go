package mcpproxy

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/toolcall"
	"github.com/pawl-go/pawl/internal/wait"
)

// mostRequests of one session can be open at the same time.
const mostRequests = 1000

// session passes the messages of a client to a link, except the calls that must wait.
type session struct {
	link     *link
	fallback toolcall.Server // runs a call that is approved after the session has ended; can be nil
	ready    chan struct{}   // is closed when the server takes requests
	line     line

	mu       sync.Mutex
	client   toolcall.Client // from initialize
	version  jsontext.Value  // of a client that names it in each request
	requests map[*context.CancelCauseFunc]string
	greeting int       // open requests with which the client connects
	greeted  time.Time // when the last of them ended, or else when the session began
	calls    int       // of the holder, for which close waits
	closed   bool
}

// handle takes a client's message. For a request, reply gets the server's messages about it, and last its response. That is the zero
// value if the client canceled the request. handle doesn't wait for the response.
func (s *session) handle(ctx context.Context, m message, reply func(message)) error {
	switch {
	case m.Method == "notifications/cancelled":
		s.cancel(m.Params)
		return nil
	case m.Method == "notifications/initialized":
		defer s.setReady(nil)
		return s.link.transport.send(ctx, m)
	case m.Method == "":
		return s.link.respond(ctx, m)
	case !m.isRequest():
		return s.link.transport.send(ctx, m)
	}
	ctx, reply, err := s.track(ctx, m, reply)
	switch {
	case err != nil:
		reply(failure(m.ID, err))
	case m.Method == "tools/call" && !s.link.holder.KnownFree(toolcall.Read[string](m.Params["name"])):
		go s.hold(ctx, m, s.line.join(), reply) // the caller waits for the response
	default:
		s.link.start(ctx, m, reply)
	}
	return nil
}

// track lets the client cancel a request, and returns a reply that reads the response first.
func (s *session) track(ctx context.Context, request message, reply func(message)) (context.Context, func(message), error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.requests) >= mostRequests {
		return ctx, reply, invalid("at most %d requests can be open at the same time", mostRequests)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	s.requests[&cancel] = string(request.ID)
	if request.Method == "initialize" {
		s.client = toolcall.Read[toolcall.Client](request.Params["clientInfo"])
	}
	greets := request.Method == "initialize" || request.Method == "server/discover"
	if greets {
		s.greeting++
	}
	version := request.meta()[toolcall.MetaVersion]
	return ctx, func(m message) {
		if m.Method != "" {
			reply(m)
			return
		}
		s.mu.Lock()
		delete(s.requests, &cancel)
		if greets {
			s.greeting--
			s.greeted = time.Now()
		}
		s.mu.Unlock()
		if m.Result != nil && version != nil {
			s.setReady(version)
		}
		if m.Result != nil && request.Method == "tools/list" {
			m.Result = s.link.holder.Listed(m.Result)
		}
		if _, canceled := errors.AsType[*cancellation](context.Cause(ctx)); canceled {
			m = message{}
		}
		reply(m)
		cancel(nil)
	}, nil
}

func (s *session) cancel(params toolcall.Object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for cancel, id := range s.requests {
		if id == string(params["requestId"]) {
			(*cancel)(&cancellation{params})
		}
	}
}

func (s *session) setReady(version jsontext.Value) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.version = version
	select {
	case <-s.ready:
	default:
		close(s.ready)
	}
}

// server returns the session's server for the holder.
func (s *session) server(version jsontext.Value, about func(message)) toolcall.Server {
	return func(ctx context.Context, method string, params toolcall.Object) (jsontext.Value, error) {
		open := s.keepOpen(ctx)
		if !open && s.fallback != nil {
			return s.fallback(ctx, method, params)
		}
		if !open || method == "tools/call" && !s.link.questions.awaitRoots(ctx) {
			return nil, toolcall.ErrNotSent
		}
		return s.link.call(ctx, method, withVersion(params, version), about)
	}
}

// withVersion returns a copy of params for a server that needs no initialize. Without a version, it adds nothing.
func withVersion(params toolcall.Object, version jsontext.Value) toolcall.Object {
	params = maps.Clone(params)
	if meta := toolcall.Members(params["_meta"]); version != nil && meta[toolcall.MetaVersion] == nil {
		meta[toolcall.MetaVersion] = version
		meta[toolcall.MetaProtocol+"clientCapabilities"] = []byte("{}")
		params["_meta"] = toolcall.JSON(meta)
	}
	return params
}

// keepOpen makes close wait until ctx ends, and reports false if the session has ended. One call of a tool can take
// several requests, which the holder sends with one context.
func (s *session) keepOpen(ctx context.Context) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.link.open.Err() != nil {
		return false
	}
	s.calls++
	context.AfterFunc(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.calls--
	})
	return true
}

// readyServer returns the server of a session that is ready, for calls that no request of its client waits for.
func (s *session) readyServer() toolcall.Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.server(s.version, func(m message) { s.link.unasked(m) })
}

// longestSilence is how long approved calls wait for a client that doesn't connect.
const longestSilence = 5 * time.Second

// awaitClient reports whether the client has made the session ready. It waits while the client connects.
func (s *session) awaitClient(ctx context.Context) bool {
	for {
		select {
		case <-s.ready:
			return true
		default:
		}
		s.mu.Lock()
		silent := s.greeting == 0 && time.Since(s.greeted) > longestSilence
		s.mu.Unlock()
		if silent || !wait.Sleep(ctx, pollEvery) {
			return false
		}
	}
}

// close ends the session after the tools that run.
func (s *session) close() {
	s.link.leave()
	for !s.closeIfIdle() {
		time.Sleep(pollEvery)
	}
	s.link.transport.close()
}

func (s *session) closeIfIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = s.calls == 0
	return s.closed
}
