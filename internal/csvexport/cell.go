package csvexport

import (
	"encoding/json/jsontext"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/internal/rules"
)

var (
	// nonTextPattern matches text that a spreadsheet could interpret as a formula, number, date, or boolean.
	nonTextPattern = regexp.MustCompile(`^[^\pL{]|` +
		`(?i)^(true|false|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\pL*[-/., ]*\d[-/., \d]*)\s*$`)
	// innerFormulaPattern matches a formula in the middle of a value. It would start a new cell in a spreadsheet that
	// splits on semicolons or tabs, as is common in Europe.
	innerFormulaPattern = regexp.MustCompile(`([;\t\r\n][\s"]*)([-+=@])`)
	escapedInnerPattern = regexp.MustCompile(`[;\t\r\n][\s"]*'[-+=@]`)
	amountPattern       = regexp.MustCompile(`^[0-9]+(\.[0-9]+)?$`)

	// controlPattern matches control characters other than tabs and line breaks. They could manipulate a terminal.
	controlPattern = regexp.MustCompile(`[^\P{Cc}\t\n\r]`)
)

// escapeCell protects untrusted text against CSV injection. It inserts an apostrophe before anything that a spreadsheet
// would evaluate or convert, and replaces control characters with U+FFFD.
func escapeCell(text string) string {
	if nonTextPattern.MatchString(text) {
		text = "'" + text
	}
	return innerFormulaPattern.ReplaceAllString(controlPattern.ReplaceAllString(text, "\ufffd"), "$1'$2")
}

// UnescapeCell removes the leading apostrophe of escapeCell. Its other changes can't be told from the original text, so
// isExact is false if the cell may have one.
func UnescapeCell(cell string) (text string, isExact bool) {
	if rest, found := strings.CutPrefix(cell, "'"); found && nonTextPattern.MatchString(rest) {
		cell = rest
	}
	hasInnerEscape := strings.Contains(cell, "'") && escapedInnerPattern.MatchString(cell)
	return cell, !hasInnerEscape && !strings.Contains(cell, "\ufffd")
}

// IsCutDetails reports whether formatDetailsCell has truncated a cell. Complete details end with a brace.
func IsCutDetails(cell string) bool {
	return len(cell) > rules.MaxDetails && strings.HasSuffix(cell, ")")
}

// formatAmountCell returns an amount without an apostrophe, so that a spreadsheet can sum it. The cell is therefore
// empty for anything but a plain number.
func formatAmountCell(amount string) string {
	if !amountPattern.MatchString(amount) {
		return ""
	}
	return amount
}

// formatDetailsCell escapes an intent's JSON details. It truncates the details of a large tool call, because an Excel
// cell holds only 32,767 characters.
func formatDetailsCell(details []byte) string {
	if len(details) <= rules.MaxDetails {
		return escapeCell(string(details))
	}
	// Measure the size without optional escapes. A server's JSON has more of them than the store's, and exports from
	// both must truncate the same details.
	normalized := jsontext.Value(slices.Clone(details))
	if err := normalized.Canonicalize(jsontext.ReorderRawObjects(false)); err == nil &&
		len(normalized) <= rules.MaxDetails {
		return escapeCell(string(details))
	}
	start := strings.ToValidUTF8(string(normalized[:min(len(normalized), rules.MaxDetails)]), "")
	return escapeCell(fmt.Sprintf("%s… (cut from %d bytes)", start, len(normalized)))
}
