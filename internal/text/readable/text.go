package readable

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"regexp"
	"strings"
)

// A List is a JSON array of strings, each quoted as for a POSIX shell.
type List []string

// ParseList returns the array at the start of value. It returns nil unless that is a nonempty array of strings.
func ParseList(value jsontext.Value) (list List) {
	if value.Kind() != '[' {
		return nil
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(value))
	_, _ = d.ReadToken() // the opening bracket
	for d.PeekKind() != ']' {
		item, err := d.ReadToken()
		if err != nil || item.Kind() != '"' {
			return nil
		}
		list = append(list, QuoteWord(item.String()))
	}
	return list
}

// String returns the list as a command line. Different lists have different lines.
func (l List) String() string { return strings.Join(l, " ") }

// Label returns the type to display beside the command line, which could otherwise pass for a single string.
func (l List) Label() string { return fmt.Sprintf("list of %d", len(l)) }

// plainWord matches a word that needs no quotes. In zsh, a leading = is an expansion.
var plainWord = regexp.MustCompile(`^[\w@%+:,./-][\w@%+=:,./-]*$`)

// QuoteWord returns word as one argument, or as the value of an assignment, for a POSIX shell. It adds quotes only if
// they are necessary.
func QuoteWord(word string) string {
	switch {
	case plainWord.MatchString(word):
		return word
	case strings.Contains(word, "'") && !strings.ContainsAny(word, "\"$`\\!"): // keeps SQL literals readable
		return `"` + word + `"`
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// FirstLine summarizes a multiline text as its first nonblank line and an ellipsis, and counts its lines. It returns a
// single line unchanged. Joining the lines instead would make a statement look like part of a preceding comment.
func FirstLine(text string) (beginning string, lines int) {
	lines = strings.Count(strings.TrimSuffix(text, "\n"), "\n") + 1
	if lines == 1 {
		return text, lines
	}
	first, rest, _ := strings.Cut(strings.TrimSpace(text), "\n")
	if strings.HasSuffix(first, " '") || strings.HasSuffix(first, ` "`) { // an argument starts with a line break
		second, _, _ := strings.Cut(strings.TrimSpace(rest), "\n")
		first += "…" + second
	}
	return strings.TrimSpace(first) + "…", lines
}
