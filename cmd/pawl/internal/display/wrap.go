package display

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// The functions in this file fit text to the terminal's width. Their callers must escape the text first.

// wrapParagraph wraps Pawl's own text between words, and indents continuation lines by two spaces.
func wrapParagraph(s string, width int) (lines string) {
	line := ""
	for word := range strings.FieldsSeq(s) {
		if line != "" && countColumns(line+" "+word) > width {
			lines += line + "\n"
			line = " " // the next word adds a second space
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	return lines + line + "\n"
}

// wrapChars wraps s at any character. It prefixes the first line with first, and the others with next. If the terminal
// wrapped the text instead, untrusted text could start in the first column and imitate a prompt.
func wrapChars(first, next, s string, width int) string {
	var b strings.Builder
	b.WriteString(first)
	column, empty := len(first), true
	for _, r := range s {
		columns := countColumns(string(r))
		if column+columns > width && !empty {
			b.WriteString("\n" + next)
			column = len(next)
		}
		b.WriteRune(r)
		column += columns
		empty = false
	}
	return b.String() + "\n"
}

// wrapWords is like wrapChars, but breaks inside a word only if the word is longer than a line.
func wrapWords(first, next, s string, width int) (lines string) {
	words := strings.Split(s, " ")
	line := words[0]
	for _, word := range words[1:] {
		if len(first)+countColumns(line+" "+word) <= width {
			line += " " + word
			continue
		}
		lines += wrapChars(first, next, line, width)
		first = next
		line = word
	}
	return lines + wrapChars(first, next, line, width)
}

// wrapExactly is like wrapWords, but loses no whitespace. It breaks before the spaces that precede a word, where they
// stay visible, so a continuation line that starts without a space continues a word.
func wrapExactly(first, next, s string, width int) string {
	var b strings.Builder
	line := ""
	for _, word := range spacedWord.FindAllString(s, -1) {
		if line != "" && len(first)+countColumns(line+word) > width {
			b.WriteString(wrapChars(first, next, line, width))
			first = next
			line = ""
		}
		line += word
	}
	return b.String() + wrapChars(first, next, line, width)
}

var spacedWord = regexp.MustCompile(` *[^ ]+| +`)

// countColumns returns an upper bound on the display width of s. Terminals disagree about which characters are wide, so
// every non-ASCII character counts as two columns.
func countColumns(s string) (columns int) {
	for _, r := range s {
		columns++
		if r >= utf8.RuneSelf {
			columns++
		}
	}
	return columns
}

func truncateChars(s string, maxChars int) string {
	if start := fmt.Sprintf("%.*s", maxChars, s); len(start) < len(s) {
		return start + "…"
	}
	return s
}

// truncateToWidth shortens s to fit width columns. Truncated text ends with "...".
func truncateToWidth(s string, width int) string {
	const dots = "..."
	if countColumns(s) <= width {
		return s
	}
	used := len(dots)
	for i, r := range s {
		if used += countColumns(string(r)); used > width {
			return s[:i] + dots
		}
	}
	return s
}
