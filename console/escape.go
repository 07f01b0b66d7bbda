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

	"github.com/pawl-go/pawl/internal/text/lookalike"
)

// renderText escapes an untrusted value as HTML. So that the value can't deceive an approver, it shows misleading
// characters and leading or trailing whitespace as code points, and isolates the value's text direction from the
// surrounding words.
func renderText(s string) template.HTML { return renderShort(len(s), s) }

// renderShort is like renderText, but truncates s to length characters, for lists and summaries.
func renderShort(length int, s string) template.HTML {
	if d := countDirections(s); d.beginsRTL && d.rtl > d.ltr+d.digits {
		return isolateDirection("rtl", escapeAndMark(s, length, nil))
	}
	return isolateDirection("ltr", escapeAndMark(s, length, findRightToLeftRuns(s)))
}

// renderID is like renderShort, but omits the middle, because generated IDs often differ only at the end.
func renderID(length int, id string) template.HTML {
	if runes := []rune(id); len(runes) > length {
		id = string(runes[:(length-1)/2]) + "…" + string(runes[len(runes)-length/2:])
	}
	return renderText(id)
}

// renderProse escapes free text that no software interprets, such as a reason. Each line gets its own direction.
func renderProse(s string) template.HTML {
	var lines []string
	for line := range strings.SplitSeq(lookalike.NormalizeWhitespace(s), "\n") {
		lines = append(lines, string(renderBrief(len(line), line)))
	}
	return template.HTML(strings.Join(lines, "\n"))
}

// renderBrief is like renderProse, but joins the lines and truncates the result to length characters.
func renderBrief(length int, s string) template.HTML {
	s = strings.ReplaceAll(lookalike.NormalizeWhitespace(s), "\n", " ")
	if d := countDirections(s); d.rtl > d.ltr {
		return isolateDirection("rtl", escapeAndMark(s, length, nil))
	}
	return isolateDirection("ltr", escapeAndMark(s, length, nil))
}

// isPlainText reports whether s has no misleading characters.
func isPlainText(s string) bool { return lookalike.Misleading(s) == nil }

func isolateDirection(direction, content string) template.HTML {
	return template.HTML(`<bdi dir="` + direction + `">` + content + "</bdi>")
}

// escapeAndMark escapes at most length characters of s, and replaces misleading characters and invalid bytes with their
// highlighted codes. The edges are the alternating start and end offsets of right-to-left runs to isolate.
//
// It classifies characters before truncating, because a legitimate joiner looks misleading without its context.
func escapeAndMark(s string, length int, edges []int) string {
	var b strings.Builder
	misleading := lookalike.Misleading(s)
	truncated := utf8.RuneCountInString(s) > length
	inside := false
	shown := 0
	for i, r := range s {
		shown++
		if truncated && shown == length {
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

// directionCounts counts the left-to-right letters, right-to-left letters, and ASCII digits in a string.
type directionCounts struct {
	ltr, rtl, digits int
	beginsRTL        bool
}

func countDirections(s string) (d directionCounts) {
	for _, r := range s {
		switch {
		case isRightToLeft(r):
			d.beginsRTL = d.beginsRTL || d.ltr+d.digits == 0
			d.rtl++
		case unicode.IsLetter(r):
			d.ltr++
		case r >= '0' && r <= '9':
			d.digits++
		}
	}
	return d
}

// findRightToLeftRuns returns the start and end offset of each run of right-to-left words. Unless the runs are
// isolated, a browser also reorders adjacent numbers and punctuation, so that "א 100 200" reads as "200 100 א".
func findRightToLeftRuns(s string) (edges []int) {
	inside := false
	for i, r := range s {
		end := i + utf8.RuneLen(r)
		switch {
		case inside && (isRightToLeft(r) || unicode.IsMark(r)):
			edges[len(edges)-1] = end
		case isRightToLeft(r):
			edges = append(edges, i, end)
			inside = true
		case r != ' ' && !unicode.Is(unicode.Join_Control, r):
			inside = false
		}
	}
	return edges
}

func isRightToLeft(r rune) bool {
	p, _ := bidi.LookupRune(r)
	return unicode.IsLetter(r) && (p.Class() == bidi.R || p.Class() == bidi.AL)
}

// capitalize turns an error message into a sentence, with an initial capital and a final period.
func capitalize(s string) string {
	first, size := utf8.DecodeRuneInString(s)
	return string(unicode.ToUpper(first)) + s[size:] + "."
}

func formatNumber(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", formatNumber(n/1000), n%1000)
}

func formatCount(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return formatNumber(n) + " " + many
}
