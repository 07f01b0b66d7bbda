package httpclient

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/porttest"
)

// dyingServer speaks HTTP/1. It responds to each request except the second, after which it closes the connection.
func dyingServer(t *testing.T, requests *atomic.Int32) string {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Idempotency-Key")+r.Header.Get("X-Idempotency-Key") != "k" || len(r.TransferEncoding) > 0 {
			t.Errorf("the request has changed: %v, %v", r.Header, r.TransferEncoding)
		}
		if requests.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// resettingServer is like dyingServer, for HTTP/2 without TLS. It resets the second stream with PROTOCOL_ERROR, which
// net/http's server can't be made to do.
func resettingServer(t *testing.T, requests *atomic.Int32) string {
	return frameServer(t, requests, false)
}

// frameServer starts a server that runs serveFrames, and returns its URL.
func frameServer(t *testing.T, requests *atomic.Int32, retires bool) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		all.Wait()
	})
	all.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { _ = conn.Close() })
			all.Go(func() { serveFrames(conn, requests, retires) })
		}
	})
	return "http://" + listener.Addr().String()
}

// serveFrames is a minimal HTTP/2 server. Its constants are from RFC 9113 and RFC 7541. It resets the second stream,
// or if retires is set, declares it unprocessed with GOAWAY.
func serveFrames(conn net.Conn, requests *atomic.Int32, retires bool) {
	const (
		headers, reset, settings = 1, 3, 4
		goAway                   = 7
		endStream, endHeaders    = 1, 4
		protocolError, status200 = 1, 0x88
	)
	write := func(frameType, flags, stream byte, payload ...byte) {
		_, _ = conn.Write(append([]byte{0, 0, byte(len(payload)), frameType, flags, 0, 0, 0, stream}, payload...))
	}
	in := bufio.NewReader(conn)
	_, _ = in.Discard(len("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"))
	write(settings, 0, 0)
	for {
		var head [9]byte
		if _, err := io.ReadFull(in, head[:]); err != nil {
			return
		}
		_, _ = in.Discard(int(head[1])<<8 | int(head[2]))
		switch {
		case head[3] != headers:
		case requests.Add(1) != 2:
			write(headers, endStream|endHeaders, head[8], status200)
		case retires:
			lastProcessed := head[8] - 2
			write(goAway, 0, 0, 0, 0, 0, lastProcessed, 0, 0, 0, 0)
		default:
			write(reset, 0, head[8], 0, 0, 0, protocolError)
		}
	}
}

var errNotSent = errors.New("not sent")

func newOnce(base http.RoundTripper) http.RoundTripper { return Once(base, errNotSent) }

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// countArrivals sends a request on a reused connection to a server that reads it and then fails. It returns how many
// times the server received the request.
func countArrivals(
	t *testing.T, wrap func(http.RoundTripper) http.RoundTripper, http2 bool, header, body string,
) (int32, error) {
	var requests atomic.Int32
	base, serve := &http.Transport{}, dyingServer
	if http2 {
		base.Protocols, serve = &http.Protocols{}, resettingServer
		base.Protocols.SetUnencryptedHTTP2(true)
	}
	defer base.CloseIdleConnections()
	url, transport := serve(t, &requests), wrap(base)
	post := func() error {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
		if err != nil {
			return err
		}
		r.Header.Set(header, "k")
		response, err := transport.RoundTrip(r)
		if r.Header.Get(header) != "k" {
			t.Error("the caller's request has changed")
		}
		if err != nil {
			return err
		}
		return response.Body.Close()
	}
	if err := post(); err != nil {
		t.Fatal(err)
	}
	err := post()
	return requests.Load() - 1, err
}

func TestOnceNeverResendsRequest(t *testing.T) { // [B5]
	for _, http2 := range []bool{false, true} {
		for _, header := range []string{"Idempotency-Key", "X-Idempotency-Key"} {
			for _, body := range []string{"", "book"} {
				n, err := countArrivals(t, newOnce, http2, header, body)
				if n != 1 || err == nil || errors.Is(err, errNotSent) {
					t.Errorf("with HTTP/2 %v, %s, and the body %q, the request arrived %d times: %v",
						http2, header, body, n, err)
				}
			}
		}
	}
}

func TestOnceResendsRequestThatHTTP2DeclaresUnprocessed(t *testing.T) { // [B5]
	for _, isForwarded := range []bool{false, true} {
		var requests atomic.Int32
		base := &http.Transport{Protocols: &http.Protocols{}}
		base.Protocols.SetUnencryptedHTTP2(true)
		url := frameServer(t, &requests, true)
		for range 2 {
			r := must.Value(http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader("book")))
			if isForwarded { // a server's request has no GetBody
				r.GetBody = nil
			}
			response, err := newOnce(base).RoundTrip(r)
			if err != nil {
				t.Fatal(err)
			}
			_ = response.Body.Close()
		}
		base.CloseIdleConnections()
		if n := requests.Load(); n != 3 {
			t.Errorf("the server received %d requests, want two and the unprocessed one", n)
		}
	}
}

// Clearing GetBody, the usual advice, isn't enough. This also proves that the test servers trigger net/http's retries.
func TestNaiveTransportsResendRequest(t *testing.T) {
	withRequestEdit := func(change func(*http.Request)) func(http.RoundTripper) http.RoundTripper {
		return func(base http.RoundTripper) http.RoundTripper {
			return transportFunc(func(r *http.Request) (*http.Response, error) {
				r = r.Clone(r.Context())
				change(r)
				return base.RoundTrip(r)
			})
		}
	}
	noGetBody := withRequestEdit(func(r *http.Request) { r.GetBody = nil })
	if n, _ := countArrivals(t, noGetBody, false, "Idempotency-Key", ""); n != 2 {
		t.Errorf("without GetBody, the request arrived %d times over HTTP/1", n)
	}
	// Once relies on this: net/http doesn't retry after PROTOCOL_ERROR.
	unchanged := withRequestEdit(func(*http.Request) {})
	if n, _ := countArrivals(t, unchanged, true, "Idempotency-Key", "book"); n != 1 {
		t.Errorf("the request arrived %d times over HTTP/2", n)
	}
}

func TestOnceReportsNotSentOnlyWithoutConnection(t *testing.T) {
	untrusted := httptest.NewUnstartedServer(nil)
	untrusted.Config.ErrorLog = log.New(io.Discard, "", 0)
	untrusted.StartTLS()
	defer untrusted.Close()
	refusing := &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return nil, io.EOF },
	}
	silent := transportFunc(func(*http.Request) (*http.Response, error) { return nil, io.EOF })
	for name, c := range map[string]struct {
		base    http.RoundTripper
		notSent bool
	}{
		"no connection":               {base: refusing, notSent: true},
		"a failed handshake":          {base: nil, notSent: true},
		"a base that reports nothing": {base: silent, notSent: false},
	} {
		client := &http.Client{Transport: newOnce(c.base)}
		_, err := client.Post(untrusted.URL, "text/plain", nil)
		if err == nil || errors.Is(err, errNotSent) != c.notSent {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A server can act, and then redirect to an address that is down [C2].
func TestOnceAfterARedirectDoesNotReportNotSent(t *testing.T) {
	downURL := "http://" + porttest.Reserve(t)
	client := &http.Client{Transport: newOnce(nil)}
	if _, err := client.Post(downURL, "text/plain", strings.NewReader("book")); !errors.Is(err, errNotSent) {
		t.Errorf("without a redirect: got %v", err)
	}
	for _, status := range []int{301, 302, 303, 307, 308} {
		server := httptest.NewServer(http.RedirectHandler(downURL, status))
		_, err := client.Post(server.URL, "text/plain", strings.NewReader("book"))
		server.Close()
		if err == nil || errors.Is(err, errNotSent) {
			t.Errorf("after %d: got %v", status, err)
		}
	}
}
