package mcpproxy

import (
	"net/http"
	"slices"
	"sync"
	"time"
)

// streams are the open HTTP responses of one client. The zero value has none.
type streams struct {
	mu     sync.Mutex
	open   []*responder // the newest last
	unseen []message    // requests of the server that came while none was open
}

// attach adds a response until detach, and sends it the questions that the client hasn't seen.
func (s *streams) attach(l *link, out *responder) (detach func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = append(s.open, out)
	s.unseen = slices.DeleteFunc(s.unseen, func(m message) bool { return !l.questions.waits(m) || out.write(m) })
	return func() {
		out.close()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.open = slices.DeleteFunc(s.open, func(other *responder) bool { return other == out })
	}
}

// unasked takes a message of the server that has no stream of its own. It takes each request.
func (s *streams) unasked(l *link, m message) bool {
	known := l.knownAnswer(m.Method) != nil
	switch {
	case s.write(l, m, m.isRequest() && !known):
		return true
	case m.isRequest():
		l.answerForClient(m.ID, m.Method)
		return true
	}
	return false
}

// write sends a message on the stream of a GET. A request can also use that of any POST. If none is open, and keep
// is set, the message waits for the next one.
func (s *streams) write(l *link, m message, keep bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, out := range slices.Backward(s.open) {
		if out.listens && out.write(m) {
			return true
		}
	}
	for _, out := range slices.Backward(s.open) {
		if m.isRequest() && out.write(m) {
			return true
		}
	}
	if keep {
		s.unseen = slices.DeleteFunc(s.unseen, func(m message) bool { return !l.questions.waits(m) })
		s.unseen = append(s.unseen, m)
	}
	return keep
}

// responder writes messages to an HTTP response, until the request's response or close.
type responder struct {
	w         http.ResponseWriter
	request   *http.Request
	listens   bool // it answers a GET
	stateless bool // the client needs no initialize, and wants HTTP statuses for errors

	mu      sync.Mutex
	started bool
	closed  bool
}

func (r *responder) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// write reports whether it sent a message. For the zero value, it sends only a comment.
func (r *responder) write(m message) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || r.request.Context().Err() != nil {
		return false
	}
	r.closed = m.Method == "" && m.ID != nil // clients stop reading after the response
	control := http.NewResponseController(r.w)
	_ = control.SetWriteDeadline(time.Now().Add(longestTransfer))
	defer control.SetWriteDeadline(time.Time{})
	if status := statusOf(m); status != http.StatusOK && r.stateless && !r.started {
		respond(r.w, status, m)
		return control.Flush() == nil
	}
	r.w.Header().Set("Content-Type", eventStream)
	r.w.Header().Set("Cache-Control", "no-store")
	r.w.Header().Set("X-Accel-Buffering", "no")
	r.started = true
	_, _ = r.w.Write(r.event(m)) // Flush returns the error too
	return control.Flush() == nil
}

func (r *responder) event(m message) []byte {
	if m.Method == "" && m.ID == nil {
		return []byte(":\n\n")
	}
	fields := "event: message\ndata: "
	if !r.stateless { // MCP 2025-11-25 wants a server to say how soon a client may connect again
		fields = "retry: 1000\n" + fields
	}
	return slices.Concat([]byte(fields), m.line(), []byte("\n"))
}

// keepAliveEvery is below the minute after which reverse proxies drop a silent response.
const keepAliveEvery = 15 * time.Second

// await keeps the response alive until done is closed or the client leaves.
func (r *responder) await(done <-chan struct{}) {
	ticker := time.NewTicker(keepAliveEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			r.write(message{})
		case <-done:
			return
		case <-r.request.Context().Done():
			return
		}
	}
}
