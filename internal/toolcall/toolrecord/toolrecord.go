// Package toolrecord has the rules for the stored records of MCP tool calls: the request fields that only they use,
// how a call has ended, and what its approver learns about the agent's other calls. It is the server's side of
// package toolcall, and checks no permission.
//
// IDs such as [T2] refer to docs/internals/contract.md.
package toolrecord

import (
	"bytes"
	"encoding/json/jsontext"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/canonical"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/rules/reasons"
)

// CheckRequest validates the directory and the fields of a tool call, and rejects the latter for any other kind.
func CheckRequest(req *driver.Request) error {
	if (req.After != "" || req.Agent != "") && !rules.IsToolKind(req.Intent.Kind) {
		return errOnlyForToolCalls()
	}
	if req.Agent != Label(req.Agent) || req.Directory != Label(req.Directory) {
		return driver.Errorf(driver.ErrInvalid,
			"agent and directory must each be at most %d bytes of UTF-8, without NUL or noncharacters", maxLabel)
	}
	return rules.CheckOptionalID("the ID of the earlier request", req.After)
}

func errOnlyForToolCalls() error {
	return driver.Errorf(driver.ErrInvalid, "agent, after, canceled, and delivered are only for tool calls, "+
		"whose kinds begin with %q; leave them out", rules.ToolKindPrefix)
}

// CanBeRunning reports whether an unsettled operation's call can still be running. A tool can outlast its timeout.
func CanBeRunning(op driver.Operation) bool {
	return op.Status.Open() || rules.ReasonOf(op).Cause == reasons.ToolOverdue
}

// IsAnswered reports whether op is a tool call that awaits manual reconciliation only because the tool's response
// wasn't a success. Its only call has then ended, whereas after a lost response the call may still be running [T2].
func IsAnswered(op driver.Operation) bool {
	if !rules.IsToolKind(op.Intent.Kind) || op.Status != driver.NeedsReconciliation || op.Permits != 1 {
		return false
	}
	return rules.ReasonOf(op).IsToolAnswer()
}

// EndedAt returns when a tool call ended without a known success, or zero for any other operation. That is the end
// of its last lease. An overdue tool outlives its lease, so the change that records its end also updates LeaseUntil.
// An unsent call stays ahead of later ones without a lease, so it ends only when it fails [T5].
func EndedAt(op driver.Operation) time.Time {
	if !rules.IsToolKind(op.Intent.Kind) || op.Status.Open() || op.Status == driver.Succeeded {
		return time.Time{}
	}
	if op.Status == driver.Failed && op.Permits == 0 {
		return op.SettledAt
	}
	return op.LeaseUntil
}

// OrderedDetails returns a tool call's details as canonical JSON, but with the field order of the original JSON
// (written). The order can be significant, as in the columns of an index. It returns "" if the order is already
// canonical, or if the intent isn't a tool call.
func OrderedDetails(intent driver.Intent, written []byte) string {
	if !rules.IsToolKind(intent.Kind) {
		return ""
	}
	ordered := jsontext.Value(bytes.Clone(written))
	if err := ordered.Canonicalize(jsontext.ReorderRawObjects(false)); err != nil ||
		string(ordered) == intent.Details {
		return ""
	}
	return string(ordered)
}

// maxLabel is the maximum size, in bytes, of the agent's name and the directory that are stored with a tool call.
const maxLabel = 500

// Label makes s valid as an agent's name or a directory. It replaces what the API rejects, and truncates s.
func Label(s string) string {
	const cut = "…"
	s = canonical.ReplaceRejected(s)
	if len(s) <= maxLabel {
		return s
	}
	return strings.ToValidUTF8(s[:maxLabel-len(cut)], "") + cut
}
