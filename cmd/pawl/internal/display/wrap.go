package display

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// The functions in this file fit text to the terminal's width. Their callers must escape the text first.

// paragraph breaks Pawl's own text between words.
func paragraph(s string, width int) (lines string) {
	line := ""
	for word := range strings.FieldsSeq(s) {
		if line != "" && columnsOf(line+" "+word) > width {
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

// fold breaks s into lines that fit a width, because the terminal would continue a long one in its first column.
// The first line begins with first, and each other one with next.
func fold(first, next, s string, width int) string {
	var b strings.Builder
	b.WriteString(first)
	column, empty := len(first), true
	for _, r := range s {
		columns := columnsOf(string(r))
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

// foldWords is like fold, but breaks inside a word only if the word is longer than a line.
func foldWords(first, next, s string, width int) (lines string) {
	words := strings.Split(s, " ")
	line := words[0]
	for _, word := range words[1:] {
		if len(first)+columnsOf(line+" "+word) <= width {
			line += " " + word
			continue
		}
		lines += fold(first, next, line, width)
		first = next
		line = word
	}
	return lines + fold(first, next, line, width)
}

// columnsOf returns the most columns that s can take. Terminals disagree about which characters are wide.
func columnsOf(s string) (columns int) {
	for _, r := range s {
		columns++
		if r >= utf8.RuneSelf {
			columns++
		}
	}
	return columns
}

func shorten(s string, most int) string {
	if start := fmt.Sprintf("%.*s", most, s); len(start) < len(s) {
		return start + "…"
	}
	return s
}

// cut returns the beginning of s that fits a width, with dots if that isn't all.
func cut(s string, width int) string {
	const dots = "..."
	if columnsOf(s) <= width {
		return s
	}
	used := len(dots)
	for i, r := range s {
		if used += columnsOf(string(r)); used > width {
			return s[:i] + dots
		}
	}
	return s
}
