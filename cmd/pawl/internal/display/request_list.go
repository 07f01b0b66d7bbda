package display

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/terminal"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

// This file shows a list of requests to a person.

// RequestList returns a page of requests: a table for a pipe or a file, or a list that fits the width of a terminal.
func RequestList(page api.ReviewList) string {
	var footer Table
	if c := page.Counts; c != nil {
		footer = Table{nil, {fmt.Sprintf("waiting: %d, for you: %d", c.Waiting, c.Answerable)}}
	}
	footer = footer.withNextPage(page.Next)
	width, isTerminal := terminal.Width()
	if !isTerminal {
		return append(listRows(page.Approvals), footer...).String()
	}
	return terminalList(page.Approvals, width, time.Now()) + footer.String()
}

// longestListed is how many characters of the details a table shows.
const longestListed = 300

func listedStatus(r approvals.Review) string {
	if r.Seen != "" {
		return r.Status + " for you"
	}
	return r.Status
}

const canceledInShort = "canceled; a yes still runs it"

// listRows returns a table with one row for each request. Scripts read it, so its columns stay as they are.
func listRows(list []approvals.Review) Table {
	rows := Table{{"ID", "STATUS", "FOR", "KIND", "APPROVED", "ASKED", "DETAILS"}}
	for _, r := range list {
		status := listedStatus(r)
		if IsCanceled(r) {
			status += " (" + canceledInShort + ")"
		}
		if len(r.SameAction) > 0 {
			status += " (same action as another)"
		}
		approved := fmt.Sprintf("%d of %d", len(r.Approved), r.People)
		details := shorten(string(r.Details), longestListed)
		rows = append(rows, []any{r.ID, status, r.For, r.Kind, approved, r.AskedAt, details})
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
			escape(r.ID),
			escape(listedStatus(r)),
			cut(escape(cmp.Or(r.DisplayNames[r.For], r.For)), widestAsker),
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
		action := escape(r.Kind + " " + shorten(string(r.Details), longestListed))
		b.WriteString(fold("    ", "      ", action, width)) // a cut at the width could hide the amount
		for _, line := range linesBelow(r) {
			b.WriteString(cut("    "+line, width) + "\n")
		}
	}
	return b.String()
}

func linesBelow(r approvals.Review) (lines []string) {
	if r.Why != "" {
		lines = append(lines, "why: "+escape(strings.ReplaceAll(spelling.Prose(r.Why), "\n", " ")))
	}
	if len(r.SameAction) > 0 {
		line := "! same action: " + describeSame(r.SameAction[0])
		if more := len(r.SameAction) - 1 + r.MoreSameAction; more > 0 {
			line += fmt.Sprintf(", and %d more", more)
		}
		lines = append(lines, line)
	}
	if r.Unclear != "" {
		lines = append(lines, "! "+escape(r.Unclear))
	}
	if IsCanceled(r) {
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

// NextSteps suggests on standard error how to resolve one tool call, and how to decide another. Each ID can be empty, and
// must otherwise be safe to paste.
func NextSteps(unresolvedID, pendingID string) {
	if unresolvedID == "" && pendingID == "" {
		return
	}
	Errorf("\n")
	if unresolvedID != "" {
		Errorf("Find out whether the tool acted. Then: pawl resolve %s succeeded --reason TEXT   "+
			"(or failed --may-still-run)\n", unresolvedID)
	}
	if pendingID != "" {
		Errorf("To answer:     pawl approve %s   (or pawl deny)\nOne by one:    pawl approvals --watch\n", pendingID)
	}
	Errorf("In a browser:  pawl approvals --open\n")
}
