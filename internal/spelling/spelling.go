// Package spelling finds the characters by which two names differ although they look the same. Such characters come
// from copying and pasting, from line ends of Windows, and from keyboards that type é as two characters. It also finds the
// characters of a text that can mislead its reader.
package spelling

import (
	"fmt"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Clean returns the clean twin of a name: in Unicode's form NFC, and with nothing invisible at its ends. A name is clean
// if it equals its twin. Invisible characters inside stay, because emoji and Persian need their joiners.
//
// Use the twin only for comparisons and messages. Another instance can use the name as it is.
func Clean(name string) string { return trim(norm.NFC.String(name)) }

// Flaw says why a name isn't clean, such as "a space (U+0020) at its end". For a clean name, it returns "".
func Flaw(name string) string {
	switch {
	case trim(name) != name:
		return atEnd(name, trim(name))
	case Clean(name) != name:
		return "characters that aren't in Unicode's form NFC, such as a letter with a separate accent"
	}
	return ""
}

// Stray names an invisible character or a quote at an end of a path or an address, such as "a carriage return (U+000D) at
// its end". If there is none, it returns "".
func Stray(s string) string { return atEnd(s, strings.TrimFunc(trim(s), quote)) }

// Hint returns a remark for an error about a path or an address, if it or one of its folders has a stray character.
func Hint(path string) string {
	for part := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' || r == '\\' }) {
		if stray := Stray(part); stray != "" {
			return " (the name has " + stray + ")"
		}
	}
	if filepath.Separator == '/' && strings.Contains(path, `\`) {
		return ` (the name has a backslash; separate folders with /)`
	}
	return ""
}

// atEnd names an outermost character of s that its trimmed form lacks.
func atEnd(s, trimmed string) string {
	switch {
	case s == trimmed:
		return ""
	case strings.HasSuffix(s, trimmed):
		first, _ := utf8.DecodeRuneInString(s)
		return Describe(first) + " at its start"
	}
	last, _ := utf8.DecodeLastRuneInString(s)
	return Describe(last) + " at its end"
}

// Describe names a character for people, such as "a no-break space (U+00A0)".
func Describe(r rune) string {
	name, known := map[rune]string{
		' ': "a space", '\t': "a tab", '\r': "a carriage return", '\n': "a line break", '"': "a quote", '\'': "a quote",
		'\u00a0': "a no-break space", '\u200b': "a zero-width space", '\ufeff': "a byte order mark",
	}[r]
	switch {
	case known:
	case quote(r):
		name = "a curly quote"
	case invisible(r):
		name = "an invisible character"
	default:
		name = fmt.Sprintf("the character %q", r)
	}
	return fmt.Sprintf("%s (%U)", name, r)
}

// Alike reports whether two names are the same except for case, spaces, invisible characters, and Unicode's forms.
func Alike(a, b string) bool {
	return strings.EqualFold(visible(a), visible(b))
}

// Fold returns the same string for two names exactly if they are Alike. Never store it: Unicode's tables can change.
func Fold(name string) string {
	return strings.Map(func(r rune) rune {
		least := r
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			least = min(least, other)
		}
		return least
	}, visible(name))
}

func visible(s string) string {
	return norm.NFC.String(strings.Join(strings.FieldsFunc(s, invisible), ""))
}

// trim removes what is invisible at the ends of s. It keeps the characters that select the picture of a last emoji or
// ideograph, because people see their effect.
func trim(s string) string {
	s = strings.TrimLeftFunc(s, invisible)
	visible := strings.TrimRightFunc(s, invisible)
	rest := s[len(visible):]
	last, _ := utf8.DecodeLastRuneInString(visible)
	next, size := utf8.DecodeRuneInString(rest)
	switch {
	case last < utf8.RuneSelf:
	case last == '🏴': // tags say which region's flag it is
		rest = strings.TrimLeftFunc(rest, func(r rune) bool { return r >= 0xE0020 && r <= 0xE007F })
	case unicode.In(last, unicode.Symbol, unicode.Punct, unicode.Han) && unicode.Is(unicode.Variation_Selector, next):
		rest = rest[size:]
	}
	return s[:len(s)-len(rest)]
}

func invisible(r rune) bool {
	if r < utf8.RuneSelf {
		return r <= ' ' || r == unicode.MaxASCII
	}
	const blankBraille = '\u2800'
	return r == blankBraille ||
		unicode.In(r, unicode.White_Space, unicode.Cc, unicode.Cf, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point)
}

func quote(r rune) bool { return strings.ContainsRune(`"'‘’‚“”„`, r) }
