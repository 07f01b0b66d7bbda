package idempotency

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/pawltest"
)

func callerOf(r *http.Request) pawl.Caller {
	return pawl.Caller{Principal: r.Header.Get("User"), Generation: r.Header.Get("Session")}
}

func memStore(t *testing.T) driver.Store {
	store, err := memstore.New(nil)
	must.Succeed(t, err)
	return store
}

// gateOn returns a gate without strict names.
func gateOn(t *testing.T, store driver.Store) *pawl.Gate {
	gate, err := pawl.New(t.Context(), store, &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)})
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, gate.Close()) })
	return gate
}

// route is a handler behind a middleware.
type route struct {
	http.Handler
	runs atomic.Int32
	id   string // of the last operation
}

func newRoute(once func(http.Handler) http.Handler, handle http.HandlerFunc) *route {
	o := &route{}
	o.Handler = once(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o.id = OperationID(r.Context())
		o.runs.Add(1)
		handle(w, r)
	}))
	return o
}

func echo201(w http.ResponseWriter, r *http.Request) {
	w.WriteHeader(http.StatusCreated)
	_, _ = io.Copy(w, r.Body)
}

type requestEdit = func(*http.Request)

func header(name string, values ...string) requestEdit {
	return func(r *http.Request) { r.Header[name] = values }
}
func key(values ...string) requestEdit { return header("Idempotency-Key", values...) }
func body(b io.Reader) requestEdit     { return func(r *http.Request) { r.Body = io.NopCloser(b) } }
func target(t string) requestEdit      { return func(r *http.Request) { r.RequestURI = t } }
func method(m string) requestEdit      { return func(r *http.Request) { r.Method = m } }

func (o *route) post(edits ...requestEdit) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/orders?secret=1", strings.NewReader("book"))
	r.Header = http.Header{"Idempotency-Key": {"k"}, "User": {"alice"}}
	for _, e := range edits {
		e(r)
	}
	o.ServeHTTP(w, r)
	return w
}

// want sends a request, and compares the response and the number of runs so far.
func (o *route) want(t *testing.T, want string, runs int32, edits ...requestEdit) (p Problem) {
	t.Helper()
	w := o.post(edits...)
	text := w.Body.String()
	if w.Header().Get("Content-Type") == "application/problem+json" {
		must.Succeed(t, json.Unmarshal(w.Body.Bytes(), &p))
		text = p.Title
		page, err := os.ReadFile("../docs/reference/middleware.md")
		if err != nil || !strings.Contains(string(page), fmt.Sprintf("### %s\n\n**%d", p.Title, w.Code)) {
			t.Errorf("the reference lacks %s with %d: %v", p.Type, w.Code, err)
		}
	}
	for _, name := range []string{"Idempotent-Replayed", "Retry-After"} {
		if w.Header().Get(name) != "" {
			text += ", " + name
		}
	}
	if got := fmt.Sprintf("%d %.80s", w.Code, text); got != want || o.runs.Load() != runs {
		t.Errorf("got %q after %d runs, want %q after %d; %s", got, o.runs.Load(), want, runs, p.Detail)
	}
	return p
}

const (
	first201    = "201 book"
	replayed201 = "201 book, Idempotent-Replayed"
)

func panicOf(do func()) (p any) {
	defer func() { p = recover() }()
	do()
	return nil
}

func TestSecondRequestIsReplayedOnlyIfItMatches(t *testing.T) {
	for name, c := range map[string]struct {
		edit requestEdit
		want string
		runs int32
	}{
		"the same":         {header("Other", "field"), replayed201, 1},
		"quoted key":       {key(`"k"`), replayed201, 1},
		"through a proxy":  {target("http://example.com/orders?secret=1"), replayed201, 1},
		"another key":      {key("K"), first201, 2},
		"escapes":          {key(`"a, \"b\\"`), first201, 2},
		"longest key":      {key(strings.Repeat("k", 255)), first201, 2},
		"another caller":   {header("User", "bob"), first201, 2},
		"GET":              {method("GET"), first201, 2},
		"another body":     {body(strings.NewReader("boot")), "422 key reused", 1},
		"another method":   {method("DELETE"), "422 key reused", 1},
		"another query":    {target("/orders?secret=2"), "422 key reused", 1},
		"stripped prefix":  {target("/v2/orders?secret=1"), "422 key reused", 1},
		"long, odd path":   {target("/\xff" + strings.Repeat("é", 20_000)), "422 key reused", 1},
		"another session":  {header("Session", "2"), "403 refused", 1},
		"no caller":        {header("User"), "403 refused", 1},
		"no key":           {key(), "400 invalid", 1},
		"empty key":        {key(`""`), "400 invalid", 1},
		"two keys":         {key("a", "b"), "400 invalid", 1},
		"joined keys":      {key("k, k"), "400 invalid", 1},
		"open quote":       {key(`"k`), "400 invalid", 1},
		"Go's escape":      {key(`"\x6b"`), "400 invalid", 1},
		"not ASCII":        {key("é"), "400 invalid", 1},
		"unclean key [N3]": {key(`"new "`), "400 invalid", 1},
		"long key":         {key(strings.Repeat("k", 256)), "400 invalid", 1},
		"broken body":      {body(iotest.ErrReader(io.ErrUnexpectedEOF)), "400 invalid", 1},
		"large body":       {body(strings.NewReader("books")), "413 too large", 1},
		"body was read":    {body(http.NoBody), "500 misconfigured", 1},
	} {
		t.Run(name, func(t *testing.T) {
			o := newRoute(New(gateOn(t, memStore(t)), callerOf, &Options{MaxBody: 4}), echo201)
			o.want(t, first201, 1)
			o.want(t, c.want, c.runs, c.edit)
			o.want(t, replayed201, c.runs)
		})
	}
}

func TestErrorStatusDoesNotReleaseTheKey(t *testing.T) {
	for _, status := range []int{302, 400, 401, 408, 409, 422, 429, 500, 503} {
		o := newRoute(New(gateOn(t, memStore(t)), callerOf, nil),
			func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
		o.post()
		o.want(t, fmt.Sprint(status, " , Idempotent-Replayed"), 1)
	}
}

func TestRetryIsRejectedWhileHandlerRuns(t *testing.T) {
	gate := pawltest.NewGate(t, nil)
	clientCtx, hangUp := context.WithCancel(t.Context())
	var o *route
	o = newRoute(New(gate.Gate, callerOf, &Options{Timeout: time.Hour}), func(w http.ResponseWriter, r *http.Request) {
		hangUp()
		gate.Advance(time.Hour)
		o.want(t, "409 in progress, Retry-After", 1)
		o.want(t, "422 key reused", 1, method("PUT"))
		gate.Advance(time.Minute)
		o.want(t, "500 outcome unknown", 1)
		if end, _ := r.Context().Deadline(); r.Context().Err() != nil || time.Until(end) < 30*time.Minute {
			t.Errorf("the context ends at %v: %v", end, r.Context().Err())
		}
		echo201(w, r)
	})
	o.want(t, first201, 1, func(r *http.Request) { *r = *r.WithContext(clientCtx) })
	o.want(t, replayed201, 1)
}

func TestHandlerNeverRunsAgainAfterPanic(t *testing.T) {
	for succeeded, want := range map[bool]string{true: "410 response not kept", false: "424 failed"} {
		gate := pawltest.NewGate(t, nil)
		o := newRoute(New(gate.Gate, callerOf, nil), func(w http.ResponseWriter, r *http.Request) {
			echo201(w, r)
			panic("boom")
		})
		var got any
		response := rawResponse(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			got = panicOf(func() { o.ServeHTTP(w, r) })
			panic(http.ErrAbortHandler)
		}), "first")
		if got != "boom" || !strings.HasPrefix(response, "HTTP/1.1 500") || !strings.HasSuffix(response, o.id+`"}`) {
			t.Errorf("the server got the panic %v, and the client %q", got, response)
		}
		o.want(t, "500 outcome unknown", 1)
		gate.Advance(365 * 24 * time.Hour)
		p := o.want(t, "500 outcome unknown", 1)
		if stalled, err := gate.Store().Operations(t.Context(),
			driver.Filter{StalledFor: time.Minute}); len(stalled.Items) != 1 {
			t.Errorf("an operator sees %d stalled operations: %v", len(stalled.Items), err)
		}
		_, err := admin.Resolve(t.Context(), gate.Store(), p.OperationID,
			admin.Resolution{Succeeded: succeeded, Result: "order 1", By: "bob", Reason: "looked", MayStillRun: true})
		must.Succeed(t, err)
		if p := o.want(t, want, 1); !succeeded && !strings.Contains(p.Detail, "confirm that it had no effect") { // [X4]
			t.Errorf("the response says %q", p.Detail)
		}
	}
}

func TestHandlerWritesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		once := New(gateOn(t, memStore(t)), callerOf, nil)
		givesUp := newRoute(once, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		givesUp.want(t, "500 outcome unknown", 1)
		givesUp.want(t, "500 outcome unknown", 1)

		newRoute(once, func(http.ResponseWriter, *http.Request) {}).want(t, "200 ", 1, key("in time"))
		late := newRoute(once, func(w http.ResponseWriter, r *http.Request) { <-r.Context().Done(); echo201(w, r) })
		late.want(t, first201, 1, key("late"))
		late.want(t, replayed201, 1, key("late"))
	})
}

func TestErasedResponseReturns410(t *testing.T) {
	store := memStore(t)
	o := newRoute(New(gateOn(t, store), callerOf, nil), echo201)
	o.post()
	must.Succeed(t, admin.Erase(t.Context(), store, o.id))
	o.want(t, "410 response not kept", 1)
	o.want(t, "422 key reused", 1, method("PUT"))
}

// With a retention period for its kind, a key and its response are deleted after a day [P6].
func TestKeysExpireAfterTheirRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memStore(t)
		must.Succeed(t, admin.RetainKeys(t.Context(), store, "http.request", 24*time.Hour))
		o := newRoute(New(gateOn(t, store), callerOf, nil), echo201)
		o.post()
		for _, wantRuns := range []int32{1, 2} {
			time.Sleep(13 * time.Hour)
			_, err := admin.Purge(t.Context(), store)
			must.Succeed(t, err)
			if w := o.post(); w.Code != http.StatusCreated || o.runs.Load() != wantRuns {
				t.Errorf("got the status %d after %d runs, want %d runs", w.Code, o.runs.Load(), wantRuns)
			}
		}
	})
}

// hookedStore is a store that can be slow or down. Its secret is zero.
type hookedStore struct {
	driver.Store
	admit, change func() error
}

func noError() error { return nil }

func (s hookedStore) Identity() driver.Identity {
	i := s.Store.Identity()
	clear(i.Secret[:])
	return i
}

func (s hookedStore) Admit(ctx context.Context, n driver.NewOperation) (driver.Operation, bool, error) {
	if err := s.admit(); err != nil {
		return driver.Operation{}, false, err
	}
	return s.Store.Admit(ctx, n)
}

func (s hookedStore) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	if err := s.change(); err != nil {
		return err
	}
	return s.Store.Change(ctx, id, decide)
}

// Report saves nothing, so that every outcome goes through Change.
func (hookedStore) Report(context.Context, driver.Report) (bool, error) { return false, nil }

// Instances of different versions share these rows.
func TestStoredFormatIsUnchanged(t *testing.T) {
	gate := gateOn(t, hookedStore{memStore(t), noError, noError})
	o := newRoute(New(gate, callerOf, nil), func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "/orders/1")
		echo201(w, r)
	})
	o.post()
	op, err := gate.Get(t.Context(), o.id, pawl.Caller{Principal: "alice"})
	must.Succeed(t, err)
	const want = `http.request {"fingerprint":"b58ea977866fd4d8eb0deb4b0ec3cc781dd4140bb5f5124e21e9d91bdebcece9",` +
		`"request":"POST /orders"}` +
		" HTTP 201\nset\t\"Location\"\t\"/orders/1\"\n\n\nbook"
	if got := fmt.Sprintf("%s %s %s", op.Kind, op.Details, op.Result); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStoreErrorRunsNothingAndIsRedacted(t *testing.T) {
	for class, want := range map[driver.Class]string{
		driver.ErrNotConfirmed:  "503 unavailable, Retry-After",
		driver.ErrMisconfigured: "500 internal error",
	} {
		err := driver.Errorf(class, "db.internal is down")
		o := newRoute(New(gateOn(t, hookedStore{memStore(t), func() error { return err }, noError}), callerOf, nil),
			echo201)
		if p := o.want(t, want, 0); strings.Contains(p.Detail, "db.internal") {
			t.Errorf("the client reads %q", p.Detail)
		}
		err = nil
		o.want(t, first201, 1)
	}
}

func TestHandlerNeverOutlivesItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unblock := make(chan error)
		o := newRoute(New(gateOn(t, hookedStore{memStore(t), func() error { return <-unblock }, noError}), callerOf,
			nil),
			echo201)
		o.want(t, "503 unavailable, Retry-After", 0)
		close(unblock)
		synctest.Wait()
		o.want(t, first201, 1)
	})
}

func TestStoreFailsAfterTheHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unblock := make(chan error)
		o := newRoute(New(gateOn(t, hookedStore{memStore(t), noError, func() error { return <-unblock }}), callerOf,
			nil),
			echo201)
		o.want(t, first201, 1)
		o.want(t, "409 in progress, Retry-After", 1)
		close(unblock)
		time.Sleep(time.Second)
		o.want(t, replayed201, 1)
	})
}

func TestMisusePanicsWithErrMisconfigured(t *testing.T) {
	gate := gateOn(t, memStore(t))
	for want, do := range map[string]func(){
		"a gate":          func() { New(nil, callerOf, nil) },
		"the caller":      func() { New(gate, nil, nil) },
		"MaxBody":         func() { New(gate, callerOf, &Options{MaxBody: -1}) },
		"Timeout":         func() { New(gate, callerOf, &Options{Timeout: -time.Second}) },
		"Header":          func() { New(gate, callerOf, &Options{Header: "Key: 1"}) },
		"no transactions": func() { InTx[string](gate, callerOf, nil) },
		"behind InTx":     func() { Tx[string](t.Context()) },
	} {
		if err, _ := panicOf(do).(error); !errors.Is(err, pawl.ErrMisconfigured) ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	once := New(gate, callerOf, nil)
	newRoute(func(h http.Handler) http.Handler { return once(once(h)) }, echo201).want(t, "500 misconfigured", 0)
}
