package httpclient

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// listener accepts connections in memory, so that a test can move the clock.
type listener chan net.Conn

func (l listener) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (l listener) Close() error   { close(l); return nil }
func (l listener) Addr() net.Addr { return &net.TCPAddr{} }

// lossy is a connection that can lose all data without an error, as after a firewall forgot it.
type lossy struct {
	net.Conn
	dead atomic.Bool
}

func (c *lossy) Write(p []byte) (int, error) {
	if c.dead.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func replaceDefault(t *testing.T, with http.RoundTripper) {
	before := http.DefaultTransport
	t.Cleanup(func() { http.DefaultTransport = before })
	http.DefaultTransport = with
}

func TestDeadHTTP2ConnectionIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var http2 http.Protocols
		http2.SetUnencryptedHTTP2(true)
		l, server := make(listener), http.Server{Protocols: &http2, Handler: http.NotFoundHandler()}
		go server.Serve(l)
		defer server.Close()
		var last atomic.Pointer[lossy]
		replaceDefault(t, &http.Transport{
			Protocols: &http2,
			DialContext: func(context.Context, string, string) (net.Conn, error) {
				ours, theirs := net.Pipe()
				l <- theirs
				last.Store(&lossy{Conn: ours})
				return last.Load(), nil
			},
		})
		c := New()
		c.Timeout = 5 * time.Second
		responds := func() bool {
			r, err := c.Get("http://pawl.example")
			return err == nil && r.Body.Close() == nil
		}
		if !responds() {
			t.Fatal("no response on a new connection")
		}
		synctest.Wait()
		last.Load().dead.Store(true)
		for lost := 1; !responds(); lost++ {
			if lost > 5 {
				t.Fatal("the client keeps the dead connection")
			}
		}
	})
}

func TestNewUsesReplacedDefaultTransport(t *testing.T) {
	replaceDefault(t, http.NewFileTransport(http.Dir(t.TempDir())))
	r, err := New().Get("file:///")
	if err != nil {
		t.Fatalf("the client doesn't use the program's transport: %v", err)
	}
	r.Body.Close()
}

func TestRedirectsNeverChangeMethod(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		if status, err := strconv.Atoi(r.URL.Path[1:]); err == nil {
			http.Redirect(w, r, "/", status)
		} else if r.URL.Path == "/loop" {
			http.Redirect(w, r, "/loop", http.StatusFound)
		}
	}))
	defer server.Close()
	status := func(c *http.Client, call string) int {
		method, path, _ := strings.Cut(call, " ")
		request, _ := http.NewRequestWithContext(t.Context(), method, server.URL+path, strings.NewReader("{}"))
		r, err := c.Do(request)
		if err != nil {
			return 0
		}
		r.Body.Close()
		return r.StatusCode
	}
	for call, want := range map[string]int{
		"POST /301": 301, "POST /302": 302, "POST /303": 303, "POST /307": 200, "POST /308": 200, "GET /301": 200, "GET /loop": 0,
	} {
		if got := status(New(), call); got != want {
			t.Errorf("%s: got %d, want %d", call, got, want)
		}
	}
	if got := status(KeepMethod(&http.Client{CheckRedirect: NoRedirect}), "GET /307"); got != 307 {
		t.Errorf("a client that follows no redirect got %d", got)
	}
}

func TestRetryAfterParsesSecondsAndDates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := func(d time.Duration) string { return time.Now().Add(d).UTC().Format(http.TimeFormat) }
		for value, want := range map[string]time.Duration{
			"": 0, "soon": 0, "-5": 0, "120": 2 * time.Minute, "86400": time.Hour, "99999999999999999999": time.Hour,
			"2.0": 2 * time.Second, "0.5": 500 * time.Millisecond, "NaN": 0, "1e3": 0, "2.": 0,
			in(time.Minute): time.Minute, in(-time.Minute): 0, in(48 * time.Hour): time.Hour,
		} {
			if got := RetryAfter(http.Header{"Retry-After": {value}}); got != want {
				t.Errorf("%q: got %v, want %v", value, got, want)
			}
		}
		if got := RetryAfter(http.Header{"Retry-After": {in(0)}, "Date": {in(-time.Minute)}}); got != time.Minute {
			t.Errorf("from a server whose clock is behind: got %v, want a minute", got)
		}
	})
}
