package providerfile

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/wait"
)

const (
	maxBody    = 8 << 20 // bytes of a response body
	maxHeaders = 64 << 10

	connectTimeout = 30 * time.Second
)

// newClient returns a client that sends each request at most once [E1]. net/http can transparently retry on a reused
// connection, so the client disables keep-alives, and HTTP/2, which shares one. It doesn't follow redirects.
func newClient() *http.Client {
	t := &http.Transport{
		DisableKeepAlives:      true,
		Protocols:              new(http.Protocols),
		Proxy:                  http.ProxyFromEnvironment,
		MaxResponseHeaderBytes: maxHeaders,
		TLSClientConfig:        &tls.Config{ClientSessionCache: tls.NewLRUClientSessionCache(0)},
		// net/http keeps dialing after a request is canceled, so dialing needs its own timeouts.
		DialContext:         (&net.Dialer{Timeout: connectTimeout}).DialContext,
		TLSHandshakeTimeout: connectTimeout,
	}
	t.Protocols.SetHTTP1(true)
	client := httpclient.NewWithTransport(t)
	client.CheckRedirect = httpclient.NoRedirect
	return client
}

// query sends a read-only GET request, for a check or a lookup.
func (p *Provider) query(ctx context.Context, f *renderer, e config.Endpoint) (response, error) {
	token, err := p.accessToken(ctx)
	if err != nil {
		return response{}, err
	}
	r, _, err := p.send(ctx, f, asGET(e), token)
	return r, err
}

// send renders and sends one request. token is nil without OAuth. sent is false only if no connection was established,
// which proves that the provider received nothing.
//
// Errors from net/http can contain the URL and parts of the response, so send replaces them with fixed text [S2].
func (p *Provider) send(
	ctx context.Context, f *renderer, t config.ProviderRequest, token *token,
) (_ response, sent bool, _ error) {
	request, err := f.buildRequest(t)
	if err != nil {
		return response{}, false, providerError{text: err.Error(), badCredentials: f.lacksSecret}
	}
	if token != nil {
		request.Header.Set("Authorization", "Bearer "+token.text)
	}
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	r, err := p.client.Do(request.WithContext(httptrace.WithClientTrace(ctx, trace)))
	switch {
	case err == nil:
	case !connected.Load():
		return response{}, false, providerErrorf("cannot connect to the provider: %s", describeConnectError(err))
	case wait.Err(ctx) != nil:
		return response{}, true, providerErrorf("the provider didn't respond within call_timeout")
	default:
		return response{}, true, providerErrorf("the connection ended without a valid response")
	}
	got := response{status: uint(r.StatusCode), body: readBody(r), retryAfter: retryAfter(r.Header)}
	if token != nil && r.StatusCode == http.StatusUnauthorized {
		got.tokenExpired = token.markRejected()
	}
	return got, true, nil
}

// readBody reads and closes a response body, and normalizes it with asJSON. A truncated or oversized body yields nil
// instead of an error, because the status alone might determine the outcome.
func readBody(r *http.Response) []byte {
	defer r.Body.Close()
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	if err != nil || len(body) > maxBody {
		return nil
	}
	return asJSON(body, r.Header.Get("Content-Type"))
}

func describeConnectError(err error) string {
	if tunnel, ok := errors.AsType[httpclient.TunnelError](err); ok {
		return tunnel.Error() + "; check HTTPS_PROXY and NO_PROXY"
	}
	if network, ok := errors.AsType[*net.OpError](err); ok && network.Op == "proxyconnect" {
		return "the proxy can't be reached; check HTTPS_PROXY and HTTP_PROXY"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "its certificate has expired, is for another host, or is from an unknown authority"
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return "the name of its host can't be resolved"
	}
	return "the connection or its TLS handshake was refused, or took too long"
}

// retryAfter returns the delay that a response requests, or zero. If there is no Retry-After header and the rate limit
// is exhausted, it uses X-RateLimit-Reset, in Unix seconds as GitHub sends it.
func retryAfter(h http.Header) time.Duration {
	if h.Get("Retry-After") != "" || h.Get("X-RateLimit-Remaining") != "0" {
		return httpclient.RetryAfter(h)
	}
	seconds, err := strconv.ParseUint(h.Get("X-RateLimit-Reset"), 10, 32)
	if err != nil {
		return 0
	}
	end := time.Unix(int64(seconds), 0).UTC().Format(http.TimeFormat)
	return httpclient.RetryAfter(http.Header{"Retry-After": {end}, "Date": h["Date"]})
}
