package mcpproxy

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/pawl-go/pawl/internal/toolcall"
	"github.com/pawl-go/pawl/internal/wait"
)

// maxOpenRequests limits a session's concurrent requests, in each direction.
const maxOpenRequests = 1000

// A session forwards a client's messages to the MCP server over a connection, except for tool calls that require
// approval, which go to the holder. The holder later sends the approved calls over the same connection, so closing the
// session waits for those that are running.
type session struct {
	conn     *serverConn
	fallback toolcall.Server // runs a call that is approved after the session has ended; can be nil
	ready    chan struct{}   // closed once the server is initialized
	arrivals arrivalQueue

	mu             sync.Mutex
	client         toolcall.Client                     // from initialize
	version        jsontext.Value                      // protocol version of a stateless client, or nil
	capabilities   jsontext.Value                      // from a stateless client's latest request, or nil
	requests       map[*context.CancelCauseFunc]string // each open request's ID, by its cancel function
	openHandshakes int                                 // initialize and server/discover requests in flight
	lastHandshake  time.Time                           // when the last one ended, or else when the session began
	activeCalls    int                                 // holder requests that close must wait for
	closed         bool
}

// handle dispatches a client's message, and returns without waiting for its response. For a request, reply receives the
// server's related messages, and finally the response. The response is the zero message if the client canceled the
// request.
func (s *session) handle(ctx context.Context, m message, reply func(message)) error {
	switch {
	case m.Method == "notifications/cancelled":
		s.cancelRequest(m.Params)
		return nil
	case m.Method == "notifications/initialized":
		defer s.setReady(nil)
		return s.conn.transport.send(ctx, m)
	case m.Method == "":
		return s.conn.forwardResponse(ctx, m)
	case !m.isRequest():
		return s.conn.transport.send(ctx, m)
	}
	ctx, reply, err := s.trackRequest(ctx, m, reply)
	switch {
	case err != nil:
		reply(errorResponse(m.ID, err))
	case m.Method == "tools/call" && !s.conn.holder.IsKnownExempt(toolcall.DecodeOrZero[string](m.Params["name"])):
		go s.holdCall(ctx, m, s.arrivals.join(), reply) // ends by calling reply, which handle's caller awaits
	default:
		s.conn.forwardRequest(ctx, m, reply)
	}
	return nil
}

// trackRequest registers a request, so that the client can cancel it. It returns the request's context, and a wrapper
// for reply that unregisters the request, rewrites tool lists, and suppresses the response after a cancellation.
func (s *session) trackRequest(
	ctx context.Context, request message, reply func(message),
) (context.Context, func(message), error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.requests) >= maxOpenRequests {
		return ctx, reply, invalidRequestf("at most %d requests can be open at the same time", maxOpenRequests)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	s.requests[&cancel] = string(request.ID)
	if request.Method == "initialize" {
		s.client = toolcall.DecodeOrZero[toolcall.Client](request.Params["clientInfo"])
	}
	isHandshake := request.Method == "initialize" || request.Method == "server/discover"
	if isHandshake {
		s.openHandshakes++
	}
	meta := request.meta()
	version := meta[toolcall.MetaVersion]
	if version != nil {
		s.capabilities = meta[toolcall.MetaCapabilities]
	}
	return ctx, func(m message) {
		if m.Method != "" {
			reply(m)
			return
		}
		s.mu.Lock()
		delete(s.requests, &cancel)
		if isHandshake {
			s.openHandshakes--
			s.lastHandshake = time.Now()
		}
		s.mu.Unlock()
		if m.Result != nil && version != nil {
			s.setReady(version)
		}
		if m.Result != nil && request.Method == "tools/list" {
			m.Result = s.conn.holder.RewriteToolList(m.Result)
		}
		if _, canceled := errors.AsType[*cancellation](context.Cause(ctx)); canceled {
			m = message{}
		}
		reply(m)
		cancel(nil)
	}, nil
}

func (s *session) cancelRequest(params toolcall.Object) {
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
	if !s.isReady() {
		close(s.ready)
	}
}

func (s *session) isReady() bool {
	select {
	case <-s.ready:
		return true
	default:
		return false
	}
}

// server returns the function through which the holder sends requests in this session. After the session has ended,
// that function uses the fallback, or returns ErrNotSent.
func (s *session) server(version jsontext.Value, onRelated func(message)) toolcall.Server {
	return func(ctx context.Context, method string, params toolcall.Object) (jsontext.Value, error) {
		open := s.keepOpen(ctx)
		if !open && s.fallback != nil {
			return s.fallback(ctx, method, params)
		}
		if !open || method == "tools/call" && !s.conn.serverRequests.awaitRoots(ctx) {
			return nil, toolcall.ErrNotSent
		}
		if method == "tools/call" {
			// Calls that have already arrived must be stored before this outcome, to be queued behind it [T5].
			defer s.arrivals.awaitAll()
		}
		return s.conn.call(ctx, method, s.withVersion(params, version), onRelated)
	}
}

// withVersion returns a copy of params with the _meta fields that a stateless request needs, including the connected
// client's capabilities. It adds nothing if version is nil.
func (s *session) withVersion(params toolcall.Object, version jsontext.Value) toolcall.Object {
	s.mu.Lock()
	defer s.mu.Unlock()
	params = maps.Clone(params)
	if meta := toolcall.Fields(params["_meta"]); version != nil && meta[toolcall.MetaVersion] == nil {
		meta[toolcall.MetaVersion] = version
		meta[toolcall.MetaCapabilities] = toolcall.WithoutTasks(toolcall.Fields(s.capabilities))
		params["_meta"] = toolcall.JSON(meta)
	}
	return params
}

// keepOpen makes close wait until ctx ends. It returns false if the session has already ended. All requests of one tool
// call share a context, so the session can't close between them.
func (s *session) keepOpen(ctx context.Context) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.conn.lifetime.Err() != nil {
		return false
	}
	s.activeCalls++
	context.AfterFunc(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.activeCalls--
	})
	return true
}

// readyServer returns the server of an initialized session, for calls that no client request is waiting for.
func (s *session) readyServer() toolcall.Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.server(s.version, func(m message) { s.conn.onUnsolicited(m) })
}

// clientConnectTimeout is how long approved calls wait for an idle client to initialize its session.
const clientConnectTimeout = 5 * time.Second

// awaitClient waits until the client has initialized the session. It returns false if ctx ends, or if no handshake has
// been in flight for clientConnectTimeout.
func (s *session) awaitClient(ctx context.Context) bool {
	for !s.isReady() {
		s.mu.Lock()
		silent := s.openHandshakes == 0 && time.Since(s.lastHandshake) > clientConnectTimeout
		s.mu.Unlock()
		if silent || !wait.Sleep(ctx, pollInterval) {
			return false
		}
	}
	return true
}

// close waits for the session's running approved calls, and then closes its transport.
func (s *session) close() {
	s.conn.holder.Disconnected(s)
	s.conn.detachClient()
	for !s.closeIfIdle() {
		time.Sleep(pollInterval)
	}
	s.conn.transport.close()
}

func (s *session) closeIfIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = s.activeCalls == 0
	return s.closed
}
