// Package secret reads tokens, passwords, and PEM files. It tolerates unambiguous formatting that editors and shells
// add, such as UTF-16 or a byte order mark (BOM), and explains other formatting problems. Errors and warnings never
// contain a secret.
//
// It never joins lines or removes quotes, because the other party's copy of the secret may contain the same characters.
// It returns a warning instead.
//
// Start with secret.go for tokens and passwords, or pem.go for certificates and private keys. Both use file.go to read
// and decode files.
package secret

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/pawl-go/pawl/internal/text/spelling"
)

const (
	maxFileSize = 16 << 20 // far larger than a bundle of all public certificate authorities
	bom         = "\ufeff" // the byte order mark
)

// ReadText reads a text file of at most 16 MiB. It converts UTF-16 to UTF-8, and removes byte order marks.
func ReadText(path string) ([]byte, error) {
	text, err := readFile(path)
	return []byte(stripBOMs(text)), err
}

// stripBOMs removes a BOM from the start of every line. Concatenating files leaves BOMs on lines after the first.
func stripBOMs(text string) string {
	return strings.ReplaceAll(strings.TrimPrefix(text, bom), "\n"+bom, "\n")
}

// readFile is like ReadText, but keeps the BOMs of a UTF-8 file.
func readFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("%w%s", err, spelling.Hint(path))
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if len(raw) > maxFileSize {
		return "", fmt.Errorf("%s has more than 16 MiB; check the path", path)
	}
	return decodeUTF16(string(raw)), err
}

// decodeUTF16 converts raw to UTF-8 if it is recognizable as UTF-16, and otherwise returns it unchanged.
func decodeUTF16(raw string) string {
	if len(raw)%2 != 0 || !strings.Contains(raw, "\x00") {
		return raw
	}
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		var units []uint16
		for pair := range slices.Chunk([]byte(raw), 2) {
			units = append(units, order.Uint16(pair))
		}
		// Without a BOM, UTF-16 is unambiguous only for Latin-1 text, in which every second byte is zero.
		if text, hasBOM := strings.CutPrefix(string(utf16.Decode(units)), bom); hasBOM ||
			slices.Max(units) <= unicode.MaxLatin1 {
			return text
		}
	}
	return raw
}
