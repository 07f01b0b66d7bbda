package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/terminal"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

// This file shows a list of requests to a person.

// printList prints a table for pipes and files, and a list that fits the width for a terminal.
func (o output) printList(page api.ReviewList) error {
	var end [][]string
	if c := page.Counts; c != nil {
		end = [][]string{nil, {fmt.Sprintf("waiting: %d, for you: %d", c.Waiting, c.Answerable)}}
	}
	end = withNext(end, page.Next)
	width, isTerminal := terminal.Width()
	if o.JSON || !isTerminal {
		return o.print(page, append(listRows(page.Approvals), end...))
	}
	_, err := os.Stdout.WriteString(terminalList(page.Approvals, width, time.Now()) + table(end))
	return rules.After("the command has done its work", err)
}

// longestListed is how many characters of the details a table shows.
const longestListed = 300

func shorten(s string, most int) string {
	if start := fmt.Sprintf("%.*s", most, s); len(start) < len(s) {
		return start + "…"
	}
	return s
}

func listedStatus(r approvals.Review) string {
	if r.Seen != "" {
		return r.Status + " for you"
	}
	return r.Status
}

const canceledInShort = "canceled; a yes still runs it"

// listRows returns a table with one row for each request. Scripts read it, so its columns stay as they are.
func listRows(list []approvals.Review) [][]string {
	rows := [][]string{{"ID", "STATUS", "FOR", "KIND", "APPROVED", "ASKED", "DETAILS"}}
	for _, r := range list {
		status := listedStatus(r)
		if isCanceled(r) {
			status += " (" + canceledInShort + ")"
		}
		if len(r.SameAction) > 0 {
			status += " (same action as another)"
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

// The widths of the columns at a terminal. People copy an ID, so a longer one stays whole, and moves only its own row.
const (
	widestID    = 24
	widestAsker = 16
)

// terminalList has a row for each request, and below it, indented lines for its action, its reason, and its warnings.
func terminalList(list []approvals.Review, width int, now time.Time) string {
	rows := [][]string{{"ID", "STATUS", "FOR", "APPROVED", "TIME"}}
	for _, r := range list {
		when := roughly(now.Sub(r.AskedAt)) + " ago"
		if r.Status == rules.RequestWaiting {
			when = roughly(r.AnswerBy.Sub(now)) + " left"
		}
		rows = append(rows, []string{
			spelling.Reveal(r.ID),
			listedStatus(r),
			cut(spelling.Reveal(cmp.Or(r.DisplayNames[r.For], r.For)), widestAsker),
			fmt.Sprintf("%d of %d", len(r.Approved), r.People),
			when,
		})
	}
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len([]rune(cell)))
		}
	}
	widths[0] = min(widths[0], widestID)
	var b strings.Builder
	for n, row := range rows {
		line := ""
		for i, cell := range row {
			line += fmt.Sprintf("%-*s  ", widths[i], cell)
		}
		b.WriteString(fold("", "    ", strings.TrimRight(line, " "), width))
		if n == 0 {
			continue
		}
		r := list[n-1]
		action := r.Kind + " " + spelling.Reveal(shorten(string(r.Details), longestListed))
		b.WriteString(fold("    ", "      ", action, width)) // a cut at the width could hide the amount
		for _, line := range linesBelow(r) {
			b.WriteString(cut("    "+line, width) + "\n")
		}
	}
	return b.String()
}

func linesBelow(r approvals.Review) (lines []string) {
	if r.Why != "" {
		lines = append(lines, "why: "+spelling.Reveal(strings.ReplaceAll(spelling.Prose(r.Why), "\n", " ")))
	}
	if len(r.SameAction) > 0 {
		line := "! same action: " + describeSame(r.SameAction[0])
		if more := len(r.SameAction) - 1 + r.MoreSameAction; more > 0 {
			line += fmt.Sprintf(", and %d more", more)
		}
		lines = append(lines, line)
	}
	if r.Unclear != "" {
		lines = append(lines, "! "+text(r.Unclear))
	}
	if isCanceled(r) {
		lines = append(lines, "! "+canceledInShort)
	}
	return lines
}

// roughly returns a duration in its largest unit. It rounds down, so that a person has at least the time that it says.
func roughly(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%dd", d/(24*time.Hour))
	case d >= 2*time.Hour:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d >= time.Minute:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return fmt.Sprintf("%ds", max(0, d/time.Second))
}

// cut returns the beginning of s that fits a width, with dots if that isn't all.
func cut(s string, width int) string {
	const dots = "..."
	if columnsOf(s) <= width {
		return s
	}
	used := len(dots)
	for i, r := range s {
		if used += columnsOf(string(r)); used > width {
			return s[:i] + dots
		}
	}
	return s
}

// byAsking compares requests by when they were asked. A proxy runs approved calls in that order.
func byAsking(a, b approvals.Review) int {
	return cmp.Or(a.AskedAt.Compare(b.AskedAt), strings.Compare(a.OperationID, b.OperationID))
}

// warned returns the IDs of the requests that have a warning of the same action, for a person.
func warned(list []approvals.Review) (ids []string) {
	for _, r := range list {
		if len(r.SameAction) > 0 {
			ids = append(ids, spelling.Reveal(fmt.Sprintf("%q", r.ID)))
		}
	}
	return ids
}
