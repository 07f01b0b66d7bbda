package readable

import (
	"regexp"
	"strings"

	"github.com/rogpeppe/go-internal/diff"
)

// A Diff compares two string fields that appear to hold an old and a new version of a text. That is a guess from their
// names, so show both fields in full too.
type Diff struct {
	OldPath, NewPath string
	Lines            []DiffLine
}

// A DiffLine is one line of a unified diff.
type DiffLine struct {
	// Sign is "-" for a removed line, "+" for an added one, and " " for context. It is empty for a note, such as the
	// position of the following lines. A note contains nothing from the compared texts.
	Sign string
	Text string
}

// oldName matches a name such as old, oldText, or old_string.
var oldName = regexp.MustCompile(`^([oO]ld)($|[A-Z_-])`)

// Diffs returns a diff for each pair of different strings in one JSON object whose names differ only in starting with
// "old" or "new".
func Diffs(document []byte) (diffs []Diff) {
	Walk(document, func(n Node) bool {
		positions := map[string]int{}
		for i, name := range n.Names {
			positions[name] = i
		}
		for i, name := range n.Names {
			if !oldName.MatchString(name) {
				continue
			}
			prefix := "new"
			if name[0] == 'O' {
				prefix = "New"
			}
			j, found := positions[prefix+name[len(prefix):]]
			if !found {
				continue
			}
			before, after := n.Child(i), n.Child(j)
			oldText, oldIsString := before.Text()
			newText, newIsString := after.Text()
			if oldIsString && newIsString && oldText != newText {
				lines := diffLines(oldText, newText)
				diffs = append(diffs, Diff{OldPath: before.Path, NewPath: after.Path, Lines: lines})
			}
		}
		return true
	})
	return diffs
}

func diffLines(oldText, newText string) (lines []DiffLine) {
	isFragment := func(s string) bool { return s != "" && !strings.HasSuffix(s, "\n") }
	if isFragment(oldText) && isFragment(newText) { // mention a missing final newline only if it is a difference
		oldText += "\n"
		newText += "\n"
	}
	const headerLines = 3
	// The requester controls both texts, so the algorithm must be fast for any input. This one takes O(n log n) time.
	unified := string(diff.Diff("old", []byte(oldText), "new", []byte(newText)))
	for _, line := range strings.Split(strings.TrimSuffix(unified, "\n"), "\n")[headerLines:] {
		switch line[0] {
		case '@':
			lines = append(lines, DiffLine{Text: line})
		case '\\':
			lines = append(lines, DiffLine{Text: "(no final newline)"})
		default:
			lines = append(lines, DiffLine{Sign: line[:1], Text: line[1:]})
		}
	}
	return lines
}
