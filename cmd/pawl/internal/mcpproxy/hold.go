package mcpproxy

import (
	"context"
	"sync"
	"time"

	"github.com/pawl-go/pawl/internal/toolcall"
)

// hold gives a call to the holder, unless its tool is free.
func (s *session) hold(ctx context.Context, m message, p place, reply func(message)) {
	holder := s.link.holder
	progress := toolcall.NewProgress(m.Params, func(params toolcall.Object) {
		if ctx.Err() == nil { // otherwise, the client has forgotten the token
			reply(message{Method: "notifications/progress", Params: params})
		}
	})
	server := s.server(m.meta()[toolcall.MetaVersion], func(about message) {
		switch {
		case about.Method == "notifications/progress":
			progress.Send(about.Params)
		case ctx.Err() == nil:
			reply(about)
		default:
			s.link.unasked(about)
		}
	})
	p.await()
	defer p.leave()
	free, err := holder.Free(ctx, server, toolcall.Read[string](m.Params["name"]))
	if err != nil {
		reply(failure(m.ID, err))
		return
	}
	if free {
		s.link.start(ctx, m, reply)
		return
	}
	result, err := holder.Call(ctx, toolcall.Call{
		Params:   m.Params,
		Server:   server,
		Client:   s.clientOf(m),
		Progress: progress,
		Asked:    p.leave,
	})
	if err != nil {
		reply(failure(m.ID, err))
		return
	}
	reply(message{ID: m.ID, Result: result})
}

// clientOf returns the client that sent a request.
func (s *session) clientOf(m message) toolcall.Client {
	if info := m.meta()[toolcall.MetaProtocol+"clientInfo"]; info != nil {
		return toolcall.Read[toolcall.Client](info)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.client
}

// line makes calls ask in the order in which they arrived. A model often writes several in one turn, and the host sends
// them without waiting for the results. The zero value is empty.
type line struct {
	mu   sync.Mutex
	last chan struct{} // is closed when the newest call leaves
}

// place is one call's place in a line.
type place struct {
	ahead chan struct{} // nil for the first
	leave func()        // can be called more than once
}

// longestLine ends the wait for earlier calls, so that a store that hangs doesn't add up their timeouts.
const longestLine = 10 * time.Second

func (l *line) join() place {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := make(chan struct{})
	p := place{ahead: l.last, leave: sync.OnceFunc(func() { close(left) })}
	l.last = left
	return p
}

func (p place) await() {
	if p.ahead == nil {
		return
	}
	select {
	case <-p.ahead:
	case <-time.After(longestLine):
	}
}
