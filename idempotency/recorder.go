package idempotency

import (
	"bufio"
	"context"
	"maps"
	"net"
	"net/http"
	"reflect"
	"strings"

	"github.com/pawl-go/pawl/internal/rules"
)

// maxHeld is the size of the largest body that waits for a commit.
const maxHeld = 16 << 20

// recorder holds back a handler's response until the store has it. Without a transaction, it streams a response that is flushed or
// too large to keep.
type recorder struct {
	response
	ctx      context.Context // the handler's
	client   http.ResponseWriter
	header   http.Header
	atStatus http.Header // the header when the handler wrote the status
	implied  int         // the status if the handler writes none
	holds    bool        // nothing reaches the client before send
	streams  bool        // writes go straight to the client
	partial  bool        // the body isn't the whole one, so it isn't kept
	informed bool        // the handler has written a 1xx status, and hasn't asked for the header since
	err      error       // why the transaction must not commit
}

func newRecorder(ctx context.Context, client http.ResponseWriter, holds bool) *recorder {
	return &recorder{ctx: ctx, client: client, header: client.Header().Clone(), implied: http.StatusOK, holds: holds}
}

func (r *recorder) Header() http.Header {
	if r.informed {
		r.informed = false
		if len(r.header) == 0 { // httputil.ReverseProxy clears it after a 1xx, including the fields of outer middleware
			maps.Copy(r.header, r.client.Header().Clone())
		}
	}
	return r.header
}

func (r *recorder) WriteHeader(status int) {
	if status < 100 || status > 999 { // net/http would panic too, but after the commit
		panic(misuse("the handler wrote the status %d; it must have three digits", status))
	}
	if r.status != 0 {
		return
	}
	if status < http.StatusOK {
		r.informed = true
		return
	}
	r.status, r.atStatus = status, r.Header().Clone()
	r.head = changes(r.client.Header(), r.atStatus)
	if r.streams { // see respondsLater
		r.writeTo(r.client)
	}
}

func (r *recorder) Write(b []byte) (int, error) {
	r.WriteHeader(r.implied)
	room := rules.MaxResult
	if r.holds {
		room = maxHeld
	}
	switch {
	case !r.partial && len(b) <= room-len(r.body):
		r.body = append(r.body, b...)
	case r.holds:
		r.err = misuse("the response has more than %d bytes, so its transaction was rolled back; send less", maxHeld)
		return 0, r.err
	default:
		r.stream()
		r.partial = true
	}
	if !r.streams {
		return len(b), nil
	}
	// A client that hangs up will repeat its request. After an error, the handler would cut the response short, and a
	// reverse proxy would panic. So the handler gets the error only when its time is over.
	n, err := r.client.Write(b)
	if err != nil && r.ctx.Err() != nil {
		return n, err
	}
	return len(b), nil
}

func (r *recorder) Flush() {
	r.WriteHeader(r.implied)
	if r.holds {
		return
	}
	_, typed := r.atStatus["Content-Type"]
	untyped := !typed && !r.streams && len(r.body) == 0
	r.stream()
	if untyped { // net/http has no bytes to guess a type from, so it must not guess one for a replay
		r.head = append(r.head, change{verb: set, name: "Content-Type"})
	}
	_ = http.NewResponseController(r.client).Flush() // the client may be gone
}

func (r *recorder) stream() {
	if !r.streams {
		r.streams = true
		r.writeTo(r.client)
	}
}

// Unwrap lets http.ResponseController set deadlines.
func (r *recorder) Unwrap() http.ResponseWriter { return r.client }

// Hijack keeps http.ResponseController from responding past the recorder.
func (*recorder) Hijack() (net.Conn, *bufio.ReadWriter, error) { return nil, nil, http.ErrNotSupported }

// CloseNotify is deprecated, but gin's Stream panics without it. It follows the handler's context, not the client.
func (r *recorder) CloseNotify() <-chan bool {
	ended := make(chan bool, 1)
	context.AfterFunc(r.ctx, func() { ended <- true })
	return ended
}

// end ends the recording.
func (r *recorder) end() {
	r.WriteHeader(r.implied)
	r.tail = changes(r.atStatus, r.header)
}

// outcome ends the recording. Each response is a success of the operation, because the handler ran.
func (r *recorder) outcome() rules.Outcome {
	out := rules.Outcome{Type: rules.OutcomeSucceeded}
	if r.status == 0 && respondsLater(r.client) {
		r.streams = true
		return out
	}
	r.end()
	out.Result = r.encode()
	cutShort := r.streams && r.ctx.Err() != nil
	if r.partial || cutShort || len(out.Result) > rules.MaxResult {
		out.Result = r.statusLine()
	}
	return out
}

// respondsLater reports whether a writer is echo's. With echo.WrapMiddleware, echo writes a handler's error after the middleware
// returned. If no response meant 200 there too, as in net/http, each error would become a success.
func respondsLater(w http.ResponseWriter) bool {
	t := reflect.TypeOf(w)
	return t.Kind() == reflect.Pointer && strings.HasPrefix(t.Elem().PkgPath(), "github.com/labstack/echo")
}

// send writes what the client doesn't have yet.
func (r *recorder) send() {
	if r.streams {
		apply(r.client.Header(), r.tail)
	} else {
		r.writeTo(r.client)
	}
}
