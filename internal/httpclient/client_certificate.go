package httpclient

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
)

// NewWithCertificate is like [New], for a server that can ask for a client certificate. certificate runs in each such
// handshake, and returns nil if there is none. If the connection then fails, the error is a [CertificateError].
func NewWithCertificate(certificate func() *tls.Certificate) *http.Client {
	client := New()
	t, ok := client.Transport.(*http.Transport)
	if !ok { // the application has replaced http.DefaultTransport
		return client
	}
	if t.TLSClientConfig == nil {
		t.TLSClientConfig = &tls.Config{}
	}
	t.TLSClientConfig.GetClientCertificate = func(info *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		presented := certificate()
		if asked, ok := info.Context().Value(askedKey{}).(*atomic.Pointer[CertificateError]); ok {
			asked.Store(&CertificateError{WasPresented: presented != nil})
		}
		if presented == nil {
			return &tls.Certificate{}, nil
		}
		return presented, nil
	}
	client.Transport = certificateTransport{t}
	return client
}

// A CertificateError means that a new connection failed after the server had asked for a client certificate.
type CertificateError struct {
	WasPresented bool
	Err          error
}

func (e *CertificateError) Error() string { return e.Err.Error() }
func (e *CertificateError) Unwrap() error { return e.Err }

// IsRejection reports whether the server's TLS alert arrived. Otherwise, the connection can have failed for another
// reason. In TLS 1.3, the client's handshake ends before the server's check, so the alert can be lost.
func (e *CertificateError) IsRejection() bool {
	failure, ok := errors.AsType[*net.OpError](e.Err)
	return ok && failure.Op == "remote error"
}

// askedKey is the context key under which a handshake tells its request that the server has asked for a certificate.
type askedKey struct{}

type certificateTransport struct{ *http.Transport }

func (t certificateTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	var asked atomic.Pointer[CertificateError]
	response, err := t.Transport.RoundTrip(r.WithContext(context.WithValue(r.Context(), askedKey{}, &asked)))
	if failure := asked.Load(); err != nil && failure != nil && r.Context().Err() == nil {
		return nil, &CertificateError{WasPresented: failure.WasPresented, Err: err}
	}
	return response, err
}
