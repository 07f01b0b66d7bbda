package idempotency

import (
	"net/http"
	"slices"
	"strings"
)

// response is what a handler wrote. It has only the handler's changes to the header, because outer middleware sets its own fields
// for each request, such as a request ID or a session's cookie.
type response struct {
	status     int
	head, tail []change // before and after the status; the latter are trailers
	body       []byte
}

// change is a change to one field of the header.
type change struct {
	verb, name string
	values     []string
}

func changes(before, after http.Header) (all []change) {
	for name := range before {
		if _, ok := after[name]; !ok {
			all = append(all, change{remove, name, nil})
		}
	}
	for name, values := range after {
		switch old, ok := before[name]; {
		case !ok && name == "Set-Cookie": // outer middleware can set a cookie only in a later response
			all = append(all, change{add, name, values})
		case !ok || len(values) < len(old) || !slices.Equal(old, values[:len(old)]):
			all = append(all, change{set, name, values})
		case len(values) > len(old):
			all = append(all, change{add, name, values[len(old):]})
		}
	}
	return all
}

func apply(h http.Header, all []change) {
	for _, c := range all {
		switch c.verb {
		case set:
			h[c.name] = c.values
		case add:
			h[c.name] = slices.Concat(h[c.name], c.values)
		case remove:
			delete(h, c.name)
		}
	}
}

func (r *response) writeTo(w http.ResponseWriter) {
	apply(w.Header(), r.head)
	w.WriteHeader(r.status)
	if len(r.body) > 0 {
		_, _ = w.Write(r.body) // the client may be gone
	}
	apply(w.Header(), r.tail)
}

// replay writes a response that the store has kept.
func (r *response) replay(w http.ResponseWriter) {
	r.head = append(r.head, change{verb: set, name: "Idempotent-Replayed", values: []string{"true"}})
	r.writeTo(w)
	// net/http gives a short response a length, and then drops its trailers, unless the header has announced one.
	unannounced := slices.ContainsFunc(r.tail, func(c change) bool { return strings.HasPrefix(c.name, http.TrailerPrefix) })
	if unannounced && w.Header().Get("Trailer") == "" {
		_ = http.NewResponseController(w).Flush() // the client may be gone
	}
}
