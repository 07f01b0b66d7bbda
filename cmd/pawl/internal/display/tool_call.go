package display

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/terminal"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/text/lookalike"
	"github.com/pawl-go/pawl/internal/text/readable"
	"github.com/pawl-go/pawl/internal/toolcall"
)

// This file formats an agent's tool call for a terminal. It shows everything that the tool will receive, and the
// agent's text never starts a line.

// A toolCall is the details of a request from pawl mcp or mcpgate.
type toolCall struct {
	Server    string         `json:"server"`
	Tool      string         `json:"tool"`
	Arguments jsontext.Value `json:"arguments"`
	Meta      jsontext.Value `json:"meta"`
}

// parseToolCall returns false if r isn't a tool call, or if its details have anything that toolCallView would omit.
func parseToolCall(r approvals.Review) (call toolCall, ok bool) {
	if !rules.IsToolKind(r.Kind) || json.Unmarshal(r.Details, &call, json.RejectUnknownMembers(true)) != nil {
		return call, false
	}
	return call, call.Tool != "" && call.Arguments.Kind() == '{' && (call.Meta == nil || call.Meta.Kind() == '{')
}

// screenLines is how much of a request is assumed to be visible above the prompt.
const screenLines = 27

// continuationPrefix starts the later rows of a heading, so that a long argument name can't imitate a line of a text or
// a diff.
const continuationPrefix = "  ... "

// toolCallView shows a call's source, arguments, diffs, and warnings, in that order. If they don't fit on the screen,
// the long texts move to the top, and then long diffs, so that they can't push the other arguments out of view.
func toolCallView(r approvals.Review, call toolCall, width int) string {
	warnings, directory, fingerprint := toolcall.SplitOrigin(r.Why)
	rows := toolCallRows(r, call, strings.TrimSpace(cmp.Or(r.Directory, directory)+" "+fingerprint))
	indent := max(labelWidth(rows), len("argument  "))
	head := formatRows(rows, indent, width)
	diffs := formatDiffs(readable.Diffs(call.Arguments), width)
	tail := formatHistory(r, indent, width)
	if warnings != "" {
		tail += "\n" + wrapWords("! ", "! ", escape(lookalike.NormalizeWhitespace(warnings)), width)
	}
	tail += formatRemarks(r, width)

	inline := argumentWriter{indent: indent, width: width}
	inline.writeCall(call)
	if view := head + inline.rows.String() + diffs + tail; strings.Count(view, "\n") <= screenLines {
		return view
	}
	split := argumentWriter{indent: indent, width: width, moveTexts: true}
	split.writeCall(call)
	if strings.Count(diffs, "\n") > screenLines*2/3 {
		return split.texts.String() + diffs + "\n" + head + split.rows.String() + tail
	}
	return split.texts.String() + head + split.rows.String() + diffs + tail
}

// toolCallRows returns the fields above a call's arguments. It omits those that the view shows elsewhere, and
// those that are the same for every pending call.
func toolCallRows(r approvals.Review, call toolCall, directory string) Table {
	rows := Table{{"tool", readable.FormatName(call.Tool) + " on " + call.Server}}
	if directory != "" {
		rows = append(rows, []any{"directory", directory})
	}
	if r.Agent != "" {
		rows = append(rows, []any{"agent", fmt.Sprintf("%q (self-reported)", r.Agent)})
	}
	rows = append(rows, []any{"request", r.ID + " from " + formatMinute(r.AskedAt)})

	omitted := []any{"id", "asked at", "details", "why", "people", "can", "canceled at", "directory"}
	if r.Status == rules.RequestWaiting {
		omitted = append(omitted, "status", "operation id")
	}
	if r.For == toolcall.Agent {
		omitted = append(omitted, "for")
	}
	if r.Kind == toolcall.LocalRule().Kind {
		omitted = append(omitted, "kind", "rule", "waits for", "answer by")
	}
	for _, row := range reviewRows(withDisplayNames(r)) {
		if !slices.Contains(omitted, row[0]) {
			rows = append(rows, row)
		}
	}
	return rows
}

// An argumentWriter formats one row for each value in a call's arguments. A string is in quotes, unlike other JSON
// types, and a list of strings is a command line. If either doesn't fit in its row, it becomes numbered lines.
type argumentWriter struct {
	indent, width int
	moveTexts     bool // write each text to texts, instead of below its row

	rows, texts    strings.Builder
	movedTextCount int
}

func (w *argumentWriter) writeCall(call toolCall) {
	w.writeObject("argument", call.Arguments)
	if call.Meta != nil {
		w.writeObject("_meta", call.Meta)
	}
}

func (w *argumentWriter) writeObject(label string, object jsontext.Value) {
	readable.Walk(object, func(n readable.Node) bool {
		list := readable.ParseList(n.Value)
		if len(n.Parts) > 0 && list == nil {
			return true
		}
		w.writeValue(label, n, list)
		return false
	})
}

func (w *argumentWriter) writeValue(label string, n readable.Node, list readable.List) {
	name := escape(n.Path)
	text, isString := n.Text()
	quoted := name + ` = "` + escape(escapeMarkers(text)) + `"`
	if list != nil {
		name += " (" + list.Label() + ")"
		text = list.String()
		quoted = name + " = " + escape(escapeMarkers(text))
	}
	lines, size := splitLines(text)
	switch {
	case n.Path == "":
		w.writeRow(label, "(none)")
	case !isString && list == nil:
		w.writeRow(label, name+" = "+escape(escapeMarkers(string(n.Value))))
	case !strings.Contains(text, "\n") && w.indent+countColumns(quoted) <= w.width:
		w.writeRow(label, quoted)
	case w.moveTexts:
		w.movedTextCount++
		w.writeRow(label, fmt.Sprintf("%s = <text %d above>", name, w.movedTextCount))
		heading := fmt.Sprintf("Text %d (%s) is ", w.movedTextCount, size)
		w.texts.WriteString(wrapChars(heading, continuationPrefix, name+":", w.width))
		w.texts.WriteString(formatNumberedLines(lines, w.width) + "\n")
	default:
		w.writeRow(label, fmt.Sprintf("%s = text (%s):", name, size))
		w.rows.WriteString(formatNumberedLines(lines, w.width))
	}
}

func (w *argumentWriter) writeRow(label, escaped string) {
	first, next := fmt.Sprintf("%-*s", w.indent, label), fmt.Sprintf("%*s", w.indent, "| ")
	w.rows.WriteString(wrapExactly(first, next, escaped, w.width))
}

func formatNumberedLines(lines []string, width int) string {
	var b strings.Builder
	digits := len(fmt.Sprint(len(lines)))
	for n, line := range lines {
		first, next := fmt.Sprintf("  %*d | ", digits, n+1), fmt.Sprintf("  %*s | ", digits, "")
		b.WriteString(wrapExactly(first, next, escapeBlockLine(escapeMarkers(line)), width))
	}
	return b.String()
}

// escapeMarkers escapes text that looks like the way in which a tab or an invisible character is displayed.
func escapeMarkers(s string) string {
	return arrowLikeTab.ReplaceAllString(strings.ReplaceAll(s, "[U+", "[U+005B]U+"), "[U+2192]$1")
}

var arrowLikeTab = regexp.MustCompile(`→( {3}|$)`)

func formatDiffs(diffs []readable.Diff, width int) string {
	var b strings.Builder
	for _, d := range diffs {
		b.WriteString("\n" + wrapChars("Diff from ", continuationPrefix, escape(d.OldPath+" to "+d.NewPath)+":", width))
		for _, line := range d.Lines {
			if line.Sign == "" {
				b.WriteString("  " + line.Text + "\n")
				continue
			}
			text := escapeBlockLine(escapeMarkers(line.Text))
			b.WriteString(wrapExactly("  "+line.Sign+" | ", "  "+line.Sign+" : ", text, width))
		}
	}
	return b.String()
}

// UnknownOutcome describes a tool call that requires manual reconciliation, and the commands for that. For flags, see
// [NextSteps].
func UnknownOutcome(r approvals.Review, flags string) string {
	width, _ := terminal.Width()
	id := r.OperationID
	if IsSafeToPaste(r.ID) && r.Tenant == "" {
		id = r.ID
	}
	reason := truncateChars(lookalike.NormalizeWhitespace(r.Reason), maxExcerptChars)
	return "\n" + wrapWords("Unknown outcome: ", "  | ", escape(fmt.Sprintf("%s: %q", id, reason)), width) +
		Sprintf("  To see the call:    pawl approvals %s%s\n", id, flags) +
		Sprintf("  If it took effect:  pawl resolve %s succeeded --reason TEXT%s\n", id, flags) +
		Sprintf("  If it didn't:       pawl resolve %s failed --may-still-run --reason TEXT%s\n", id, flags) +
		"  " + NoEffectAdvice + "\n"
}

// NoEffectAdvice follows a suggested command with --may-still-run, after which no new ID is safe.
const NoEffectAdvice = "If it certainly had no effect, wait ten minutes, and use --no-effect instead."
