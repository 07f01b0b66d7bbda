package console

import (
	"fmt"
	"html"
	"html/template"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/bidi"

	"github.com/pawl-go/pawl/internal/spelling"
)

// text returns a user's value as HTML. It shows the code of each character that can mislead, and of a space at either end.
// The value can't change the direction of the words around it.
func text(s string) template.HTML { return short(len(s), s) }

// short is text with at most length characters, for lists and sentences.
func short(length int, s string) template.HTML {
	if d := directionsOf(s); d.beginsRight && d.right > d.left+d.digits {
		return isolated("rtl", marked(s, length, nil))
	}
	return isolated("ltr", marked(s, length, rightToLeftWords(s)))
}

// prose returns a text that only people read, such as a reason, as HTML. Each line has its own direction.
func prose(s string) template.HTML {
	var lines []string
	for line := range strings.SplitSeq(spelling.Prose(s), "\n") {
		lines = append(lines, string(brief(len(line), line)))
	}
	return template.HTML(strings.Join(lines, "\n"))
}

// brief is prose on one line, with at most length characters.
func brief(length int, s string) template.HTML {
	s = strings.ReplaceAll(spelling.Prose(s), "\n", " ")
	if d := directionsOf(s); d.right > d.left {
		return isolated("rtl", marked(s, length, nil))
	}
	return isolated("ltr", marked(s, length, nil))
}

// ordinary reports whether a text needs no marks.
func ordinary(s string) bool { return spelling.Misleading(s) == nil }

func isolated(direction, content string) template.HTML {
	return template.HTML(`<bdi dir="` + direction + `">` + content + "</bdi>")
}

// marked escapes at most length characters of s. It cuts last, because a cut can separate a joiner from its context.
// edges has the offsets at which a passage from right to left begins, and ends.
func marked(s string, length int, edges []int) string {
	var b strings.Builder
	misleading := spelling.Misleading(s)
	cut := utf8.RuneCountInString(s) > length
	inside := false
	shown := 0
	for i, r := range s {
		shown++
		if cut && shown == length {
			b.WriteString("…")
			break
		}
		if _, isEdge := slices.BinarySearch(edges, i); isEdge {
			inside = !inside
			if inside {
				b.WriteString(`<bdi dir="rtl">`)
			} else {
				b.WriteString("</bdi>")
			}
		}
		_, misleads := slices.BinarySearch(misleading, i)
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], "\ufffd"):
			fmt.Fprintf(&b, "<mark>0x%02X</mark>", s[i])
		case misleads, unicode.IsSpace(r) && (i == 0 || i == len(s)-1):
			fmt.Fprintf(&b, "<mark>%U</mark>", r)
		default:
			b.WriteString(html.EscapeString(string(r)))
		}
	}
	if inside {
		b.WriteString("</bdi>")
	}
	return b.String()
}

// directions counts the characters of a text that have a direction.
type directions struct {
	left, right, digits int
	beginsRight         bool
}

func directionsOf(s string) (d directions) {
	for _, r := range s {
		switch {
		case rightToLeft(r):
			d.beginsRight = d.beginsRight || d.left+d.digits == 0
			d.right++
		case unicode.IsLetter(r):
			d.left++
		case r >= '0' && r <= '9':
			d.digits++
		}
	}
	return d
}

// rightToLeftWords returns the offsets at which each series of such words begins and ends. Without a boundary, a browser would
// also reverse the numbers and the punctuation beside them, so that "א 100 200" reads as "200 100 א".
func rightToLeftWords(s string) (edges []int) {
	inside := false
	for i, r := range s {
		end := i + utf8.RuneLen(r)
		switch {
		case inside && (rightToLeft(r) || unicode.IsMark(r)):
			edges[len(edges)-1] = end
		case rightToLeft(r):
			edges = append(edges, i, end)
			inside = true
		case r != ' ' && !unicode.Is(unicode.Join_Control, r):
			inside = false
		}
	}
	return edges
}

func rightToLeft(r rune) bool {
	p, _ := bidi.LookupRune(r)
	return unicode.IsLetter(r) && (p.Class() == bidi.R || p.Class() == bidi.AL)
}

// capitalize turns the text of an error into a sentence.
func capitalize(s string) string {
	first, size := utf8.DecodeRuneInString(s)
	return string(unicode.ToUpper(first)) + s[size:] + "."
}

func number(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}

func count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return number(n) + " " + many
}
