package lookalike

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

const (
	nonJoiner        = '\u200c'
	joiner           = '\u200d'
	textStyle        = '\ufe0e'
	emojiStyle       = '\ufe0f'
	keycap           = '\u20e3'
	ideographicSpace = '\u3000'
	blackFlag        = '🏴'

	// maxAccents is the number of nonspacing marks that UTS 39, section 5.4, allows on one letter. A taller stack can
	// cover other text.
	maxAccents = 4
	// maxVariants limits the ideographs with a variation selector in one text. Real names need only a few, and a long
	// sequence can encode a hidden message.
	maxVariants = 4
)

// Misleading returns the sorted byte offsets of the characters in s that could deceive a reader, because they are
// invisible, reorder the text, or cover other characters.
//
// Plain spaces and line feeds are allowed, as are invisible characters that have a visible effect:
//   - joiners, in the contexts that UAX 31 and UTS 39 permit
//   - the parts of an emoji sequence (UTS 51)
//   - the variation selector of an ideograph
//   - the ideographic space inside East Asian text, such as a Japanese name
func Misleading(s string) []int {
	var found, variants []int
	accents := 0 // length of the current run of combining marks
	flagEnd := 0 // end offset of the last valid flag emoji's tags
	for i, r := range s {
		before, after := s[:i], s[i+runeLen(s[i:]):]
		if unicode.In(r, unicode.Mn, unicode.Me) {
			accents++
		} else {
			accents = 0
		}
		switch {
		case r == blackFlag:
			flagEnd = len(s) - len(after) + flagTagsLen(after)
		case i < flagEnd, r == ' ', r == '\n':
		case selectsIdeograph(before, r):
			variants = append(variants, i)
		case accents > maxAccents, isInvisible(r) && !hasVisibleEffect(before, r, after):
			found = append(found, i)
		}
	}
	if len(variants) > maxVariants {
		found = append(found, variants...)
		slices.Sort(found)
	}
	return found
}

// Reveal replaces line feeds and [Misleading] characters with their code points, such as [U+202E].
func Reveal(s string) string {
	var b strings.Builder
	misleading := Misleading(s)
	for i, r := range s {
		if _, found := slices.BinarySearch(misleading, i); found || r == '\n' {
			fmt.Fprintf(&b, "[%U]", r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// NormalizeWhitespace normalizes the whitespace in free text, such as a reason, so that harmless typography isn't
// reported as misleading. It trims the text, and converts line endings to line feeds and unusual spaces to plain ones.
//
// Use it only for text that is meant for humans, never for a value that software receives.
func NormalizeWhitespace(s string) string {
	s = strings.TrimSpace(strings.ReplaceAll(s, "\r\n", "\n"))
	var b strings.Builder
	copied := 0
	for _, i := range Misleading(s) {
		r, size := utf8.DecodeRuneInString(s[i:])
		b.WriteString(s[copied:i])
		copied = i + size
		switch {
		case strings.ContainsRune("\r\v\f\u0085\u2028\u2029", r):
			b.WriteByte('\n')
		case unicode.IsSpace(r):
			b.WriteByte(' ')
		case r == nonJoiner && unicode.Is(unicode.Arabic, lastRune(s[:i])):
			// Drop it. Persian writers also type a non-joiner after letters that wouldn't join anyway.
		default:
			b.WriteRune(r)
		}
	}
	return b.String() + s[copied:]
}

// hasVisibleEffect reports whether the invisible character r changes how the text around it is rendered.
func hasVisibleEffect(before string, r rune, after string) bool {
	last, next := lastRune(before), firstRune(after)
	switch r {
	case nonJoiner:
		return breaksConnection(before, after) ||
			endsWithVirama(before) && unicode.IsLetter(next) && next >= utf8.RuneSelf
	case joiner:
		return joinsEmoji(before, next) || endsWithVirama(before) && !unicode.Is(dependentVowel, next)
	case emojiStyle:
		return unicode.Is(pictographic, last) || next == keycap && strings.ContainsRune("0123456789#*", last)
	case textStyle:
		return unicode.Is(pictographic, last)
	case ideographicSpace:
		return before != "" && after != "" && (isEastAsian(last) || isEastAsian(next))
	}
	// Mongolian has its own variation selectors, and a separator before a final vowel.
	return unicode.Is(unicode.Mongolian, r) && unicode.Is(unicode.Mongolian, last) && unicode.IsLetter(last)
}

// breaksConnection reports whether two letters would join without a non-joiner, as in Persian.
func breaksConnection(before, after string) bool {
	last := lastRune(strings.TrimRightFunc(before, isNonspacing))
	next := firstRune(strings.TrimLeftFunc(after, isNonspacing))
	return unicode.Is(joinsNext, last) && unicode.Is(joinsPrevious, next)
}

// endsWithVirama reports whether s ends with a letter and a virama, the mark that suppresses a vowel in Indic scripts.
// A joiner or non-joiner in that position selects how the consonants combine.
func endsWithVirama(s string) bool {
	const viramaClass = 9
	stem := strings.TrimRightFunc(s, isNonspacing)
	letter := lastRune(stem)
	if !unicode.IsLetter(letter) || unicode.In(letter, unicode.Latin, unicode.Greek, unicode.Cyrillic) {
		return false
	}
	return strings.ContainsFunc(s[len(stem):], func(r rune) bool {
		return norm.NFC.PropertiesString(string(r)).CCC() == viramaClass
	})
}

// joinsEmoji reports whether a joiner between before and next would connect two emoji.
func joinsEmoji(before string, next rune) bool {
	last, size := utf8.DecodeLastRuneInString(before)
	if skinTone := last >= 0x1F3FB && last <= 0x1F3FF; skinTone || last == emojiStyle {
		last = lastRune(before[:len(before)-size])
	}
	return unicode.Is(pictographic, last) && unicode.Is(pictographic, next)
}

// flagTagsLen returns the length in bytes of the tag characters at the start of s, if they turn a preceding black flag
// into the flag of England, Scotland, or Wales. Otherwise, it returns 0. UTS 51 recommends no other tag sequence, and
// arbitrary tags can encode a hidden message.
func flagTagsLen(s string) int {
	const firstTag = 0xE0000
	for _, region := range []string{"gbeng", "gbsct", "gbwls"} {
		tags := strings.Map(func(r rune) rune { return firstTag + r }, region+"\x7f")
		if strings.HasPrefix(s, tags) {
			return len(tags)
		}
	}
	return 0
}

// selectsIdeograph reports whether r follows an ideograph and is one of the variation selectors used for ideographs.
func selectsIdeograph(before string, r rune) bool {
	inUse := r >= 0xFE00 && r <= 0xFE02 || r >= 0xE0100 && r <= 0xE011F
	return inUse && unicode.Is(unicode.Unified_Ideograph, lastRune(before))
}

func isEastAsian(r rune) bool {
	punctuation := r > ideographicSpace && r <= 0x303F || r == 'ー' || r >= '！' && r <= '～'
	return punctuation ||
		!isInvisible(r) && unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul)
}

func isNonspacing(r rune) bool { return unicode.Is(unicode.Mn, r) }

func firstRune(s string) rune {
	r, _ := utf8.DecodeRuneInString(s)
	return r
}

func lastRune(s string) rune {
	r, _ := utf8.DecodeLastRuneInString(s)
	return r
}

func runeLen(s string) int {
	_, size := utf8.DecodeRuneInString(s)
	return size
}
