// Package secret reads tokens, passwords, and PEM files. A file is UTF-8, unless its byte order mark declares UTF-16.
// The mark is never a part of a secret. The package explains other formatting problems, and its errors and warnings
// never contain a secret.
//
// It never joins lines or removes quotes, because the other party's copy of the secret may contain the same characters.
// It returns a warning instead.
//
// Start with secret.go for tokens and passwords, or pem.go for certificates and private keys. Both use file.go to read
// and decode files.
package secret

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/pawl-go/pawl/internal/text/spelling"
)

const (
	maxFileSize   = 16 << 20 // far larger than a bundle of all public certificate authorities
	byteOrderMark = "\ufeff"
)

var errNotText = errors.New("is binary, or UTF-16 without a byte order mark")

// ReadText reads a text file of at most 16 MiB, and returns it in UTF-8, without byte order marks. A file with a NUL
// character is an error.
func ReadText(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, spelling.Hint(path))
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if err != nil {
		return nil, err
	}
	if len(raw) > maxFileSize {
		return nil, fmt.Errorf("%s has more than 16 MiB; check the path", path)
	}
	text, err := decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%s %w; save it as UTF-8 text", path, err)
	}
	return text, nil
}

// decode converts the content of a file to UTF-8. Its only error is errNotText.
func decode(raw []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), raw)
	if err != nil || bytes.IndexByte(text, 0) >= 0 {
		return nil, errNotText
	}
	// Converting or joining files leaves more marks at the start of a line, where they would hide a certificate.
	text = bytes.TrimPrefix(text, []byte(byteOrderMark))
	return bytes.ReplaceAll(text, []byte("\n"+byteOrderMark), []byte("\n")), nil
}
