// Package secrettest writes text as editors and shells save it, for tests.
package secrettest

import (
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"unicode"
	"unicode/utf16"
)

// Save returns the same text with random line ends and in a random encoding.
func Save(r *rand.Rand, text string) []byte {
	text = strings.TrimRight(text, "\n") + strings.Repeat("\n", r.IntN(3))
	if r.IntN(2) == 0 {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	wide := r.IntN(2) == 0
	if r.IntN(2) == 0 || wide && strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxLatin1 }) {
		text = "\ufeff" + text
	}
	if !wide {
		return []byte(text)
	}
	order := []binary.ByteOrder{binary.LittleEndian, binary.BigEndian}[r.IntN(2)]
	raw, _ := binary.Append(nil, order, utf16.Encode([]rune(text))) // it fails only for other types
	return raw
}
