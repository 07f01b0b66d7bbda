package mcpproxy

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl/internal/toolcall"
)

// longestTransfer limits how long a client may take to send or read one message.
const longestTransfer = 30 * time.Second

// Listen serves clients over streamable HTTP until ctx ends. It starts and closes the holder. A client needs one of the bearer tokens.
// If there are none, it must be a program on this host.
func Listen(ctx context.Context, h *toolcall.Holder, t Target, l net.Listener, tokens []string) error {
	f := &front{sessions: sessions{holder: h, target: t}}
	for _, token := range tokens {
		f.tokens = append(f.tokens, sha256.Sum256([]byte("Bearer "+token)))
	}
	h.Start(f.withoutClient)
	server := &http.Server{Handler: f, ReadHeaderTimeout: longestTransfer, IdleTimeout: 620 * time.Second}
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	err := server.Serve(l)
	if ctx.Err() != nil {
		err = nil
	}
	err = cmp.Or(err, h.Close())
	f.end(nil) // which ends the streams
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*grace)
	defer cancel()
	if server.Shutdown(last) != nil {
		_ = server.Close()
	}
	f.end(nil)
	f.closing.Wait()
	return err
}

// front is the proxy's own streamable HTTP.
type front struct {
	sessions
	tokens [][sha256.Size]byte
}

func (f *front) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	host := (&url.URL{Host: r.Host}).Hostname()
	switch {
	case f.tokens != nil && !slices.Contains(f.tokens, sha256.Sum256([]byte(r.Header.Get("Authorization")))):
		w.Header().Set("WWW-Authenticate", "Bearer")
		respond(w, http.StatusUnauthorized, failure(nil, invalid("send the token of --token-file in the header Authorization, after Bearer")))
	case r.Header.Get("Origin") != "" || f.tokens == nil && host != "localhost" && !net.ParseIP(host).IsLoopback():
		respond(w, http.StatusForbidden, failure(nil, invalid("web pages can't use this proxy, and other hosts need --token-file")))
	case r.Method == http.MethodPost:
		f.post(w, r)
	case r.Header.Get(sessionHeader) != "" && (r.Method == http.MethodGet || r.Method == http.MethodDelete):
		f.listenOrEnd(w, r)
	default:
		w.Header().Set("Allow", http.MethodPost)
		respond(w, http.StatusMethodNotAllowed, failure(nil, invalid("this address is for MCP clients that use streamable HTTP")))
	}
}

func (f *front) listenOrEnd(w http.ResponseWriter, r *http.Request) {
	s, release, err := f.use(r.Header.Get(sessionHeader), false)
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	defer release()
	if r.Method == http.MethodDelete {
		f.end(s)
		w.WriteHeader(http.StatusNoContent)
		return
	}
	defer s.listener.attach(w)()
	s.listener.write(message{})
	select {
	case <-r.Context().Done():
	case <-s.link.open.Done():
	}
}

func (f *front) post(w http.ResponseWriter, r *http.Request) {
	m, err := readMessage(w, r)
	id, create := r.Header.Get(sessionHeader), true
	switch {
	case err != nil:
	case m.Method == "initialize" && m.isRequest():
		id = rand.Text()
		w.Header().Set(sessionHeader, id)
	case id != "":
		create = false
	case !m.isRequest(): // without a session, it could be about another client's request
		w.WriteHeader(http.StatusAccepted)
		return
	case m.meta()[toolcall.MetaVersion] == nil:
		err = invalid("send initialize first, and then its header %s with each message", sessionHeader)
	}
	if err != nil {
		respond(w, http.StatusBadRequest, failure(m.ID, err))
		return
	}
	switch s, release, err := f.use(cmp.Or(id, sharedSession), create); {
	case errors.Is(err, errNoSession):
		http.Error(w, err.Error(), http.StatusNotFound)
	case err != nil:
		respond(w, http.StatusServiceUnavailable, failure(m.ID, err))
	default:
		defer release()
		s.serve(w, r, m)
	}
}

func readMessage(w http.ResponseWriter, r *http.Request) (message, error) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(longestTransfer))
	body, err := io.ReadAll(io.LimitReader(r.Body, largestMessage+1))
	if err != nil || !strings.HasPrefix(r.Header.Get("Content-Type"), "application/json") {
		return message{}, invalid("the body must be application/json, and must arrive within %v", longestTransfer)
	}
	_ = control.SetReadDeadline(time.Time{})
	return fromClient(body)
}

func (s *webSession) serve(w http.ResponseWriter, r *http.Request, m message) {
	var out responder
	defer out.attach(w)()
	ctx, done := r.Context(), make(chan struct{})
	if s.id != sharedSession { // in a session, only a notification cancels a request
		ctx = context.WithoutCancel(ctx)
	}
	err := s.handle(ctx, m, func(m message) {
		if out.write(m); m.Method == "" {
			close(done)
		}
	})
	switch {
	case err != nil:
		respond(w, http.StatusBadGateway, failure(nil, err))
	case !m.isRequest():
		w.WriteHeader(http.StatusAccepted)
	default:
		select {
		case <-done:
		case <-r.Context().Done():
		}
	}
}

func respond(w http.ResponseWriter, status int, m message) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(m.line())
}

// responder writes events to an HTTP response, as long as its handler runs.
type responder struct {
	mu sync.Mutex
	w  http.ResponseWriter
}

func (r *responder) attach(w http.ResponseWriter) (detach func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.w = w
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.w == w {
			r.w = nil
		}
	}
}

// write reports whether it sent a message. For the zero value, it sends only the headers.
func (r *responder) write(m message) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.w == nil {
		return false
	}
	control := http.NewResponseController(r.w)
	_ = control.SetWriteDeadline(time.Now().Add(longestTransfer))
	defer control.SetWriteDeadline(time.Time{})
	r.w.Header().Set("Content-Type", eventStream)
	r.w.Header().Set("Cache-Control", "no-store")
	if m.Method != "" || m.ID != nil {
		_, _ = r.w.Write(slices.Concat([]byte("event: message\ndata: "), m.line(), []byte("\n")))
	}
	return control.Flush() == nil
}
