package mcpproxy

import (
	"context"
	"errors"
	"maps"
	"sync"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/toolcall"
)

// mostRequests of one session can be open at the same time.
const mostRequests = 1000

// session passes the messages of a client to a link, except the calls that must wait.
type session struct {
	link     *link
	fallback toolcall.Server // runs a call that is approved after the session has ended; can be nil
	ready    chan struct{}   // is closed when the server takes requests
	calls    sync.RWMutex    // is read-locked by each request of the holder, so that close waits for a tool that runs
	line     line

	mu       sync.Mutex
	client   toolcall.Client // from initialize
	version  jsontext.Value  // of a client that names it in each request
	requests map[*context.CancelCauseFunc]string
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
		fallthrough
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
	version := request.meta()[toolcall.MetaVersion]
	return ctx, func(m message) {
		if m.Method != "" {
			reply(m)
			return
		}
		s.mu.Lock()
		delete(s.requests, &cancel)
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
		if s.link.open.Err() != nil && s.fallback != nil {
			return s.fallback(ctx, method, params)
		}
		s.calls.RLock()
		defer s.calls.RUnlock()
		params = maps.Clone(params)
		if meta := toolcall.Members(params["_meta"]); version != nil && meta[toolcall.MetaVersion] == nil {
			meta[toolcall.MetaVersion], meta[toolcall.MetaProtocol+"clientCapabilities"] = version, []byte("{}")
			params["_meta"] = toolcall.JSON(meta)
		}
		return s.link.call(ctx, method, params, about)
	}
}

// whenReady is the server for the calls of an earlier process.
func (s *session) whenReady(ctx context.Context, method string, params toolcall.Object) (jsontext.Value, error) {
	select {
	case <-s.ready:
	case <-ctx.Done():
		return nil, toolcall.ErrNotSent
	}
	s.mu.Lock()
	version := s.version
	s.mu.Unlock()
	return s.server(version, func(m message) { s.link.unasked(m) })(ctx, method, params)
}

func (s *session) close() {
	s.calls.Lock()
	defer s.calls.Unlock()
	s.link.transport.close()
}
