package mcpproxy

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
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
	h.Start(oncePerCall(func(ctx context.Context) (toolcall.Server, error) {
		return f.withoutClient(ctx, f.latestRoots())
	}))
	server := &http.Server{Handler: f, ReadHeaderTimeout: longestTransfer, IdleTimeout: 620 * time.Second}
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	err := server.Serve(l)
	if ctx.Err() != nil {
		err = nil
	}
	f.leave()
	err = cmp.Or(err, closeHolder(h))
	f.end(nil) // which ends the streams
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*grace)
	defer cancel()
	if server.Shutdown(last) != nil {
		_ = server.Close()
	}
	f.end(nil)
	f.work.Wait()
	return err
}

// front is the proxy's own streamable HTTP.
type front struct {
	sessions
	tokens [][sha256.Size]byte
	warned sync.Once // of a plain client
}

func (f *front) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case f.tokens != nil && !slices.Contains(f.tokens, sha256.Sum256([]byte(r.Header.Get("Authorization")))):
		w.Header().Set("WWW-Authenticate", "Bearer")
		respond(w, http.StatusUnauthorized, failure(nil, invalid("send the token of --token-file in the header Authorization, after Bearer")))
	case isFromWebPage(r) || f.tokens == nil && !isLocal(r.Host):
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

func isLocal(address string) bool {
	host := (&url.URL{Host: address}).Hostname()
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// isFromWebPage reports whether a request has an Origin other than the proxy's own local one, which serves no page.
// A page on another port of this host is refused too, even if its server forwards the request.
func isFromWebPage(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	if origin == "" {
		return false
	}
	own, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	port := portOf(&url.URL{Scheme: "http", Host: r.Host})
	return !ok || origin != "http://"+r.Host || !isLocal(r.Host) || port != strconv.Itoa(own.Port)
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
	out := &responder{w: w, request: r, listens: true}
	defer s.streams.attach(s.link, out)()
	out.write(message{})
	out.await(s.link.open.Done())
}

func (f *front) post(w http.ResponseWriter, r *http.Request) {
	m, err := readMessage(w, r)
	id, create := r.Header.Get(sessionHeader), true
	switch {
	case err != nil:
	case m.isRequest() && isStateless(r.Header, m):
		id = sharedSession
		err = checkStateless(r.Header, m)
		if isPlain(r.Header) {
			f.warned.Do(func() {
				slog.Warn("pawl: a client sends MCP 2026-07-28 without its headers; a gateway can't tell what it calls")
			})
		}
	case m.isRequest() && m.Method == "initialize":
		id = rand.Text()
		w.Header().Set(sessionHeader, id)
	case id != "":
		create = false
	case !m.isRequest(): // without a session, it could be about another client's request
		w.WriteHeader(http.StatusAccepted)
		return
	default:
		err = invalid("send initialize first, and then its header %s with each message", sessionHeader)
	}
	if err != nil {
		refusal := failure(m.ID, err)
		respond(w, statusOf(refusal), refusal)
		return
	}
	switch s, release, err := f.use(id, create); {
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
	ctx, stateless := r.Context(), s.id == sharedSession
	if !stateless { // in a session, only a notification cancels a request
		ctx = context.WithoutCancel(ctx)
	}
	if !m.isRequest() {
		if err := s.handle(ctx, m, nil); err != nil {
			respond(w, http.StatusBadGateway, failure(nil, err))
			return
		}
		w.WriteHeader(http.StatusAccepted)
		return
	}
	out := &responder{w: w, request: r, stateless: stateless}
	defer s.streams.attach(s.link, out)()
	if stateless && m.Method == "tools/call" {
		if err := s.checkArguments(r, m); err != nil {
			out.write(failure(m.ID, err))
			return
		}
	}
	done := make(chan struct{})
	_ = s.handle(ctx, m, func(m message) { // the error of a request is its response
		if !out.write(m) && m.isRequest() {
			s.link.unasked(m)
		}
		if m.Method == "" {
			close(done)
		}
	})
	out.await(done)
}

// checkArguments compares the arguments of a call with the headers that the tool's schema demands.
func (s *webSession) checkArguments(r *http.Request, m message) error {
	holder, name := s.link.holder, toolcall.Read[string](m.Params["name"])
	server := s.server(m.meta()[toolcall.MetaVersion], func(message) {})
	if _, err := holder.Free(r.Context(), server, name); err != nil { // it reads the schema, if that is unknown
		return err
	}
	return checkMirrors(r.Header, mirroredArguments(holder.Schema(name), m.Params["arguments"]))
}

func respond(w http.ResponseWriter, status int, m message) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(m.line())
}
