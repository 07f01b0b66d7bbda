package pawltest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"sync"
	"testing"
)

// Network connects a handler to its provider, so that [Run] can lose and delay messages. If the provider speaks HTTP, use
// [Network.URL]. Otherwise, use [Call].
type Network struct {
	t *testing.T

	mu       sync.Mutex
	proxies  []*httptest.Server
	requests int                           // so far
	fault    fault                         // of the request with the number at
	at       int                           // 0 stands for all requests
	stall    func(request context.Context) // ends the time of the running call, and waits until the handler gives up the request
	late     func()                        // delivers the request that was held back

	busy     busy
	statuses []int // with which the provider itself has responded
}

// busy is how the provider responds if a call sends a request again, whose response was lost.
type busy struct {
	request string // the method and the URL
	status  int
	times   int // that are left
}

// busyTimes is more than the usual two retries of a client, and still ends a client that retries until it succeeds.
const busyTimes = 3

// fault is what happens to one request. The zero value is nothing.
type fault struct {
	dropped bool // the provider never gets the request
	late    bool // the provider gets the request at the end of the scenario
	slow    bool // the call times out
	lost    bool // the connection breaks instead of a response

	down   bool // new connections are refused from now on
	cut    bool // the response ends in the middle
	status int  // replaces the response
	again  int  // the status of each repetition of the request within the same call
}

func (f fault) needsHTTP() bool { return f.down || f.cut || f.status != 0 || f.again != 0 }

// with runs do under the lock.
func (n *Network) with(do func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	do()
}

// carry takes one request to the provider, and returns what must happen to the response.
func (n *Network) carry(ctx context.Context, deliver func(context.Context)) (f fault) {
	var stall func(context.Context)
	n.with(func() {
		if n.requests++; n.at == 0 || n.at == n.requests {
			f, stall = n.fault, n.stall
		}
		if f.late {
			n.late = func() { deliver(context.WithoutCancel(ctx)) }
		}
		if f.down {
			for _, proxy := range n.proxies {
				_ = proxy.Listener.Close()
			}
		}
	})
	if !f.dropped && !f.late {
		deliver(ctx)
	}
	if f.slow && stall != nil {
		stall(ctx)
	}
	return f
}

// Call sends one request over the network to a provider that doesn't speak HTTP, such as a fake in memory. Put it around each method
// of the provider's client. It returns the results of send, or the error of a broken connection or a timeout.
// If the request is delayed, send runs after Call returned.
func Call[T any](ctx context.Context, n *Network, send func(context.Context) (T, error)) (T, error) {
	var none, response T
	err := ctx.Err()
	if err != nil {
		return none, err
	}
	switch f := n.carry(ctx, func(ctx context.Context) { response, err = send(ctx) }); {
	case f.slow && ctx.Err() != nil:
		return none, ctx.Err()
	case f != fault{}:
		return none, fmt.Errorf("pawltest: the connection to the provider broke: %w", io.ErrUnexpectedEOF)
	}
	return response, err
}

// URL returns the address that the handler must use instead of the provider's, which can have http or https, and a path.
// The address belongs to a proxy on this host that speaks plain HTTP/1.1. It keeps requests and responses in memory.
func (n *Network) URL(provider string) string {
	n.t.Helper()
	target, err := url.Parse(provider)
	if err != nil || target.Host == "" || target.Scheme != "http" && target.Scheme != "https" {
		n.t.Fatal("pawltest: the provider's URL must begin with http:// or https://, and a host")
	}
	forward := &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: target.Scheme, Host: target.Host}) },
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}, // so that it never repeats a request
		ErrorLog:  log.New(n.t.Output(), "pawltest: ", 0),
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { n.serve(w, r, forward) }))
	n.t.Cleanup(func() {
		proxy.CloseClientConnections()
		proxy.Close()
	})
	n.with(func() { n.proxies = append(n.proxies, proxy) })
	local := *target
	local.Scheme, local.Host = "http", proxy.Listener.Addr().String()
	return local.String()
}

func (n *Network) serve(w http.ResponseWriter, r *http.Request, forward http.Handler) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	name := r.Method + " " + r.URL.String()
	if status := n.busyStatus(name); status != 0 {
		http.Error(w, http.StatusText(status), status)
		return
	}
	request, response := r.Clone(n.t.Context()), httptest.NewRecorder()
	request.Body = io.NopCloser(bytes.NewReader(body))
	request.Header.Del("Expect") // the recorder would take 100 Continue for the response
	f := n.carry(r.Context(), func(context.Context) { forward.ServeHTTP(response, request) })
	if f.again != 0 {
		n.with(func() { n.busy = busy{request: name, status: f.again, times: busyTimes} })
	}
	switch {
	case f.lost || f.slow:
		panic(http.ErrAbortHandler) // closes the connection
	case f.status != 0:
		http.Error(w, http.StatusText(f.status), f.status)
		return
	}
	n.with(func() { n.statuses = append(n.statuses, response.Code) })
	maps.Copy(w.Header(), response.Header())
	if f.cut {
		w.Header().Set("Content-Length", strconv.Itoa(response.Body.Len()))
		response.Body.Truncate(response.Body.Len() / 2)
	}
	w.WriteHeader(response.Code)
	_, _ = response.Body.WriteTo(w) // the handler may be gone
}

// busyStatus returns the status that a request gets instead of reaching the provider, or zero.
func (n *Network) busyStatus(request string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.busy.times == 0 || n.busy.request != request {
		return 0
	}
	n.busy.times--
	return n.busy.status
}
