package mcpproxy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/toolcall"
)

// mostSessions can be open at the same time. With a command, each is a process.
const mostSessions = 32

// The IDs of two sessions that no client can name, because a header can't have a line break.
const (
	sharedSession = "\nshared" // of all clients that need no initialize
	ownSession    = "\nown"    // for approved calls whose sessions have ended
)

// sessions are those of the clients over HTTP.
type sessions struct {
	holder  *toolcall.Holder
	target  Target
	closing sync.WaitGroup

	mu  sync.Mutex
	all []*webSession // the least recently used first
}

// webSession is a session with an ID.
type webSession struct {
	*session
	id       string
	users    int // under sessions.mu
	listener responder
	greet    sync.Mutex
}

var errNoSession = errors.New("this session has ended; initialize a new one")

// use returns a session, which isn't closed for lack of room until release.
func (all *sessions) use(id string, create bool) (_ *webSession, release func(), err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.drop(func(s *webSession) bool { return s.link.open.Err() != nil })
	s := &webSession{id: id}
	switch i := slices.IndexFunc(all.all, func(s *webSession) bool { return s.id == id }); {
	case i >= 0:
		s = all.all[i]
		all.all = slices.Delete(all.all, i, i+1)
	case !create:
		return nil, nil, errNoSession
	case len(all.all) >= mostSessions && id != ownSession && !all.makeRoom():
		return nil, nil, fmt.Errorf("%d sessions are in use, which is the limit; close a client", mostSessions)
	default:
		if s.session, err = all.target.connect(all.holder, s.unasked); err != nil {
			return nil, nil, err
		}
		if id != ownSession {
			s.fallback = all.withoutClient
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
		all.closing.Go(s.close)
		return true
	})
}

// end closes one session, or all for nil.
func (all *sessions) end(one *webSession) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.drop(func(s *webSession) bool { return one == nil || s == one })
}

func (s *webSession) unasked(l *link, m message) bool {
	if s.id != ownSession {
		return s.listener.write(m)
	}
	if m.Method == "ping" {
		_ = l.transport.send(l.open, message{ID: m.ID, Result: []byte("{}")})
	} else if m.isRequest() {
		_ = l.transport.send(l.open, failure(m.ID, errors.New("the client of this call has left")))
	}
	return true
}

// withoutClient sends a request in a session of the proxy's own.
func (all *sessions) withoutClient(ctx context.Context, method string, params toolcall.Object) (jsontext.Value, error) {
	s, release, err := all.use(ownSession, true)
	if err != nil {
		return nil, toolcall.ErrNotSent
	}
	defer release()
	if s.initialize(ctx) != nil {
		return nil, toolcall.ErrNotSent
	}
	return s.whenReady(ctx, method, params)
}

func (s *webSession) initialize(ctx context.Context) error {
	s.greet.Lock()
	defer s.greet.Unlock()
	select {
	case <-s.ready:
		return nil
	default:
	}
	const greeting = `{"protocolVersion": "2025-11-25", "capabilities": {}, "clientInfo": {"name": "pawl", "version": "1"}}`
	ignore := func(message) {}
	if _, err := s.link.call(ctx, "initialize", toolcall.Members([]byte(greeting)), ignore); err == nil {
		return s.handle(ctx, message{Method: "notifications/initialized"}, nil)
	}
	version := toolcall.JSON("2026-07-28") // the first one without initialize
	_, err := s.server(version, ignore)(ctx, "server/discover", toolcall.Object{})
	if err == nil {
		s.setReady(version)
	}
	return err
}
