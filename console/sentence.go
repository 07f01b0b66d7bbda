package console

import (
	"fmt"
	"html"
	"html/template"
	"regexp"
	"strings"
	"unicode"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

var placeholder = regexp.MustCompile(`\{[^{}]+\}`)

// Sentence says what an action is. Values look different from the sentence's own words, and long ones are shortened.
func (v *visit) Sentence(i driver.Intent) template.HTML {
	fields := fieldsOf(i.Details)
	if sentence, ok := fill(v.c.options.Sentences[i.Kind], fields); ok {
		return sentence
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

// fill returns false if there is no pattern, or if the details lack one of its fields.
func fill(pattern string, fields []field) (_ template.HTML, complete bool) {
	complete = pattern != ""
	sentence := placeholder.ReplaceAllStringFunc(html.EscapeString(pattern), func(escaped string) string {
		name := strings.Trim(html.UnescapeString(escaped), "{}")
		if f, found := find(fields, name); found {
			return inSentence(f.Value)
		}
		if a, found := amountOf(name, fields); found {
			return string(a.HTML())
		}
		complete = false
		return ""
	})
	return template.HTML(sentence), complete
}

// Amount returns a request's amount for a list: the first one that its sentence formats, or else the one that its rule read.
func (v *visit) Amount(r review) template.HTML {
	fields := fieldsOf(string(r.Details))
	for _, name := range placeholder.FindAllString(v.c.options.Sentences[r.Kind], -1) {
		if a, found := amountOf(strings.Trim(name, "{}"), fields); found {
			return a.HTML()
		}
	}
	if r.Amount == "" {
		return ""
	}
	return amount{Number: r.Amount, Currency: r.Currency}.HTML()
}

// RuleOf returns a request's rule. If the sentence formats the rule's amount as cents, the limit gets the same format.
func (v *visit) RuleOf(r approvals.Review) string {
	limit, ok := v.session.LimitOf(r)
	if !ok || r.Amount == "" {
		return r.Rule
	}
	fields := fieldsOf(string(r.Details))
	for _, name := range placeholder.FindAllString(v.c.options.Sentences[r.Kind], -1) {
		name = strings.Trim(name, "{}")
		f, ok := parseAmountFormat(name)
		if !ok || !f.minor || f.amount != limit.Field {
			continue
		}
		requested, _ := amountOf(name, fields)
		sameCurrency := strings.EqualFold(limit.Currency, requested.Currency) ||
			limit.Currency == "" && fixedCurrency.MatchString(f.currency)
		formatted := f.format(limit.Amount, requested.Currency)
		if requested.Formatted && sameCurrency && formatted.Formatted {
			return limit.DescribeRule(formatted.Number + " " + formatted.Currency)
		}
	}
	return r.Rule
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
	if len(value) <= 16 && !strings.ContainsFunc(value, unicode.IsSpace) && ordinary(value) {
		return `<b class="v snug">` + string(text(value)) + "</b>"
	}
	return `“<b class="v">` + string(short(60, value)) + "</b>”"
}
