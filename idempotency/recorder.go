package idempotency

import (
	"bufio"
	"net"
	"net/http"
	"reflect"
	"strings"

	"github.com/pawl-go/pawl/internal/rules"
)

// maxHeld is the size of the largest body that waits for a commit.
const maxHeld = 16 << 20

// recorder holds back a handler's response until the store has it. Without a transaction, it streams a response that it can't keep.
type recorder struct {
	response
	client   http.ResponseWriter
	header   http.Header
	atStatus http.Header // the header when the handler wrote the status
	inTx     bool
	streams  bool  // writes go straight to the client
	err      error // why the transaction must not commit
}

func newRecorder(client http.ResponseWriter, inTx bool) *recorder {
	return &recorder{client: client, header: client.Header().Clone(), inTx: inTx}
}

func (r *recorder) Header() http.Header { return r.header }

func (r *recorder) WriteHeader(status int) {
	if status < 100 || status > 999 { // net/http would panic too, but after the commit
		panic(misuse("the handler wrote the status %d; it must have three digits", status))
	}
	if r.status != 0 || status < http.StatusOK {
		return
	}
	r.status, r.atStatus = status, r.header.Clone()
	r.head = changes(r.client.Header(), r.atStatus)
	if r.streams {
		r.writeTo(r.client)
	}
}

func (r *recorder) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	room := rules.MaxResult
	if r.inTx {
		room = maxHeld
	}
	switch {
	case !r.streams && len(b) <= room-len(r.body):
		r.body = append(r.body, b...)
		return len(b), nil
	case r.inTx:
		r.err = misuse("the response has more than %d bytes, so its transaction was rolled back; send less", maxHeld)
		return 0, r.err
	}
	r.stream()
	return r.client.Write(b)
}

func (r *recorder) Flush() {
	r.WriteHeader(http.StatusOK)
	if !r.inTx {
		r.stream()
		_ = http.NewResponseController(r.client).Flush() // the next Write has the error
	}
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

// CloseNotify is deprecated, but gin's Stream panics without it.
func (r *recorder) CloseNotify() <-chan bool {
	if client, ok := r.client.(interface{ CloseNotify() <-chan bool }); ok {
		return client.CloseNotify()
	}
	return nil
}

// outcome ends the recording. Each response is a success of the operation, because the handler ran.
func (r *recorder) outcome() rules.Outcome {
	out := rules.Outcome{Type: rules.OutcomeSucceeded}
	if r.status == 0 && respondsLater(r.client) {
		r.streams = true
		return out
	}
	r.WriteHeader(http.StatusOK)
	r.tail = changes(r.atStatus, r.header)
	if out.Result = r.encode(); r.streams || len(out.Result) > rules.MaxResult {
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
