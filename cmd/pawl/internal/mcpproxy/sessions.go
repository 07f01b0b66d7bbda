package mcpproxy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/toolcall"
)

// mostSessions can be open at the same time. With a command, each is a process.
const mostSessions = 32

// The IDs of sessions that no client can name, because a header can't have a line break.
const (
	sharedSession = "\nshared" // of all clients that need no initialize
	ownSession    = "\nown"    // for approved calls without a client; the roots that the server gets follow
)

// sessions are those of the clients over HTTP, and the proxy's own.
type sessions struct {
	holder *toolcall.Holder
	target Target
	work   sync.WaitGroup

	mu  sync.Mutex
	all []*webSession // the least recently used first
}

// webSession is a session with an ID.
type webSession struct {
	*session
	id      string
	users   int // under sessions.mu
	streams streams
}

var errNoSession = errors.New("this session has ended; initialize a new one")

// use returns a session, which isn't closed for lack of room until release.
func (all *sessions) use(id string, create bool) (s *webSession, release func(), err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.drop(func(s *webSession) bool { return s.link.open.Err() != nil })
	switch i := slices.IndexFunc(all.all, func(s *webSession) bool { return s.id == id }); {
	case i >= 0:
		s = all.all[i]
		all.all = slices.Delete(all.all, i, i+1)
	case !create:
		return nil, nil, errNoSession
	case len(all.all) >= mostSessions && !all.makeRoom() && !strings.HasPrefix(id, ownSession):
		return nil, nil, fmt.Errorf("%d sessions are in use, which is the limit; close a client", mostSessions)
	default:
		if s, err = all.create(id); err != nil {
			return nil, nil, err
		}
	}
	all.all = append(all.all, s)
	s.users++
	return s, func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		s.users--
	}, nil
}

func (all *sessions) create(id string) (_ *webSession, err error) {
	s := &webSession{id: id}
	if text, own := strings.CutPrefix(id, ownSession); own {
		var roots jsontext.Value
		if text != "" {
			roots = []byte(text)
		}
		if s.session, err = all.target.connect(all.holder, nil, roots); err != nil {
			return nil, err
		}
		all.work.Go(s.greet)
		return s, nil
	}
	unasked := s.streams.unasked
	if id == sharedSession { // a response to the server couldn't name this session
		unasked = nil
	}
	if s.session, err = all.target.connect(all.holder, unasked, nil); err != nil {
		return nil, err
	}
	s.fallback = oncePerCall(func(ctx context.Context) (toolcall.Server, error) {
		return all.withoutClient(ctx, s.link.questions.lastRoots())
	})
	return s, nil
}

// makeRoom closes the session that has been idle for the longest time. Many clients never end their sessions.
func (all *sessions) makeRoom() (found bool) {
	all.drop(func(s *webSession) bool {
		first := !found && s.users == 0
		found = found || first
		return first
	})
	return found
}

// drop closes sessions. Its caller holds the lock.
func (all *sessions) drop(which func(*webSession) bool) {
	all.all = slices.DeleteFunc(all.all, func(s *webSession) bool {
		if !which(s) {
			return false
		}
		all.work.Go(s.close)
		return true
	})
}

// end closes one session, or all for nil.
func (all *sessions) end(one *webSession) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.drop(func(s *webSession) bool { return one == nil || s == one })
}

// leave makes the proxy answer for all clients.
func (all *sessions) leave() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, s := range all.all {
		all.work.Go(s.link.leave)
	}
}

// latestRoots returns the roots of the most recent client that has given some, or nil.
func (all *sessions) latestRoots() jsontext.Value {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, s := range slices.Backward(all.all) {
		if roots := s.link.questions.lastRoots(); roots != nil && !strings.HasPrefix(s.id, ownSession) {
			return roots
		}
	}
	return nil
}

// withoutClient returns the server of a session of the proxy's own, for use until ctx ends. roots can be nil.
func (all *sessions) withoutClient(ctx context.Context, roots jsontext.Value) (toolcall.Server, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	s, release, err := all.use(ownSession+string(roots), true)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, release)
	select {
	case <-s.ready:
		return s.readyServer(), nil
	case <-s.link.open.Done():
		return nil, context.Cause(s.link.open)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// oncePerCall returns a server that sends all requests of one call to the server that choose returned for the first.
// No other server knows the call's task or question.
func oncePerCall(choose func(context.Context) (toolcall.Server, error)) toolcall.Server {
	var chosen sync.Map // by the call's context
	return func(ctx context.Context, method string, params toolcall.Object) (jsontext.Value, error) {
		if server, ok := chosen.Load(ctx); ok {
			return server.(toolcall.Server)(ctx, method, params)
		}
		server, err := choose(ctx)
		if err != nil {
			return nil, notSent(err)
		}
		chosen.Store(ctx, server)
		context.AfterFunc(ctx, func() { chosen.Delete(ctx) })
		return server(ctx, method, params)
	}
}

// notSent returns the error of a request that didn't leave because of another error.
func notSent(cause error) error {
	if errors.Is(cause, toolcall.ErrNotSent) {
		return cause
	}
	return fmt.Errorf("%w: %w", toolcall.ErrNotSent, cause)
}

// longestStart limits the start of the proxy's own session. A launcher can have to download the server first.
const longestStart = 2 * time.Minute

// greet makes a session without a client ready, or ends it.
func (s *session) greet() {
	ctx, cancel := context.WithTimeout(s.link.open, longestStart)
	defer cancel()
	const greeting = `{"protocolVersion": "2025-11-25", "capabilities": {}, "clientInfo": {"name": "pawl", "version": "1"}}`
	params := toolcall.Members([]byte(greeting))
	if s.link.questions.lastRoots() != nil {
		params["capabilities"] = []byte(`{"roots": {}}`)
	}
	ignore := func(message) {}
	_, err := s.link.call(ctx, "initialize", params, ignore)
	if err == nil {
		_ = s.handle(ctx, message{Method: "notifications/initialized"}, nil) // the next request shows a failure
		return
	}
	version := toolcall.JSON(statelessSince)
	if _, err := s.link.call(ctx, "server/discover", withVersion(toolcall.Object{}, version), ignore); err != nil {
		s.link.end(err)
		return
	}
	s.setReady(version)
}
