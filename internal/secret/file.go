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
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/pawl-go/pawl/internal/text/lookalike"
)

const (
	maxFileSize   = 16 << 20 // far larger than a bundle of all public certificate authorities
	byteOrderMark = "\ufeff"
)

// ErrNotText matches the error for a file that is binary, or isn't entirely in one supported encoding.
var ErrNotText = errors.New("is binary, is UTF-16 without a byte order mark, " +
	"or mixes encodings, as after >> in PowerShell")

// ReadText reads a text file of at most 16 MiB, and returns it in UTF-8, without byte order marks. If the file has a
// NUL or an incomplete UTF-16 character, the error matches [ErrNotText]. ReadText then still returns the text, without
// NULs, for a caller that must honor the restrictions in an invalid file.
func ReadText(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, lookalike.Hint(path))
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
		return text, fmt.Errorf("%s %w; write all of it again in UTF-8", path, err)
	}
	return text, nil
}

// decode converts the content of a file to UTF-8. Its only error is ErrNotText, which comes with the text.
func decode(raw []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), raw)
	// Converting or joining files leaves more marks at the start of a line, where they would hide a certificate.
	text = bytes.TrimPrefix(text, []byte(byteOrderMark))
	text = bytes.ReplaceAll(text, []byte("\n"+byteOrderMark), []byte("\n"))
	isIncomplete := !utf8.Valid(raw) && bytes.Contains(text, []byte(string(utf8.RuneError)))
	if err != nil || isIncomplete || bytes.IndexByte(text, 0) >= 0 {
		return bytes.ReplaceAll(text, []byte{0}, nil), ErrNotText
	}
	return text, nil
}
