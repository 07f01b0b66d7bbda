package spelling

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

	// mostAccents is the number of nonspacing marks on one letter that UTS 39, section 5.4, allows. More can cover other text.
	mostAccents = 4
	// mostVariants is the number of ideographs with a variation selector in one text. Names need few, and many can spell a message.
	mostVariants = 4
)

// Misleading returns the byte offsets of the characters that a reader would miss, or that reorder or cover others.
//
// An invisible character is ordinary if the reader sees its effect. That holds for a joiner in the contexts of UAX 31 and UTS 39,
// for the parts of an emoji sequence of UTS 51, for the variant of an ideograph, and for the wide space in a Japanese name.
// Plain spaces and line feeds are ordinary too.
func Misleading(s string) []int {
	var found, variants []int
	accents := 0
	flagEnd := 0
	for i, r := range s {
		before, after := s[:i], s[i+runeLen(s[i:]):]
		if unicode.In(r, unicode.Mn, unicode.Me) {
			accents++
		} else {
			accents = 0
		}
		switch {
		case r == blackFlag:
			flagEnd = len(s) - len(after) + regionOfFlag(after)
		case i < flagEnd, r == ' ', r == '\n':
		case selectsIdeograph(before, r):
			variants = append(variants, i)
		case accents > mostAccents, invisible(r) && !hasEffect(before, r, after):
			found = append(found, i)
		}
	}
	if len(variants) > mostVariants {
		found = append(found, variants...)
		slices.Sort(found)
	}
	return found
}

// Reveal writes line feeds and the characters that can mislead as their numbers.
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

// Prose tidies a text that only people read, such as a reason, so that its typography doesn't count as misleading. Each line end
// becomes a line feed, and each unusual space a plain one. Never use it for a value that a program gets.
func Prose(s string) string {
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
			// Writers of Persian also type it after letters that don't join anyway.
		default:
			b.WriteRune(r)
		}
	}
	return b.String() + s[copied:]
}

// hasEffect reports whether a reader sees what an invisible character does between its neighbors.
func hasEffect(before string, r rune, after string) bool {
	last, next := lastRune(before), firstRune(after)
	switch r {
	case nonJoiner:
		return breaksConnection(before, after) || endsWithVirama(before) && unicode.IsLetter(next) && next >= utf8.RuneSelf
	case joiner:
		return joinsEmoji(before, next) || endsWithVirama(before) && !unicode.Is(dependentVowel, next)
	case emojiStyle:
		return unicode.Is(pictographic, last) || next == keycap && strings.ContainsRune("0123456789#*", last)
	case textStyle:
		return unicode.Is(pictographic, last)
	case ideographicSpace:
		return before != "" && after != "" && (eastAsian(last) || eastAsian(next))
	}
	// Mongolian has its own variation selectors, and a separator before a final vowel.
	return unicode.Is(unicode.Mongolian, r) && unicode.Is(unicode.Mongolian, last) && unicode.IsLetter(last)
}

// breaksConnection reports whether two letters would join without a non-joiner, as in Persian.
func breaksConnection(before, after string) bool {
	last := lastRune(strings.TrimRightFunc(before, nonspacing))
	next := firstRune(strings.TrimLeftFunc(after, nonspacing))
	return unicode.Is(joinsNext, last) && unicode.Is(joinsPrevious, next)
}

// endsWithVirama reports whether a joiner after s would choose the form of a conjunct, as in the scripts of India.
func endsWithVirama(s string) bool {
	const viramaClass = 9
	stem := strings.TrimRightFunc(s, nonspacing)
	letter := lastRune(stem)
	if !unicode.IsLetter(letter) || unicode.In(letter, unicode.Latin, unicode.Greek, unicode.Cyrillic) {
		return false
	}
	return strings.ContainsFunc(s[len(stem):], func(r rune) bool {
		return norm.NFC.PropertiesString(string(r)).CCC() == viramaClass
	})
}

func joinsEmoji(before string, next rune) bool {
	last, size := utf8.DecodeLastRuneInString(before)
	if skinTone := last >= 0x1F3FB && last <= 0x1F3FF; skinTone || last == emojiStyle {
		last = lastRune(before[:len(before)-size])
	}
	return unicode.Is(pictographic, last) && unicode.Is(pictographic, next)
}

// regionOfFlag returns the size of the tags at the start of s, if they make a black flag that of England, Scotland, or Wales.
// UTS 51 recommends no other tag sequence, and the tags of any other one can spell a message.
func regionOfFlag(s string) int {
	const firstTag = 0xE0000
	for _, region := range []string{"gbeng", "gbsct", "gbwls"} {
		tags := strings.Map(func(r rune) rune { return firstTag + r }, region+"\x7f")
		if strings.HasPrefix(s, tags) {
			return len(tags)
		}
	}
	return 0
}

// selectsIdeograph reports whether r is one of the variation selectors that are in use for ideographs, and follows one.
func selectsIdeograph(before string, r rune) bool {
	inUse := r >= 0xFE00 && r <= 0xFE02 || r >= 0xE0100 && r <= 0xE011F
	return inUse && unicode.Is(unicode.Unified_Ideograph, lastRune(before))
}

func eastAsian(r rune) bool {
	punctuation := r > ideographicSpace && r <= 0x303F || r == 'ー' || r >= '！' && r <= '～'
	return punctuation || !invisible(r) && unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul)
}

func nonspacing(r rune) bool { return unicode.Is(unicode.Mn, r) }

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
