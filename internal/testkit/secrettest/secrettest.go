// Package secrettest encodes text in the ways that editors and shells save it, to test code that reads secret files.
package secrettest

import (
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"unicode/utf16"
)

// Save encodes text randomly: as UTF-8 or UTF-16, with LF or CRLF line endings, with up to two trailing newlines, and
// with a byte order mark, which is optional only for UTF-8.
func Save(r *rand.Rand, text string) []byte {
	text = strings.TrimRight(text, "\n") + strings.Repeat("\n", r.IntN(3))
	if r.IntN(2) == 0 {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	wide := r.IntN(2) == 0
	if r.IntN(2) == 0 || wide {
		text = "\ufeff" + text
	}
	if !wide {
		return []byte(text)
	}
	order := []binary.ByteOrder{binary.LittleEndian, binary.BigEndian}[r.IntN(2)]
	raw, _ := binary.Append(nil, order, utf16.Encode([]rune(text))) // it fails only for other types
	return raw
}
