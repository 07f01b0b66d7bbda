// Package lookalike detects invisible characters and Unicode differences that make distinct strings look the same. They
// typically come from copying and pasting, Windows line endings, and keyboards that enter é as two code points.
//
// Start with spelling.go, which normalizes and compares names ([Normalize], [Alike]) and describes stray characters for
// error messages. misleading.go finds characters that could hide or disguise text that a user reads ([Misleading]).
package lookalike

import (
	"fmt"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Normalize returns the normalized form of a name: Unicode NFC, without leading or trailing whitespace or invisible
// characters. Invisible characters inside the name are kept, because emoji and Persian need joiners.
//
// Use the result only for comparisons and messages. It can't replace the name, because another Pawl instance may use
// the original.
func Normalize(name string) string { return trimInvisible(norm.NFC.String(name)) }

// DescribeNonNormalized describes why name differs from Normalize(name), such as "a space (U+0020) at its end". It
// returns "" if name is already normalized.
func DescribeNonNormalized(name string) string {
	switch {
	case trimInvisible(name) != name:
		return describeTrimmed(name, trimInvisible(name))
	case Normalize(name) != name:
		return "characters that aren't in Unicode's form NFC, such as a letter with a separate accent"
	}
	return ""
}

// StrayChar describes a leading or trailing invisible character or quote in s, which is typically a path or URL. An
// example is "a carriage return (U+000D) at its end". It returns "" if there is none.
func StrayChar(s string) string {
	return describeTrimmed(s, strings.TrimFunc(trimInvisible(s), isQuote))
}

// Hint returns text to append to an error about a path or URL if one of its segments has a stray character, or if it
// contains a backslash on a system that uses slashes. Otherwise, it returns "".
func Hint(path string) string {
	for part := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' || r == '\\' }) {
		if stray := StrayChar(part); stray != "" {
			return " (the name has " + stray + ")"
		}
	}
	if filepath.Separator == '/' && strings.Contains(path, `\`) {
		return ` (the name has a backslash; separate folders with /)`
	}
	return ""
}

// describeTrimmed describes the first or last character of s, whichever was removed to produce trimmed. It returns ""
// if nothing was removed.
func describeTrimmed(s, trimmed string) string {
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

// Describe returns a human-readable name for r, such as "a no-break space (U+00A0)".
func Describe(r rune) string {
	name, known := map[rune]string{
		' ': "a space", '\t': "a tab", '\r': "a carriage return", '\n': "a line break", '"': "a quote", '\'': "a quote",
		'\u00a0': "a no-break space", '\u200b': "a zero-width space", '\ufeff': "a byte order mark",
	}[r]
	switch {
	case known:
	case isQuote(r):
		name = "a curly quote"
	case isInvisible(r):
		name = "an invisible character"
	default:
		name = fmt.Sprintf("the character %q", r)
	}
	return fmt.Sprintf("%s (%U)", name, r)
}

// Alike reports whether two names are equal, ignoring case, whitespace, invisible characters, and NFC normalization.
func Alike(a, b string) bool {
	return strings.EqualFold(removeInvisible(a), removeInvisible(b))
}

// Fold returns a comparison key that is equal for two names if and only if they are [Alike]. Never store the key,
// because it can change with the Unicode version.
func Fold(name string) string {
	return strings.Map(func(r rune) rune {
		least := r
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			least = min(least, other)
		}
		return least
	}, removeInvisible(name))
}

// removeInvisible removes all whitespace and invisible characters from s, and converts the rest to NFC.
func removeInvisible(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' }) { // only visible ASCII
		return s
	}
	return norm.NFC.String(strings.Join(strings.FieldsFunc(s, isInvisible), ""))
}

// trimInvisible removes leading and trailing whitespace and invisible characters. It keeps the tags or the variation
// selector of a final emoji or ideograph, because they change its appearance.
func trimInvisible(s string) string {
	s = strings.TrimLeftFunc(s, isInvisible)
	visible := strings.TrimRightFunc(s, isInvisible)
	rest := s[len(visible):]
	last, _ := utf8.DecodeLastRuneInString(visible)
	next, size := utf8.DecodeRuneInString(rest)
	switch {
	case last < utf8.RuneSelf:
	case last == '🏴': // tag characters select the flag's region
		rest = strings.TrimLeftFunc(rest, func(r rune) bool { return r >= 0xE0020 && r <= 0xE007F })
	case unicode.In(last, unicode.Symbol, unicode.Punct, unicode.Han) && unicode.Is(unicode.Variation_Selector, next):
		rest = rest[size:]
	}
	return s[:len(s)-len(rest)]
}

func isInvisible(r rune) bool {
	if r < utf8.RuneSelf {
		return r <= ' ' || r == unicode.MaxASCII
	}
	const blankBraille = '\u2800'
	return r == blankBraille ||
		unicode.In(r, unicode.White_Space, unicode.Cc, unicode.Cf,
			unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point)
}

func isQuote(r rune) bool { return strings.ContainsRune(`"'‘’‚“”„`, r) }
