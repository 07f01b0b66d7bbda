package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/secret"
)

// loadTLSConfig returns the server's TLS configuration, or nil if TLS is off. last is nil at startup.
//
// During a reload, the result is usable even with an error. If the new certificate is unusable, the previous one stays,
// which is safe because it grants no access. If the client CA file is unusable, the CA pool is empty, so every client
// is rejected.
func loadTLSConfig(c config.Config, last *authState, warn func(...string)) (*tls.Config, error) {
	if last != nil && (last.tls == nil) != (c.TLSCertificate == "") {
		return last.tls, nil // turning TLS on or off needs a restart
	}
	if c.TLSCertificate == "" {
		return nil, nil
	}
	pair, pairErr := loadCertificate(c, warn)
	switch {
	case pairErr != nil && last == nil:
		return nil, pairErr
	case pairErr != nil:
		pair = last.tls.Certificates[0]
	}
	t := &tls.Config{
		Certificates: []tls.Certificate{pair},
		NextProtos:   []string{"h2", "http/1.1"},
		MinVersion:   tls.VersionTLS12,
	}
	if c.TLSClientCA == "" {
		return t, pairErr
	}
	t.ClientCAs = x509.NewCertPool()
	t.ClientAuth = tls.RequireAndVerifyClientCert
	if c.TLSClientCA == config.InvalidPath {
		return t, errors.Join(pairErr,
			driver.Errorf(driver.ErrMisconfigured, "tls_client_ca is invalid, so no client can connect"))
	}
	authorities, err := secret.Certificates(c.TLSClientCA)
	if err != nil {
		return t, errors.Join(pairErr, driver.Errorf(driver.ErrMisconfigured, "tls_client_ca can't be used: %w", err))
	}
	for _, authority := range authorities {
		t.ClientCAs.AddCert(authority)
		warn(expiryWarnings("tls_client_ca", authority)...)
	}
	if text, err := secret.ReadText(c.TLSClientCA); err == nil &&
		bytes.Count(text, []byte("-----BEGIN CERTIFICATE-----")) > len(authorities) {
		warn("tls_client_ca has a damaged or truncated certificate, whose clients can't connect")
	}
	return t, pairErr
}

// loadCertificate loads the server's certificate chain and key. An expired certificate causes only a warning, because
// some proxies accept one.
func loadCertificate(c config.Config, warn func(...string)) (tls.Certificate, error) {
	pair, err := secret.KeyPair(c.TLSCertificate, c.TLSKey)
	if err != nil {
		return pair, driver.Errorf(driver.ErrMisconfigured, "tls_certificate and tls_key can't be used: %w", err)
	}
	for i, raw := range pair.Certificate {
		if certificate, err := x509.ParseCertificate(raw); err == nil {
			warn(expiryWarnings("tls_certificate", certificate)...)
			if i == 0 {
				pair.Leaf = certificate // GODEBUG can keep crypto/tls from setting it
			}
		}
	}
	return pair, nil
}

// expiryWarnings returns a warning if c isn't valid yet, has expired, or expires soon. key is the configuration key
// that refers to c.
func expiryWarnings(key string, c *x509.Certificate) []string {
	warning := func(what string, t time.Time, advice string) []string {
		return []string{fmt.Sprintf("the certificate %q in %s %s %s; %s",
			c.Subject, key, what, t.UTC().Format(time.RFC3339), advice)}
	}
	// Automatic renewal usually happens with a third of the lifetime left, so don't warn before the last quarter.
	soon := min(14*24*time.Hour, c.NotAfter.Sub(c.NotBefore)/4)
	switch now := time.Now(); {
	case now.Before(c.NotBefore):
		return warning("isn't valid before", c.NotBefore, "check this host's clock")
	case now.After(c.NotAfter):
		return warning("expired at", c.NotAfter, "renew it")
	case now.Add(soon).After(c.NotAfter):
		return warning("expires at", c.NotAfter, "renew it")
	}
	return nil
}

// certificateProblem returns a message if no client is trusted, or the server's leaf certificate is outside its
// validity period. It ignores the rest of the chain, because clients might have another path to a trusted root.
func (a *authState) certificateProblem() string {
	if a.tls == nil {
		return ""
	}
	if a.tls.ClientCAs.Equal(x509.NewCertPool()) {
		return "tls_client_ca can't be used, so no client can connect; see the server's log"
	}
	leaf := a.tls.Certificates[0].Leaf
	if now := time.Now(); now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		return strings.Join(expiryWarnings("tls_certificate", leaf), "")
	}
	return ""
}
