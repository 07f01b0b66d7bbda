package service

import (
	"context"
	"log/slog"
	"net/http"
	"regexp"

	"github.com/google/uuid"
)

const requestIDHeader = "X-Request-Id"

var validRequestID = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// requestIDKey is the context key for the request ID.
type requestIDKey struct{}

// assignRequestID adds a request ID to the context and the response headers. It reuses a valid ID from the client or a
// proxy, and otherwise generates one.
func assignRequestID(w http.ResponseWriter, r *http.Request) *http.Request {
	id := r.Header.Get(requestIDHeader)
	if !validRequestID.MatchString(id) {
		id = uuid.NewString()
	}
	w.Header().Set(requestIDHeader, id)
	return r.WithContext(context.WithValue(r.Context(), requestIDKey{}, id))
}

// LogRequests wraps h so that records logged during an API request include the request ID, as the "request" attribute.
// Use it for the logger in [pawl.Config]. An [API] wraps its own logger automatically.
func LogRequests(h slog.Handler) slog.Handler {
	if _, ok := h.(requestIDHandler); ok {
		return h
	}
	return requestIDHandler{h}
}

type requestIDHandler struct{ slog.Handler }

func (l requestIDHandler) Handle(ctx context.Context, r slog.Record) error {
	if id, ok := ctx.Value(requestIDKey{}).(string); ok {
		r = r.Clone()
		r.AddAttrs(slog.String("request", id))
	}
	return l.Handler.Handle(ctx, r)
}

func (l requestIDHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return requestIDHandler{l.Handler.WithAttrs(attrs)}
}

func (l requestIDHandler) WithGroup(name string) slog.Handler {
	return requestIDHandler{l.Handler.WithGroup(name)}
}
