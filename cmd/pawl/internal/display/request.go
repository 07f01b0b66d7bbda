package display

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/terminal"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

// This file shows a request to a person. The asker's text never begins a line, so it can't pass for a field or a prompt.

// Request returns all of an approval request, laid out for standard output.
func Request(r approvals.Review) string {
	width, isTerminal := terminal.Width()
	if isTerminal {
		return terminalView(r, width)
	}
	return plainView(r, width)
}

// DuplicatesWarning returns a paragraph that names the requests with a duplicate warning, or "" if there are none.
func DuplicatesWarning(list []approvals.Review) string {
	var ids []string
	for _, r := range list {
		if len(r.SameAction) > 0 {
			ids = append(ids, escape(strconv.Quote(r.ID)))
		}
	}
	if len(ids) == 0 {
		return ""
	}
	width, _ := terminal.Width()
	warning := "WARNING: the same action exists under another ID for " + strings.Join(ids, ", ") + "."
	return "\n" + foldWords("", "  ", warning, width)
}

// shellWord matches text that needs no quotes in a shell.
var shellWord = regexp.MustCompile(`^\w[\w./-]*$`)

// IsSafeToPaste reports whether a suggested command can contain an ID as it is. Otherwise, a user who pastes the command
// could run text that the requester chose.
func IsSafeToPaste(id string) bool { return shellWord.MatchString(id) }

// plainView is for pipes and files. Each field is whole, and has one line.
func plainView(r approvals.Review, width int) string {
	_, passages := passagesOf(r)
	present := r.SinceAsked()
	view := reviewRows(r).String() + "\n" + eventTable(r, present)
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
		indent = max(indent, len(formatCell(row[0]))+2)
	}
	var b strings.Builder
	if len(passages) > 0 {
		b.WriteString(numbered(passages, width) + "\n")
	}
	for _, row := range rows {
		name := fmt.Sprintf("%-*s", indent, row[0])
		value := formatCell(row[1])
		switch row[0] {
		case "seen": // people copy it
			b.WriteString(name + value + "\n")
		case "note":
			b.WriteString(foldWords(name, strings.Repeat(" ", indent), value, width))
		default:
			b.WriteString(fold(name, strings.Repeat(" ", indent), value, width))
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
	r.Approved = mapStrings(r.Approved, name)
	r.Candidates = mapStrings(r.Candidates, name)
	r.DisplayNames = nil
	return r
}

func eventTable(r approvals.Review, events []admin.Event) string {
	events = slices.Clone(events)
	for i, e := range events {
		events[i].Source = nameOf(r, e.Source)
		events[i].Reason = spelling.Prose(e.Reason)
	}
	return Events(events).String()
}

// reviewRows leaves out the events, and the fields that remarks has.
func reviewRows(r approvals.Review) Table {
	r.Why = spelling.Prose(r.Why)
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
	return Fields(r)
}

// CanceledRemark explains a pending tool call for which IsCanceled is true.
const CanceledRemark = "The agent's client canceled this call, or its own time ran out. A yes still runs it."

// IsCanceled reports whether a tool call is still pending although the agent's client has canceled it.
func IsCanceled(r approvals.Review) bool {
	return r.Status == rules.RequestWaiting && !r.CanceledAt.IsZero()
}

// remarks returns what a person must know besides the fields.
func remarks(r approvals.Review, width int) string {
	var all string
	if r.After != "" {
		all += "\n" + fold("", "  ", "This call follows an earlier one. To see that, run:", width)
		if IsSafeToPaste(r.After) {
			all += "  pawl approvals " + r.After + "\n"
		} else {
			all += "  pawl approvals ID, with the ID in the field after\n"
		}
	}
	if IsCanceled(r) {
		all += "\n" + strings.Replace(CanceledRemark, ". ", ".\n", 1) + "\n"
	}
	if r.Unclear != "" {
		all += "\n" + paragraph("Careful: "+escape(r.Unclear)+".", width)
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
			line += escape(fmt.Sprintf(": %q", shorten(spelling.Prose(same.Reason), longestListed)))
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
		place := shorten(escape(string(details.StackPointer())), longestListed)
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
	line = escape(strings.ReplaceAll(line, "\t", "→   "))
	if endsWithSpace {
		line += "[U+0020]"
	}
	return line
}
