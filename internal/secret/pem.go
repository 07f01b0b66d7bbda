package secret

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
)

// KeyPair reads a certificate chain and its private key from PEM files. Unlike tls.LoadX509KeyPair, it accepts
// UTF-16 and byte order marks (see [ReadText]), and its errors explain common format problems.
func KeyPair(certificatePath, keyPath string) (tls.Certificate, error) {
	certificate, err := readPEM(certificatePath)
	key, keyErr := readPEM(keyPath)
	if err := cmp.Or(err, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(certificate, key)
	switch {
	case err == nil:
		return pair, nil
	case bytes.Contains(key, []byte("ENCRYPTED")):
		return pair, fmt.Errorf("the key in %s is encrypted; "+
			"write it without a passphrase: openssl pkey -in %[1]s -out NEW", keyPath)
	}
	return pair, cmp.Or(checkPEM(certificatePath, certificate), checkPEM(keyPath, key), err)
}

// Certificates reads the certificates in a PEM file. Like crypto/x509, it skips invalid ones. It returns an error if
// none is valid.
func Certificates(path string) (all []*x509.Certificate, err error) {
	text, err := readPEM(path)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil &&
			block.Type == "CERTIFICATE" && len(block.Headers) == 0 {
			all = append(all, c)
		}
	}
	if err != nil || all == nil {
		return nil, cmp.Or(err, checkPEM(path, text), fmt.Errorf("%s has no certificate in PEM", path))
	}
	return all, nil
}

// readPEM is ReadText with advice for the binary formats of keys and certificates.
func readPEM(path string) ([]byte, error) {
	text, err := ReadText(path)
	if errors.Is(err, ErrNotText) {
		return nil, fmt.Errorf("%s isn't in PEM: it %w; convert DER or PKCS #12 with openssl, or write it in UTF-8",
			path, ErrNotText)
	}
	return text, err
}

// checkPEM returns nil if text contains a PEM block, and otherwise an error that names the likely cause.
func checkPEM(path string, text []byte) error {
	var cause string
	switch block, _ := pem.Decode(text); {
	case block != nil:
		return nil
	case len(bytes.TrimSpace(text)) == 0:
		cause = "it is empty"
	case bytes.HasPrefix(text, []byte("LS0tLS1CRUdJTi")): // "-----BEGIN" in base64
		cause = "all of it is in base64; decode it with base64 -d"
	case bytes.Contains(text, []byte(`-----\n`)):
		cause = `it has \n in place of line breaks`
	default:
		cause = "-----BEGIN and -----END must each start a line, without quotes, indentation, or NAME="
	}
	return fmt.Errorf("%s isn't in PEM: %s", path, cause)
}

// AuthorityHint returns advice to append to err's message if err reports an unknown certificate authority. Otherwise,
// it returns "".
func AuthorityHint(err error) string {
	if !errors.As(err, new(x509.UnknownAuthorityError)) {
		return ""
	}
	// crypto/x509 silently ignores this file if it is unusable, so read it again to report the problem.
	if path := os.Getenv("SSL_CERT_FILE"); path != "" {
		if _, err := Certificates(path); err != nil {
			return "; SSL_CERT_FILE can't be used: " + err.Error()
		}
	}
	// Certificates accepts UTF-16 and byte order marks, but crypto/x509 doesn't, so the advice names the encoding.
	return "; to trust a private certificate authority, set SSL_CERT_FILE to its certificate, " +
		"in PEM and UTF-8 without a byte order mark"
}
