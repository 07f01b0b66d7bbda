package mcpproxy

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl/internal/toolcall"
)

// maxSessions limits the open sessions, because each is a separate process if the server is a command. The proxy's own
// sessions can exceed the limit.
const maxSessions = 32

// Reserved session IDs. A client can't send them, because an HTTP header can't contain a line break.
const (
	sharedSession    = "\nshared" // shared by all stateless clients
	ownSessionPrefix = "\nown"    // for approved calls without a client; the session's roots are appended

	usedSession = ownSessionPrefix + "\nused" // has run a tool call, and is never acquired again
)

// A sessionPool contains the sessions of HTTP clients, and the proxy's own sessions, which run approved calls when no
// client is connected. When it is full, it evicts the least recently used idle session.
type sessionPool struct {
	holder     *toolcall.Holder
	target     Target
	goroutines sync.WaitGroup

	mu       sync.Mutex
	sessions []*pooledSession // least recently used first
}

// A pooledSession is a session in a sessionPool.
type pooledSession struct {
	*session
	id      string
	refs    int // unreleased acquireSession calls; guarded by sessionPool.mu
	streams clientStreams
}

var errNoSession = errors.New("this session has ended; initialize a new one")

// acquireSession returns the session with this ID, and protects it from eviction until release is called. If there is
// no such session, it creates one if create is set, and otherwise returns errNoSession.
func (pool *sessionPool) acquireSession(id string, create bool) (s *pooledSession, release func(), err error) {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	pool.closeMatching(func(s *pooledSession) bool { return s.conn.lifetime.Err() != nil })
	switch i := slices.IndexFunc(pool.sessions, func(s *pooledSession) bool { return s.id == id }); {
	case i >= 0:
		s = pool.sessions[i]
		pool.sessions = slices.Delete(pool.sessions, i, i+1)
	case !create:
		return nil, nil, errNoSession
	case len(pool.sessions) >= maxSessions && !pool.evictIdleSession() && !strings.HasPrefix(id, ownSessionPrefix):
		return nil, nil, fmt.Errorf("%d sessions are in use, which is the limit; close a client", maxSessions)
	default:
		if s, err = pool.createSession(id); err != nil {
			return nil, nil, err
		}
	}
	pool.sessions = append(pool.sessions, s)
	s.refs++
	return s, func() {
		pool.mu.Lock()
		defer pool.mu.Unlock()
		s.refs--
	}, nil
}

func (pool *sessionPool) createSession(id string) (_ *pooledSession, err error) {
	s := &pooledSession{id: id}
	target := pool.target
	target.logsExit = true
	if text, own := strings.CutPrefix(id, ownSessionPrefix); own {
		var roots jsontext.Value
		if text != "" {
			roots = []byte(text)
		}
		if s.session, err = target.connect(pool.holder, nil, roots); err != nil {
			return nil, err
		}
		pool.goroutines.Go(s.initializeWithoutClient)
		return s, nil
	}
	unsolicited := s.streams.sendUnsolicited
	if id == sharedSession { // a client's response couldn't identify this session, so the proxy responds itself
		unsolicited = nil
	}
	if s.session, err = target.connect(pool.holder, unsolicited, nil); err != nil {
		return nil, err
	}
	s.fallback = pinServerPerCall(func(ctx context.Context) (toolcall.Server, error) {
		return pool.serverWithoutClient(ctx, s.conn.serverRequests.lastRoots())
	})
	return s, nil
}

// evictIdleSession closes the least recently used idle session, if any. Many clients never end their sessions.
func (pool *sessionPool) evictIdleSession() (found bool) {
	pool.closeMatching(func(s *pooledSession) bool {
		first := !found && s.refs == 0
		found = found || first
		return first
	})
	return found
}

// closeMatching removes the matching sessions, and closes them in the background. The caller must hold mu.
func (pool *sessionPool) closeMatching(which func(*pooledSession) bool) {
	pool.sessions = slices.DeleteFunc(pool.sessions, func(s *pooledSession) bool {
		if !which(s) {
			return false
		}
		pool.goroutines.Go(s.close)
		return true
	})
}

// closeSessions closes the given session, or every session if only is nil.
func (pool *sessionPool) closeSessions(only *pooledSession) {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	pool.closeMatching(func(s *pooledSession) bool { return only == nil || s == only })
}

// detachClients makes the proxy respond to the server's requests on behalf of every client.
func (pool *sessionPool) detachClients() {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	for _, s := range pool.sessions {
		pool.goroutines.Go(s.conn.detachClient)
	}
}

// latestRoots returns the roots (exposed directories) of the most recently active client that sent any, or nil.
func (pool *sessionPool) latestRoots() jsontext.Value {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	for _, s := range slices.Backward(pool.sessions) {
		if roots := s.conn.serverRequests.lastRoots(); roots != nil && !strings.HasPrefix(s.id, ownSessionPrefix) {
			return roots
		}
	}
	return nil
}

// serverForAdoptedCall returns the server for a call that another process received. It prefers the stateless clients'
// session, so that the tool can ask them questions. Any other client's session has state of its own.
func (pool *sessionPool) serverForAdoptedCall(ctx context.Context) (toolcall.Server, error) {
	if s, release, err := pool.acquireSession(sharedSession, false); err == nil {
		context.AfterFunc(ctx, release)
		if s.isReady() {
			return s.readyServer(), nil
		}
	}
	return pool.serverWithoutClient(ctx, pool.latestRoots())
}

// serverWithoutClient returns the server of the proxy's own session with these roots, and starts that session if
// necessary. The server is valid until ctx ends. roots can be nil.
func (pool *sessionPool) serverWithoutClient(ctx context.Context, roots jsontext.Value) (toolcall.Server, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	s, release, err := pool.acquireSession(ownSessionPrefix+string(roots), true)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, release)
	select {
	case <-s.ready:
		return pool.serverForOneCall(s), nil
	case <-s.conn.lifetime.Done():
		return nil, context.Cause(s.conn.lifetime)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// serverForOneCall returns the server of one of the proxy's own sessions, which ends with its first tool call. The next
// call can be another agent's, and the server can hold a lock that a client's session needs [T6].
func (pool *sessionPool) serverForOneCall(s *pooledSession) toolcall.Server {
	server := s.readyServer()
	return func(ctx context.Context, method string, params toolcall.Object) (jsontext.Value, error) {
		if method == "tools/call" {
			pool.mu.Lock()
			s.id = usedSession
			pool.mu.Unlock()
			context.AfterFunc(ctx, func() { pool.closeSessions(s) })
		}
		return server(ctx, method, params)
	}
}

// pinServerPerCall returns a server that calls choose once per tool call, and sends all of that call's requests to the
// chosen server. No other session has the state of the call's task or request for input.
func pinServerPerCall(choose func(context.Context) (toolcall.Server, error)) toolcall.Server {
	var chosen sync.Map // by the call's context
	return func(ctx context.Context, method string, params toolcall.Object) (jsontext.Value, error) {
		if server, ok := chosen.Load(ctx); ok {
			return server.(toolcall.Server)(ctx, method, params)
		}
		server, err := choose(ctx)
		if err != nil {
			return nil, wrapNotSent(err)
		}
		chosen.Store(ctx, server)
		context.AfterFunc(ctx, func() { chosen.Delete(ctx) })
		return server(ctx, method, params)
	}
}

// wrapNotSent marks cause as an error that occurred before any of the request was sent.
func wrapNotSent(cause error) error {
	if errors.Is(cause, toolcall.ErrNotSent) {
		return cause
	}
	return fmt.Errorf("%w: %w", toolcall.ErrNotSent, cause)
}

// startupTimeout limits the initialization of the proxy's own session. It is long because a launcher such as npx may
// have to download the server first.
const startupTimeout = 2 * time.Minute

// initializeWithoutClient performs the handshake for one of the proxy's own sessions. It tries initialize, and then the
// stateless server/discover. If both fail, it shuts down the connection.
func (s *session) initializeWithoutClient() {
	ctx, cancel := context.WithTimeout(s.conn.lifetime, startupTimeout)
	defer cancel()
	const initParams = `{"protocolVersion": "2025-11-25", "capabilities": {}, ` +
		`"clientInfo": {"name": "pawl", "version": "1"}}`
	params := toolcall.Fields([]byte(initParams))
	if s.conn.serverRequests.lastRoots() != nil {
		params["capabilities"] = []byte(`{"roots": {}}`)
	}
	ignore := func(message) {}
	_, err := s.conn.call(ctx, "initialize", params, ignore)
	if err == nil {
		s.conn.serverRequests.expectRootsRequest()
		_ = s.handle(ctx, message{Method: "notifications/initialized"}, nil) // a failure surfaces in the next request
		return
	}
	version := toolcall.JSON(statelessSince)
	if _, err := s.conn.call(ctx, "server/discover", s.withVersion(toolcall.Object{}, version), ignore); err != nil {
		s.conn.shutDown(err)
		return
	}
	s.setReady(version)
}
