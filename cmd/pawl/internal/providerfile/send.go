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
)

const (
	maxBody    = 8 << 20 // of a response
	maxHeaders = 64 << 10

	connectWithin = 30 * time.Second
)

// newClient returns a client that sends each request once [E1]. net/http can repeat a request on a connection that was used
// before, and in HTTP/2 on any connection.
func newClient() *http.Client {
	t := &http.Transport{
		DisableKeepAlives: true, Protocols: new(http.Protocols), Proxy: http.ProxyFromEnvironment, MaxResponseHeaderBytes: maxHeaders,
		TLSClientConfig: &tls.Config{ClientSessionCache: tls.NewLRUClientSessionCache(0)},
		// net/http goes on connecting after a request has ended.
		DialContext: (&net.Dialer{Timeout: connectWithin}).DialContext, TLSHandshakeTimeout: connectWithin,
	}
	t.Protocols.SetHTTP1(true)
	client := httpclient.With(t)
	client.CheckRedirect = httpclient.NoRedirect
	return client
}

// ask makes a request that changes nothing at the provider.
func (p *Provider) ask(ctx context.Context, f *filler, e config.Endpoint) (response, error) {
	token, err := p.accessToken(ctx)
	if err != nil {
		return response{}, err
	}
	r, _, err := p.send(ctx, f, get(e), token)
	return r, err
}

// send makes one request. token is nil without OAuth. If sent is false, no byte of the request has left. The errors of
// net/http have the URL and parts of the response, so send never passes them on [S2].
func (p *Provider) send(ctx context.Context, f *filler, t config.ProviderRequest, token *token) (_ response, sent bool, _ error) {
	request, err := f.request(t)
	if err != nil {
		return response{}, false, trouble{text: err.Error(), credentials: f.lacksSecret}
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
		return response{}, false, unclear("cannot connect to the provider: %s", whyUnconnected(err))
	case ctx.Err() != nil:
		return response{}, true, unclear("the provider didn't respond within call_timeout")
	default:
		return response{}, true, unclear("the connection ended without a valid response")
	}
	got := response{status: uint(r.StatusCode), body: readBody(r), retryAfter: retryAfter(r.Header)}
	if token != nil && r.StatusCode == http.StatusUnauthorized {
		got.tokenEnded = token.reject()
	}
	return got, true, nil
}

// readBody reads and closes a body. It returns nil if the body is cut off or too large, because the status can be enough.
func readBody(r *http.Response) []byte {
	defer r.Body.Close()
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	if err != nil || len(body) > maxBody {
		return nil
	}
	return asJSON(body, r.Header.Get("Content-Type"))
}

func whyUnconnected(err error) string {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "its certificate has expired, is for another host, or is from an unknown authority"
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return "the name of its host can't be resolved"
	}
	return "the connection or its TLS handshake was refused, or took too long"
}

// retryAfter returns how long a response asks the client to wait, or zero. Without Retry-After, it reads the end of a rate
// limit that is used up, as GitHub writes it: in seconds since 1970.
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
