package console

import (
	"fmt"
	"html"
	"html/template"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/text/readable"
)

var placeholder = regexp.MustCompile(`\{[^{}]+\}`)

// Sentence returns a one-line summary of an action, from its template in Options.Sentences or else from its first three
// fields. The requester controls the values, so they are styled differently from the surrounding words, and long ones
// are truncated.
func (v *pageContext) Sentence(i driver.Intent) template.HTML {
	fields := flattenDetails(i.Details)
	if sentence, ok := fillPlaceholders(v.console.options.Sentences[i.Kind], fields); ok {
		return sentence
	}
	subject, fields := splitSubject(i.Kind, fields)
	var parts []string
	for _, f := range fields[:min(3, len(fields))] {
		parts = append(parts, string(renderShort(24, f.Name))+" "+f.summary())
	}
	if len(fields) > 3 {
		parts = append(parts, fmt.Sprintf("and %d more", len(fields)-3))
	}
	return subject + template.HTML(strings.TrimSuffix(" with "+strings.Join(parts, ", "), " with "))
}

// fillPlaceholders expands a summary template. It returns false if pattern is empty or refers to a missing field.
func fillPlaceholders(pattern string, fields []field) (_ template.HTML, complete bool) {
	complete = pattern != ""
	sentence := placeholder.ReplaceAllStringFunc(html.EscapeString(pattern), func(escaped string) string {
		name := strings.Trim(html.UnescapeString(escaped), "{}")
		if f, found := findField(fields, name); found {
			return f.summary()
		}
		if a, found := resolveAmount(name, fields); found {
			return string(a.HTML())
		}
		complete = false
		return ""
	})
	return template.HTML(sentence), complete
}

// Amount returns the amount to show in a list of requests: the first amount that the summary template formats, or else
// the amount that the approval rule read.
func (v *pageContext) Amount(r requestView) template.HTML {
	fields := flattenDetails(string(r.Details))
	for _, name := range placeholder.FindAllString(v.console.options.Sentences[r.Kind], -1) {
		if a, found := resolveAmount(strings.Trim(name, "{}"), fields); found {
			return a.HTML()
		}
	}
	if r.WrittenAmount != "" && !r.Waits() {
		return amount{Number: r.WrittenAmount, Currency: r.WrittenCurrency}.HTML()
	}
	if r.Amount == "" {
		return ""
	}
	return amount{Number: r.Amount, Currency: r.Currency}.HTML()
}

// RuleOf describes the approval rule that applies to r. If the summary formats the rule's amount field with cents(),
// the rule's limit gets the same format, so that both appear in the same unit.
func (v *pageContext) RuleOf(r approvals.Review) string {
	limit, ok := v.session.LimitOf(r)
	if !ok || r.Amount == "" {
		return r.Rule
	}
	fields := flattenDetails(string(r.Details))
	for _, name := range placeholder.FindAllString(v.console.options.Sentences[r.Kind], -1) {
		name = strings.Trim(name, "{}")
		f, ok := parseAmountFormat(name)
		if !ok || !f.minor || f.amount != limit.Field {
			continue
		}
		requested, _ := resolveAmount(name, fields)
		sameCurrency := strings.EqualFold(limit.Currency, requested.Currency) ||
			limit.Currency == "" && fixedCurrency.MatchString(f.currency)
		formatted := f.format(limit.Amount, requested.Currency)
		if requested.Formatted && sameCurrency && formatted.Formatted {
			return limit.DescribeRule(formatted.Number + " " + formatted.Currency)
		}
	}
	return r.Rule
}

// splitSubject returns the start of the default summary, and the fields to list after it. The summary normally starts
// with the kind. For a command, it starts with the command line. Many tools share one kind, so for a tool call it
// starts with the tool and its server.
func splitSubject(kind string, fields []field) (template.HTML, []field) {
	if i, found := findCommand(kind, fields); found {
		subject := "Run " + renderCommand(fields[i])
		if kind != rules.CommandKind {
			subject += " (" + renderText(kind) + ")"
		}
		return subject, slices.Delete(fields, i, i+1)
	}
	n := len(fields) - 2
	if !strings.HasPrefix(kind, rules.ToolKindPrefix) || n < 0 || fields[n].Name != "server" ||
		fields[n+1].Name != "tool" {
		return renderText(kind), fields
	}
	for i := range n {
		fields[i].Name = strings.TrimPrefix(fields[i].Name, "arguments.")
	}
	return template.HTML("Call " + renderInline(fields[n+1].Value) + " of " + renderInline(fields[n].Value)), fields[:n]
}

// findCommand returns the position of the field that pawl run reserves for its command, under any kind.
func findCommand(kind string, fields []field) (_ int, found bool) {
	i := slices.IndexFunc(fields, func(f field) bool { return f.Name == "command" && f.List != nil })
	return i, i >= 0 && !rules.IsToolKind(kind)
}

// renderCommand returns the beginning of a command line. Each word is a box of its own, because a browser would
// otherwise break a line after the hyphens of a flag.
func renderCommand(f field) template.HTML {
	line, lines := readable.FirstLine(f.Value)
	if characters := []rune(line); len(characters) > maxListSummaryChars {
		line = string(characters[:maxListSummaryChars-1]) + "…"
	}
	var words []string
	for word := range strings.SplitSeq(line, " ") {
		words = append(words, "<span>"+string(renderText(word))+"</span>")
	}
	command := `<code class="command">` + strings.Join(words, " ") + "</code>"
	if lines > 1 {
		command += ` <span class="snug">(` + formatNumber(lines) + " lines)</span>"
	}
	return template.HTML(command)
}

// A summary truncates values to these lengths. Commands get more room, because they often differ only near the end.
const (
	maxSummaryChars     = 60
	maxListSummaryChars = 120
)

func (f field) summary() string {
	if f.List != nil {
		return renderExcerpt(maxListSummaryChars, f.Value)
	}
	return renderInline(f.Value)
}

// renderInline returns a value as HTML for a summary. It keeps a short word from wrapping, and quotes anything else so
// that it can't pass for part of the template.
func renderInline(value string) string {
	if len(value) <= 16 && !strings.ContainsFunc(value, unicode.IsSpace) && isPlainText(value) {
		return `<b class="v snug">` + string(renderText(value)) + "</b>"
	}
	return renderExcerpt(maxSummaryChars, value)
}

// renderExcerpt quotes the beginning of a value, and adds the number of lines if it has several.
func renderExcerpt(length int, value string) string {
	beginning, lines := readable.FirstLine(value)
	excerpt := `“<b class="v">` + string(renderShort(length, beginning)) + "</b>”"
	if lines > 1 {
		excerpt += ` <span class="snug">(` + formatNumber(lines) + " lines)</span>"
	}
	return excerpt
}
