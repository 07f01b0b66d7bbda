// Package idempotency is HTTP middleware that runs a handler only once for each Idempotency-Key header.
//
//	once := idempotency.New(gate, caller, nil)
//	mux.Handle("POST /orders", once(createOrder))
//
// A repeated request gets the first response, with the header "Idempotent-Replayed: true". A request without a key gets 400,
// and another request with a used key gets 422. GET, HEAD, OPTIONS, and TRACE need no key, and always run the handler.
//
// To keep keys for less than the store's RetainOperations, call admin.RetainKeys with the kind "http.request".
//
// All responses and limits are in https://github.com/pawl-go/pawl/blob/main/docs/reference/middleware.md.
package idempotency

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"reflect"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

// Options are the limits of a middleware. Nil has the defaults.
type Options struct {
	// MaxBody is the size of the largest request body, in bytes. The middleware reads each body into memory. The default is 1 MiB.
	MaxBody int64
	// Timeout is the time after which the handler's context ends. The default is the store's CallTimeout, usually 10 seconds.
	// A transaction also ends after the store's AdmissionBound, usually 5 seconds.
	Timeout time.Duration
}

// New returns middleware that runs a handler at most once for each key, among all processes that share the gate's store.
//
// The function caller returns who sent a request. Each caller has its own keys and responses. A request without a principal gets 403.
// Check permissions before the middleware, because a repeated request doesn't reach the handler.
//
// The middleware keeps the response, whatever its status. While the handler runs, a repeated request gets 409. If the handler panics
// or its process dies, repeated requests get 500, and the handler never runs again. The handler continues if the client hangs up.
// If the response was streamed, larger than 64 KiB, or erased, a repeated request gets 410.
//
// New panics if gate or caller is nil, or if an option is invalid.
func New(gate *pawl.Gate, caller func(*http.Request) pawl.Caller, o *Options) func(http.Handler) http.Handler {
	m := newMiddleware(gate, caller, o)
	return m.around(func(w http.ResponseWriter, r *request) {
		var gaveUp bool
		op, err := m.gate.ExecuteHere(r.http.Context(), r.Request, m.timings, func(ctx context.Context, c core.Call) rules.Outcome {
			r.handle(ctx, w, c, nil)
			// Handlers take an ended context for a client that is gone, and just return. This client still waits, and would believe a 200.
			if gaveUp = r.response.status == 0 && ctx.Err() != nil; gaveUp {
				return rules.Outcome{Reason: "the handler's context ended, and it wrote no response"}
			}
			return r.response.outcome()
		})
		switch {
		case r.response == nil:
			m.answer(w, r, op, err)
		case gaveUp:
			unknown(r.id).send(w)
		default:
			r.response.send() // also if the store is down: the gate keeps trying to write the outcome
		}
	})
}

// InTx is [New] for a handler that only writes to the store's own database. It commits the handler's writes, the key, and the
// response together. T is the transaction's type, such as pgx.Tx or *sql.Tx. The handler gets the transaction from [Tx].
//
// A status below 400 commits, and the client gets the response only after the commit. Any other status, no response at all, a panic,
// or a crash rolls back everything, and a repeated request runs the handler again. While the handler runs, a repeated request waits.
//
// InTx also panics if the store has no transactions of the type T.
func InTx[T any](gate *pawl.Gate, caller func(*http.Request) pawl.Caller, o *Options) func(http.Handler) http.Handler {
	m := newMiddleware(gate, caller, o)
	if _, ok := core.TxStoreOf[T](gate.Store()); !ok {
		panic(misuse("the store %T has no transactions of the type %v; use pgx.Tx or *sql.Tx with pgstore, "+
			"*mongo.Database with mongostore, or *sql.Tx with sqlitestore", gate.Store(), reflect.TypeFor[T]()))
	}
	rollBack := driver.Errorf(driver.ErrFailed, "the HTTP handler responded with an error, so its transaction was rolled back")
	return m.around(func(w http.ResponseWriter, r *request) {
		op, err := core.ExecuteTx(context.WithoutCancel(r.http.Context()), m.gate, r.Request, nil, func(ctx context.Context, tx T, c core.Call) (rules.Outcome, error) {
			ctx, cancel := context.WithTimeout(ctx, m.timings.CallTimeout)
			defer cancel()
			r.handle(ctx, w, c, tx)
			if r.response.status == 0 {
				return rules.Outcome{}, misuse("the handler wrote no response, so its transaction was rolled back; write a status below 400 to commit")
			}
			out := r.response.outcome()
			if r.response.err == nil && r.response.status >= http.StatusBadRequest {
				return out, rollBack
			}
			return out, r.response.err
		})
		if r.response == nil || err != nil && !errors.Is(err, rollBack) {
			m.answer(w, r, op, err)
			return
		}
		r.response.send()
	})
}

// running is what a handler's context knows of its operation.
type running struct {
	key string
	id  driver.OperationID
	tx  any
}

type runningKey struct{}

// Tx returns the transaction from the context of a handler behind [InTx]. Don't commit it, and don't use it after the handler returned.
// Tx panics if there is no transaction of the type T, as in a GET request.
func Tx[T any](ctx context.Context) T {
	r, _ := ctx.Value(runningKey{}).(running)
	tx, ok := r.tx.(T)
	if !ok {
		panic(misuse("the request has no transaction of the type %v; put the handler behind InTx, and use a method such as POST", reflect.TypeFor[T]()))
	}
	return tx
}

// OperationID returns the ID of a request's operation from the handler's context, or "" if there is none. Pass the ID to providers
// as the idempotency key, and store it with your records. After a crash, an operator searches for it.
func OperationID(ctx context.Context) string {
	if r, ok := ctx.Value(runningKey{}).(running); ok {
		return r.id.String()
	}
	return ""
}

// middleware has what both forms share.
type middleware struct {
	gate    *core.Gate
	caller  func(*http.Request) pawl.Caller
	maxBody int64
	timings timings.Timings
}

func newMiddleware(gate *pawl.Gate, caller func(*http.Request) pawl.Caller, o *Options) *middleware {
	if gate == nil || caller == nil {
		panic(misuse("the middleware needs a gate, and a function that returns the caller"))
	}
	o = cmp.Or(o, &Options{})
	if o.MaxBody < 0 {
		panic(misuse("MaxBody is %d; it must not be negative", o.MaxBody))
	}
	t := gate.Store().Identity().Timings.For(timings.Kind{CallTimeout: o.Timeout})
	if err := t.Validate(); err != nil {
		panic(misuse("with a Timeout of %v, the timings don't fit together: %v", o.Timeout, err))
	}
	return &middleware{core.Unseal(gate), caller, cmp.Or(o.MaxBody, 1<<20), t}
}

// around returns middleware that passes each valid request to execute.
func (m *middleware) around(execute func(http.ResponseWriter, *request)) func(http.Handler) http.Handler {
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch r.Method {
			case http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
				next.ServeHTTP(w, r)
				return
			}
			read := &request{http: r, next: next}
			if p := m.read(w, read); p != nil {
				p.send(w)
				return
			}
			defer read.answerPanic(w)
			execute(w, read)
		})
	}
}

// handle runs the handler, and records its response.
func (r *request) handle(ctx context.Context, w http.ResponseWriter, c core.Call, tx any) {
	inner := r.http.WithContext(context.WithValue(ctx, runningKey{}, running{r.Under.Name, c.Operation.ID, tx}))
	inner.Body = io.NopCloser(bytes.NewReader(r.body))
	r.id, r.response = c.Operation.ID, newRecorder(w, tx != nil)
	r.next.ServeHTTP(r.response, inner)
	r.returned = true
}
