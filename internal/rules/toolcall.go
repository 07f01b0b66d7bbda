package rules

import (
	"bytes"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/driver"
)

// ToolKinds begins the kinds of tool calls. Their askers perform them, and so can also recover them.
const ToolKinds = "mcp."

// IsToolKind reports whether a kind is one of tool calls.
func IsToolKind(kind string) bool { return strings.HasPrefix(kind, ToolKinds) }

// ToolAnswered reports whether a tool call waits for a person only because the tool answered without a success. Its
// only call has then ended. After a lost response, a call can still be running [T2].
func ToolAnswered(o driver.Operation) bool {
	if !IsToolKind(o.Intent.Kind) || o.Status != driver.NeedsReconciliation || o.Standing != 1 {
		return false
	}
	return IsToolAnswer(o.Reason)
}

// IsToolAnswer reports whether the reason of a tool call's status is an answer, and not a lost response.
func IsToolAnswer(reason string) bool {
	return strings.HasPrefix(reason, ToolError) ||
		strings.HasPrefix(reason, ToolServerError) ||
		strings.HasPrefix(reason, ToolQuestion)
}

// OrderedDetails returns the details of a tool call with the fields in the order in which they were written, because
// that order can be the meaning, as for the columns of an index. It returns "" for the canonical order and for other kinds.
func OrderedDetails(i driver.Intent, written []byte) string {
	if !IsToolKind(i.Kind) {
		return ""
	}
	ordered := jsontext.Value(bytes.Clone(written))
	if err := ordered.Canonicalize(jsontext.ReorderRawObjects(false)); err != nil || string(ordered) == i.Details {
		return ""
	}
	return string(ordered)
}
