package server

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestCollectorClient has a collector with a private authority that asks for a client certificate.
func TestCollectorClient(t *testing.T) {
	collector := httptest.NewUnstartedServer(http.NotFoundHandler())
	collector.EnableHTTP2, collector.TLS = true, &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	collector.StartTLS()
	defer collector.Close()
	key, err := x509.MarshalPKCS8PrivateKey(collector.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "both.pem")
	both := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: collector.Certificate().Raw})
	both = append(both, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if err := os.WriteFile(path, both, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{
		"CERTIFICATE": path, "TRACES_CLIENT_CERTIFICATE": path, "TRACES_CLIENT_KEY": path, "TIMEOUT": "1", "TRACES_TIMEOUT": "60000",
	} {
		t.Setenv("OTEL_EXPORTER_OTLP_"+name, value)
	}
	c := newCollectorClient()
	defer c.CloseIdleConnections()
	r, err := c.Get(collector.URL)
	if err != nil {
		t.Fatal(err)
	}
	r.Body.Close()
	if r.ProtoMajor != 2 || c.Timeout != time.Minute {
		t.Errorf("got %s and the timeout %v, want HTTP/2 and a minute", r.Proto, c.Timeout)
	}
}
