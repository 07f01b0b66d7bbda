package console

import (
	"bytes"
	"fmt"
	"html"
	"html/template"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

// text returns a user's text as HTML. It shows the code of each character that a reader would miss, or that reorders or covers
// others. The text can't change the direction of the words around it.
func text(s string) template.HTML {
	var b strings.Builder
	accents := 0
	for i, r := range s {
		if accents++; !unicode.IsMark(r) {
			accents = 0
		}
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], "\ufffd"):
			fmt.Fprintf(&b, "<mark>0x%02X</mark>", s[i])
		case spelling.Hidden(r), accents > 3, unicode.IsSpace(r) && (i == 0 || i == len(s)-1):
			fmt.Fprintf(&b, "<mark>%U</mark>", r)
		default:
			b.WriteString(html.EscapeString(string(r)))
		}
	}
	return template.HTML(`<bdi dir="ltr">` + b.String() + "</bdi>")
}

// short is text for lists and sentences.
func short(length int, s string) template.HTML {
	if runes := []rune(s); len(runes) > length {
		s = string(runes[:length-1]) + "…"
	}
	return text(s)
}

// field is one value of the details.
type field struct {
	Name, Value string
	Type        string // empty for text
}

var plainName = regexp.MustCompile(`^[\pL\pN_-]+$`)

// deepestPath bounds the names of fields, each of which repeats those of its parents. A deeper value is shown as JSON.
const deepestPath = 100

// fieldsOf returns all values of the details, in their order. Different details never have the same fields.
func fieldsOf(details string) (fields []field) {
	var walk func(path string, value jsontext.Value)
	walk = func(path string, value jsontext.Value) {
		var names []string
		var parts []jsontext.Value
		if len(path) < deepestPath {
			names, parts = partsOf(value)
		}
		for i, part := range parts {
			if names == nil {
				walk(fmt.Sprintf("%s[%d]", path, i), part)
			} else {
				walk(strings.TrimPrefix(path+"."+memberName(names[i]), "."), part)
			}
		}
		if len(parts) > 0 || path == "" {
			return
		}
		if s, err := jsontext.AppendUnquote(nil, value); err == nil && len(s) > 0 {
			fields = append(fields, field{Name: path, Value: string(s)})
		} else {
			fields = append(fields, field{Name: path, Value: string(value), Type: typeOf(value)})
		}
	}
	walk("", jsontext.Value(details))
	return fields
}

// partsOf returns the items of a list, or the names and values of an object. Other values have no parts.
func partsOf(value jsontext.Value) (names []string, parts []jsontext.Value) {
	kind := value.Kind()
	if kind != '{' && kind != '[' {
		return nil, nil
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(value))
	_, err := d.ReadToken()
	for err == nil && d.PeekKind() != '}' && d.PeekKind() != ']' {
		if kind == '{' {
			var name jsontext.Token
			name, err = d.ReadToken()
			if err != nil {
				break
			}
			names = append(names, name.String())
		}
		var part jsontext.Value
		part, err = d.ReadValue()
		parts = append(parts, part.Clone())
	}
	if err != nil {
		return nil, nil
	}
	return names, parts
}

// longestInline is the size of the longest value without a line end that stands beside its name.
const longestInline = 1000

// Lines returns the lines of a string that is long or has line ends. For other values, it returns nil.
func (f field) Lines() (lines []template.HTML) {
	if f.Type != "" || len(f.Value) <= longestInline && !strings.Contains(f.Value, "\n") {
		return nil
	}
	for line := range strings.SplitSeq(strings.TrimSuffix(f.Value, "\n"), "\n") {
		lines = append(lines, lineOfText(line))
	}
	return lines
}

// Scrolls reports whether the value is so long that it would push the other fields out of sight.
func (f field) Scrolls() bool { return len(f.Value) > 4000 || strings.Count(f.Value, "\n") > 60 }

// Ended reports whether the value has a final line end.
func (f field) Ended() bool { return strings.HasSuffix(f.Value, "\n") }

// lineOfText is text for one line of a file. Indentation is too common there for its code, and would drown the
// characters that matter, so spaces stay and tabs get an arrow.
func lineOfText(line string) template.HTML {
	rest := strings.TrimLeft(line, " ")
	if rest == "" {
		return text(line)
	}
	shown := strings.ReplaceAll(string(text(rest)), "<mark>U+0009</mark>", `<span class="tab">`+"\t</span>")
	return template.HTML(line[:len(line)-len(rest)] + shown)
}

func memberName(name string) string {
	if plainName.MatchString(name) {
		return name
	}
	return strconv.Quote(name)
}

func typeOf(value jsontext.Value) string {
	switch value[0] {
	case '"':
		return "empty text"
	case '{':
		return "object"
	case '[':
		return "list"
	case 't', 'f':
		return "boolean"
	case 'n':
		return "no value"
	}
	return "number"
}

var placeholder = regexp.MustCompile(`\{[^{}]+\}`)

// Sentence says what an action is. Values look different from the sentence's own words, and long ones are shortened.
func (v *visit) Sentence(i driver.Intent) template.HTML {
	fields, pattern := fieldsOf(i.Details), v.c.options.Sentences[i.Kind]
	complete := pattern != ""
	sentence := placeholder.ReplaceAllStringFunc(html.EscapeString(pattern), func(name string) string {
		at := slices.IndexFunc(fields, func(f field) bool { return "{"+f.Name+"}" == html.UnescapeString(name) })
		if complete = complete && at >= 0; !complete {
			return ""
		}
		return inSentence(fields[at].Value)
	})
	if complete {
		return template.HTML(sentence)
	}
	subject, fields := subjectOf(i.Kind, fields)
	var parts []string
	for _, f := range fields[:min(3, len(fields))] {
		parts = append(parts, string(short(24, f.Name))+" "+inSentence(f.Value))
	}
	if len(fields) > 3 {
		parts = append(parts, fmt.Sprintf("and %d more", len(fields)-3))
	}
	return subject + template.HTML(strings.TrimSuffix(" with "+strings.Join(parts, ", "), " with "))
}

// subjectOf returns how a sentence begins, and the fields that follow. Many tools share a kind, so a tool call names its tool.
func subjectOf(kind string, fields []field) (template.HTML, []field) {
	n := len(fields) - 2
	if !strings.HasPrefix(kind, rules.ToolKinds) || n < 0 || fields[n].Name != "server" || fields[n+1].Name != "tool" {
		return text(kind), fields
	}
	for i := range n {
		fields[i].Name = strings.TrimPrefix(fields[i].Name, "arguments.")
	}
	return template.HTML("Call " + inSentence(fields[n+1].Value) + " of " + inSentence(fields[n].Value)), fields[:n]
}

// inSentence keeps a short value on one line, and quotes one that could pass for a part of the sentence. Of
// several lines, it gives only their number.
func inSentence(value string) string {
	if lines := strings.Count(strings.TrimSuffix(value, "\n"), "\n") + 1; lines > 1 {
		return "(" + count(lines, "line", "lines") + ")"
	}
	if len(value) <= 16 && !strings.ContainsFunc(value, func(r rune) bool { return unicode.IsSpace(r) || spelling.Hidden(r) }) {
		return `<b class="v snug">` + string(text(value)) + "</b>"
	}
	return `“<b class="v">` + string(short(60, value)) + "</b>”"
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
