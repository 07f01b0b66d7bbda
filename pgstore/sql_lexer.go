package pgstore

import (
	"regexp"
	"slices"
	"strings"
)

// endsTransaction reports whether any statement in sql commits, rolls back, or prepares the transaction.
// ROLLBACK TO a savepoint doesn't count. The leading keywords of each statement are enough to decide, because
// the server doesn't let a procedure end an enclosing transaction. escapes is true if
// standard_conforming_strings is off.
func endsTransaction(sql string, escapes bool) bool {
	w, inBody := sqlLexer{sql, escapes}, false
	for w.rest != "" {
		first := w.next()
		switch ahead := w; {
		case inBody && isWord(first, "end"):
			inBody = false
		case isWord(first, "commit", "end", "abort"):
			return true
		case isWord(first, "rollback"):
			if second := ahead.next(); !isWord(second, "to") &&
				!(isWord(second, "work", "transaction") && isWord(ahead.next(), "to")) {
				return true
			}
		case isWord(first, "prepare") && isWord(ahead.next(), "transaction") && !isWord(ahead.next(), "as", "("):
			return true
		}
		if first != ";" && !strings.Contains(w.rest, ";") { // the last statement
			break
		}
		for last, word := "", first; word != ";" && word != ""; last, word = word, w.next() {
			// BEGIN ATOMIC starts a function body, whose closing END isn't a commit.
			if isWord(word, "atomic") && isWord(last, "begin") && isWord(first, "create") {
				inBody = true
				break
			}
		}
	}
	return false
}

func isWord(word string, among ...string) bool {
	return slices.ContainsFunc(among, func(other string) bool { return strings.EqualFold(word, other) })
}

// A sqlLexer splits SQL into tokens. It finds the ends of quoted strings and comments by the same rules as the
// server.
type sqlLexer struct {
	rest    string // the input that hasn't been read yet
	escapes bool   // whether a backslash escapes in ordinary strings
}

var (
	dollarQuote = regexp.MustCompile(`^\$([A-Za-z_[:^ascii:]][\w[:^ascii:]]*)?\$`)
	// stringContinuation matches what continues a string after a quote: a doubled quote, or another part of the
	// string on a later line.
	stringContinuation = regexp.MustCompile(`^([\s\v]|--[^\r\n]*[\r\n])*'`)
)

// next returns the next word, quoted string, or other single character. At the end of the input, it returns "".
func (w *sqlLexer) next() string {
	s, n := skipSpace(w.rest), 1
	switch {
	case s == "":
		n = 0
	case s[0] == '"':
		n = endOfQuoted(s, 1, `"`)
	case s[0] == '\'':
		n = endOfString(s, 1, w.escapes)
	case strings.HasPrefix(s, "E'"), strings.HasPrefix(s, "e'"):
		n = endOfString(s, 2, true)
	case s[0] == '$':
		if quote := dollarQuote.FindString(s); quote != "" {
			n = endOfQuoted(s, len(quote), quote)
		}
	case isLetter(s[0]):
		for n < len(s) && (isLetter(s[n]) || s[n] == '$' || '0' <= s[n] && s[n] <= '9') {
			n++
		}
	}
	w.rest = s[n:]
	return s[:n]
}

func isLetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' || c == '_' || c >= 0x80 }

// endOfQuoted returns the index after the first occurrence of quote in s[from:], or len(s) if there is none.
func endOfQuoted(s string, from int, quote string) int {
	_, rest, _ := strings.Cut(s[from:], quote)
	return len(s) - len(rest)
}

// endOfString returns the index after the end of a string literal whose content starts at s[from].
func endOfString(s string, from int, escapes bool) int {
	if !escapes {
		return endOfQuoted(s, from, "'")
	}
	for i := from; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '\'':
			gap := len(stringContinuation.FindString(s[i+1:]))
			if gap == 0 {
				return i + 1
			}
			i += gap
		}
	}
	return len(s)
}

// skipSpace removes leading white space and comments. Block comments can be nested.
func skipSpace(s string) string {
	for depth := 0; s != ""; {
		switch {
		case strings.HasPrefix(s, "/*"):
			s, depth = s[2:], depth+1
		case depth > 0 && strings.HasPrefix(s, "*/"):
			s, depth = s[2:], depth-1
		case depth > 0 || s[0] <= ' ':
			s = s[1:]
		case strings.HasPrefix(s, "--"):
			s = strings.TrimLeftFunc(s, func(c rune) bool { return c != '\n' && c != '\r' })
		default:
			return s
		}
	}
	return ""
}
