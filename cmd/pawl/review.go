package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/terminal"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

// This file shows a request to a person. The asker's text never begins a line, so it can't pass for a field or a prompt.

// printReview prints all of a request, also the characters that a terminal would hide.
func (o output) printReview(r approvals.Review) error {
	if o.JSON {
		return o.print(r, nil)
	}
	width, isTerminal := terminal.Width()
	view := plainView(r, width)
	if isTerminal {
		view = terminalView(r, width)
	}
	_, err := os.Stdout.WriteString(view)
	return rules.After("the command has done its work", err)
}

// plainView is for pipes and files. Each field is whole, and has one line.
func plainView(r approvals.Review, width int) string {
	_, passages := passagesOf(r)
	return table(reviewRows(r)) + "\n" + table(eventRows(r.Events)) + numbered(passages, width) + remarks(r, width)
}

// terminalView has the long strings first, so that the rest is still on the screen when the person answers.
func terminalView(r approvals.Review, width int) string {
	r, passages := passagesOf(r)
	rows := reviewRows(r)
	indent := 0
	for _, row := range rows {
		indent = max(indent, len(row[0])+2)
	}
	var b strings.Builder
	if len(passages) > 0 {
		b.WriteString(numbered(passages, width) + "\n")
	}
	for _, row := range rows {
		name := fmt.Sprintf("%-*s", indent, row[0])
		if row[0] == "seen" { // people copy it
			b.WriteString(name + row[1] + "\n")
		} else {
			b.WriteString(fold(name, strings.Repeat(" ", indent), row[1], width))
		}
	}
	if len(r.Events) > 1 { // the fields say all about the first one
		b.WriteString("\n")
		for line := range strings.Lines(table(eventRows(r.Events))) {
			b.WriteString(fold("", strings.Repeat(" ", indent), strings.TrimRight(line, " \n"), width))
		}
	}
	return b.String() + remarks(r, width)
}

func reviewRows(r approvals.Review) [][]string {
	r.ID = spelling.Reveal(r.ID)
	r.For = spelling.Reveal(r.For)
	r.Why = spelling.Reveal(r.Why)
	r.After = spelling.Reveal(r.After)
	r.Details = []byte(spelling.Reveal(string(r.Details)))
	r.Events = nil
	return fieldRows(r)
}

const canceledRemark = "The agent's client canceled this call, or its own time ran out. A yes still runs it."

func isCanceled(r approvals.Review) bool {
	return r.Status == rules.RequestWaiting && !r.CanceledAt.IsZero()
}

// remarks returns what a person must know besides the fields.
func remarks(r approvals.Review, width int) string {
	var all string
	if r.After != "" {
		all += "\n" + fold("", "  ", "This call follows an earlier one. To see that, run:", width)
		if pastable.MatchString(r.After) {
			all += "  pawl approvals " + r.After + "\n"
		} else {
			all += "  pawl approvals ID, with the ID in the field after\n"
		}
	}
	if isCanceled(r) {
		all += "\n" + strings.Replace(canceledRemark, ". ", ".\n", 1) + "\n"
	}
	return all
}

// passage is a string that is shown apart from its field, as lines.
type passage struct{ place, text string }

// longestInline is the size of the longest string without a line end that isn't a passage.
const longestInline = 1000

// passagesOf returns a request's passages, and the request with a reference in place of each. A reference isn't JSON,
// so no details can imitate one.
func passagesOf(r approvals.Review) (_ approvals.Review, passages []passage) {
	var short []byte
	copied := 0
	details := jsontext.NewDecoder(strings.NewReader(string(r.Details)))
	for {
		if details.PeekKind() != '"' {
			if _, err := details.ReadToken(); err != nil { // usually the end; the rest is copied as it is
				break
			}
			continue
		}
		quoted, err := details.ReadValue()
		if err != nil {
			break
		}
		container, items := details.StackIndex(details.StackDepth())
		isName := container == '{' && items%2 == 1
		s, err := jsontext.AppendUnquote(nil, quoted)
		if err != nil || isName || len(s) <= longestInline && !strings.Contains(string(s), "\n") {
			continue
		}
		place := shorten(spelling.Reveal(string(details.StackPointer())), longestListed)
		passages = append(passages, passage{place: "details" + place, text: string(s)})
		end := int(details.InputOffset())
		short = append(short, r.Details[copied:end-len(quoted)]...)
		short = fmt.Appendf(short, "<text %d above>", len(passages))
		copied = end
	}
	r.Details = append(short, r.Details[copied:]...)
	if strings.Contains(r.Why, "\n") {
		passages = append(passages, passage{place: "why", text: r.Why})
		r.Why = fmt.Sprintf("<text %d above>", len(passages))
	}
	return r, passages
}

// numbered returns the passages, each under a heading, and with a number before each line.
func numbered(passages []passage, width int) string {
	var b strings.Builder
	for i, p := range passages {
		body, ended := strings.CutSuffix(p.text, "\n")
		lines := strings.Split(body, "\n")
		size := "1 line"
		if len(lines) > 1 {
			size = fmt.Sprintf("%d lines", len(lines))
		}
		if !ended {
			size += ", without a final line end"
		}
		b.WriteString("\n" + fold(fmt.Sprintf("Text %d (%s) is ", i+1, size), "  ", p.place+":", width))
		digits := len(fmt.Sprint(len(lines)))
		for n, line := range lines {
			b.WriteString(fold(fmt.Sprintf("  %*d | ", digits, n+1), fmt.Sprintf("  %*s | ", digits, ""), revealLine(line), width))
		}
	}
	return b.String()
}

// revealLine also shows a space at the end. Tabs are too common in files for their number, so they become arrows.
func revealLine(line string) string {
	line, endsWithSpace := strings.CutSuffix(line, " ")
	line = spelling.Reveal(strings.ReplaceAll(line, "\t", "→   "))
	if endsWithSpace {
		line += "[U+0020]"
	}
	return line
}

// fold breaks s into lines that fit a width, because the terminal would continue a long one in its first column.
// The first line begins with first, and each other one with next.
func fold(first, next, s string, width int) string {
	var b strings.Builder
	b.WriteString(first)
	column, empty := len(first), true
	for _, r := range s {
		columns := 1
		if r >= utf8.RuneSelf { // terminals disagree about which characters are wide
			columns = 2
		}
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

// longestListed is how many characters of the details a list shows.
const longestListed = 300

func shorten(s string, most int) string {
	if start := fmt.Sprintf("%.*s", most, s); len(start) < len(s) {
		return start + "…"
	}
	return s
}

// listRows returns the table of a list of requests.
func listRows(list []approvals.Review) [][]string {
	rows := [][]string{{"ID", "STATUS", "FOR", "KIND", "APPROVED", "ASKED", "DETAILS"}}
	for _, r := range list {
		status := r.Status
		if r.Seen != "" {
			status += " for you"
		}
		if isCanceled(r) {
			status += " (canceled; a yes still runs it)"
		}
		rows = append(rows, []string{
			spelling.Reveal(r.ID),
			status,
			spelling.Reveal(r.For),
			r.Kind,
			fmt.Sprintf("%d of %d", len(r.Approved), r.People),
			text(r.AskedAt),
			spelling.Reveal(shorten(string(r.Details), longestListed)),
		})
	}
	return rows
}

// byAsking compares requests by when they were asked. A proxy runs approved calls in that order.
func byAsking(a, b approvals.Review) int {
	return cmp.Or(a.AskedAt.Compare(b.AskedAt), strings.Compare(a.OperationID, b.OperationID))
}
