package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/admin"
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
	present := r.SinceAsked()
	view := table(reviewRows(r)) + "\n" + eventTable(r, present)
	if earlier := r.Events[:len(r.Events)-len(present)]; len(earlier) > 0 {
		view += "\nBefore it was asked again. These answers no longer count:\n" + eventTable(r, earlier)
	}
	return view + numbered(passages, width) + remarks(r, width)
}

// terminalView has the long strings first, so that the rest is still on the screen when the person answers.
func terminalView(r approvals.Review, width int) string {
	r, passages := passagesOf(r)
	rows := reviewRows(withNames(r))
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
		switch row[0] {
		case "seen": // people copy it
			b.WriteString(name + row[1] + "\n")
		case "note":
			b.WriteString(foldWords(name, strings.Repeat(" ", indent), row[1], width))
		default:
			b.WriteString(fold(name, strings.Repeat(" ", indent), row[1], width))
		}
	}
	present := r.SinceAsked()
	if len(present) > 1 { // the fields say all about the first one
		b.WriteString("\n")
		for line := range strings.Lines(eventTable(r, present)) {
			b.WriteString(fold("", strings.Repeat(" ", indent), strings.TrimRight(line, " \n"), width))
		}
	}
	if len(present) < len(r.Events) {
		b.WriteString("\n" + paragraph("It was asked before. Earlier answers no longer count; --json shows them.", width))
	}
	return b.String() + remarks(r, width)
}

// nameOf returns a principal along with what people call that person. A display name alone needn't be unique.
func nameOf(r approvals.Review, principal string) string {
	if name := r.DisplayNames[principal]; name != "" {
		return name + " (" + principal + ")"
	}
	return principal
}

// withNames moves the display names into the fields that name people.
func withNames(r approvals.Review) approvals.Review {
	name := func(principal string) string { return nameOf(r, principal) }
	r.For = name(r.For)
	r.Approved = mapped(r.Approved, name)
	r.Candidates = mapped(r.Candidates, name)
	r.DisplayNames = nil
	return r
}

func mapped(list []string, change func(string) string) (changed []string) {
	for _, s := range list {
		changed = append(changed, change(s))
	}
	return changed
}

func eventTable(r approvals.Review, events []admin.Event) string {
	events = slices.Clone(events)
	for i, e := range events {
		events[i].Source = spelling.Reveal(nameOf(r, e.Source))
		events[i].Reason = spelling.Reveal(spelling.Prose(e.Reason))
	}
	return table(eventRows(events))
}

// reviewRows leaves out the events, and the fields that remarks has.
func reviewRows(r approvals.Review) [][]string {
	r.ID = spelling.Reveal(r.ID)
	r.For = spelling.Reveal(r.For)
	r.Why = spelling.Reveal(spelling.Prose(r.Why))
	r.After = spelling.Reveal(r.After)
	r.Details = []byte(spelling.Reveal(string(r.Details)))
	r.Approved = mapped(r.Approved, spelling.Reveal)
	r.DisplayNames = maps.Clone(r.DisplayNames)
	for principal, name := range r.DisplayNames {
		r.DisplayNames[principal] = spelling.Reveal(name)
	}
	r.Amount = "" // only the details' field names say whether it counts cents
	r.Currency = ""
	if len(r.SameAction) > 0 {
		r.Note = ""
	}
	r.Events = nil
	r.SameAction = nil
	r.MoreSameAction = 0
	r.SearchedSince = time.Time{}
	r.Unclear = ""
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
	if r.Unclear != "" {
		all += "\n" + paragraph("Careful: "+text(r.Unclear)+".", width)
	}
	if !r.SearchedSince.IsZero() {
		all += "\n" + paragraph("The search for the same action left out the settled operations that have no request, "+
			"and started before "+minute(r.SearchedSince)+".", width)
	}
	return all + sameActionRemark(r, width)
}

// sameActionRemark comes last, so that it is right above the question.
func sameActionRemark(r approvals.Review, width int) string {
	if len(r.SameAction) == 0 {
		return ""
	}
	remark := "\n" + paragraph("WARNING: the same action exists under another ID. A yes can repeat it.", width)
	for _, same := range r.SameAction {
		line := minute(same.At) + "  " + describeSame(same)
		if same.Reason != "" {
			line += spelling.Reveal(fmt.Sprintf(": %q", shorten(spelling.Prose(same.Reason), longestListed)))
		}
		remark += foldWords("  ", "    ", line, width)
	}
	if r.MoreSameAction > 0 {
		remark += fmt.Sprintf("  and %d more\n", r.MoreSameAction)
	}
	return remark
}

func describeSame(same admin.SameAction) string {
	return rules.DescribeSame(cmp.Or(same.ID, same.OperationID), same.Status, same.Resolved, same.By)
}

func minute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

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
	if why := spelling.Prose(r.Why); strings.Contains(why, "\n") {
		passages = append(passages, passage{place: "why", text: why + "\n"})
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
