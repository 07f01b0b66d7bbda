package idempotency

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// rawResponse returns the bytes that a real server sends, without the date. Outer middleware sets a few per-request
// headers.
func rawResponse(t *testing.T, h http.Handler, request string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, name := range []string{"Request-Id", "Vary", "Cache-Control", "Server"} {
			w.Header().Set(name, request)
		}
		if request == "second" {
			w.Header().Set("Set-Cookie", "session=renewed")
		}
		h.ServeHTTP(w, r)
	}))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	must.Succeed(t, err)
	defer conn.Close()
	fmt.Fprint(conn, "POST /orders?secret=1 HTTP/1.1\r\nHost: shop\r\nConnection: close\r\n"+
		"User: alice\r\nIdempotency-Key: k\r\nContent-Length: 4\r\n\r\nbook")
	all, err := io.ReadAll(conn)
	must.Succeed(t, err)
	return regexp.MustCompile(`Date: .*\n`).ReplaceAllString(string(all), "")
}

func sizedHandler(n int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, strings.Repeat("x", n)) }
}

func withTrailers(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Trailer", "Checksum")
		h(w, r)
		w.Header().Set("Checksum", "1")
		w.Header().Set(http.TrailerPrefix+"Late", "2")
		w.Header().Set("Too-Late", "3")
	}
}

func flushingHandler(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprint(w, "a")
	w.(http.Flusher).Flush()
	fmt.Fprint(w, "b")
}

const maxStoredBodySize = 64<<10 - len("HTTP 200\n\n\n")

// Both responses must be those of the handler without the middleware.
func TestResponseIsPreservedByteForByte(t *testing.T) {
	for name, h := range map[string]http.HandlerFunc{
		"nothing":    func(http.ResponseWriter, *http.Request) {},
		"no content": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) },
		"binary":     func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "\n\n\x00\xff\r\n") },
		"largest":    sizedHandler(maxStoredBodySize),
		"trailers":   withTrailers(echo201),
		"odd header": func(w http.ResponseWriter, r *http.Request) {
			h := w.Header()
			h["lower-case"], h["Content-Type"], h["Link"] = []string{"\xff\t\"\n", ""}, nil, []string{"a=1", "b=2"}
			h.Add("Vary", "Accept")
			h.Set("Cache-Control", "no-store")
			h.Del("Server")
			echo201(w, r)
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newRoute(New(gateOn(t, memStore(t)), callerOf, nil), h)
			for _, request := range []string{"first", "second"} {
				before, after, marked := strings.Cut(rawResponse(t, o, request), "Idempotent-Replayed: true\r\n")
				if diff := cmp.Diff(rawResponse(t, h, request), before+after); diff != "" ||
					marked != (request == "second") || o.runs.Load() != 1 {
					t.Errorf("the %s response, marked %v, after %d runs:\n%s", request, marked, o.runs.Load(), diff)
				}
			}
		})
	}
}

func TestOversizedResponseIsSentButNotReplayed(t *testing.T) {
	for name, h := range map[string]http.HandlerFunc{
		"one byte more": sizedHandler(maxStoredBodySize + 1),
		"large":         withTrailers(sizedHandler(1 << 20)),
		"flushed, then large": func(w http.ResponseWriter, r *http.Request) {
			flushingHandler(w, r)
			sizedHandler(maxStoredBodySize)(w, r)
			fmt.Fprint(w, "end")
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newRoute(New(gateOn(t, memStore(t)), callerOf, nil), h)
			if got, want := rawResponse(t, o, "first"), rawResponse(t, h, "first"); got != want {
				t.Errorf("got %.500q, want %.500q", got, want)
			}
			if p := o.want(t, "410 response not kept", 1); p.FirstStatus != http.StatusOK {
				t.Errorf("the first status is %d", p.FirstStatus)
			}
		})
	}
}

func TestResponseController(t *testing.T) {
	o := newRoute(New(gateOn(t, memStore(t)), callerOf, nil), func(w http.ResponseWriter, r *http.Request) {
		c := http.NewResponseController(w)
		if err := c.SetWriteDeadline(time.Time{}); err != nil {
			t.Error(err)
		}
		if conn, _, err := c.Hijack(); !errors.Is(err, http.ErrNotSupported) {
			t.Errorf("Hijack: %v, %v", err, conn.Close())
		}
		w.WriteHeader(http.StatusEarlyHints)
		echo201(w, r)
	})
	rawResponse(t, o, "first")
	o.want(t, replayed201, 1)
}

func FuzzResponse(f *testing.F) {
	f.Add("Name", "a\tb\n\xff", []byte("HTTP 200\nset\n\n\n"))
	f.Add("", "", []byte("HTTP 7\n\n\n"))
	f.Fuzz(func(t *testing.T, name, value string, body []byte) {
		if r, whole := decode(body); whole {
			r.writeTo(httptest.NewRecorder()) // an operator can write any result
		}
		want := response{
			200, []headerChange{{verbSet, name, []string{value, value}}}, []headerChange{{verbRemove, name, nil}}, body,
		}
		got, whole := decode(want.encode())
		if diff := cmp.Diff(want, got,
			cmp.AllowUnexported(response{}, headerChange{}), cmpopts.EquateEmpty()); diff != "" || !whole {
			t.Error(whole, diff)
		}
	})
}

func TestCookieIsNeverStored(t *testing.T) { // [S2]
	r := response{
		status:         200,
		headerChanges:  diffHeaders(http.Header{}, http.Header{"Set-Cookie": {"session=hunter2"}}),
		trailerChanges: []headerChange{{verb: verbSet, name: "set-cookie", values: []string{"session=hunter2"}}},
	}
	if stored := string(r.encode()); strings.Contains(stored, "hunter2") {
		t.Errorf("the stored response is %q", stored)
	}
}
