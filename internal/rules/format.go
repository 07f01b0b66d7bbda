package rules

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// The formats in this file are frozen. They are stored, and released instances on the same store parse them.

// Effects of an outcome, as the log stores them. Each one that marks the operation starts with "marked".
const (
	applied   = "applied"
	logged    = "logged"
	duplicate = "duplicate"

	mismatched  = "marked as a mismatch"
	diverged    = "marked as another result"
	failedLater = "marked as a contradiction" // a failure after a success
)

// SourceLookup is the source of an observation that comes from a handler's lookup. The clients of all versions send it.
const SourceLookup = "lookup"

// The types of entries in the admin log.
const (
	AdminErase      = "erase"
	AdminRelease    = "release"
	AdminInvalidate = "invalidate-grants"
	AdminTimings    = "change-timings"
)

// largeResult returns the JSON that is stored in place of a result that is too large.
func largeResult(result []byte) []byte {
	return fmt.Appendf(nil, `{"size":%d,"sha256":"%x"}`, len(result), sha256.Sum256(result))
}

// VoidOf returns the Why of the entry that voids a person's yes. Only this text tells whose rule the entry has.
func VoidOf(person, why string) string {
	text := "the yes of " + person + " is void"
	if why != "" {
		text += ": " + why
	}
	return text
}

// The beginnings of the reason of a tool call that has ended with an answer. One instance writes them, and another reads them.
const (
	ToolError       = "the tool answered with an error: "
	ToolServerError = "the MCP server answered with an error: "
	ToolQuestion    = "the tool answered with a question, and the client didn't answer that in time"
)

// ApprovedAgain begins the reason of a tool call that the yes to a later request has recorded as failed.
func ApprovedAgain(laterID string) string {
	return "a person approved the same call again, as " + laterID + ", after "
}

// beforeProviderID is in the reason of an operation, before the provider's own ID for the action. The ID ends the reason.
const beforeProviderID = "; the provider's ID is "

// noOutcomeYet begins the reason of an operation whose provider last said that the action is pending.
const noOutcomeYet = "the provider has no final outcome yet"

// CredentialsAdvice is in the reason of an operation whose last attempt failed because of the provider's credentials.
const CredentialsAdvice = "; an operator must correct the credentials, which needs no restart"

// EffectMarks reports whether a log entry's effect is one that marks the operation as a possible duplicate.
func EffectMarks(effect string) bool { return strings.HasPrefix(effect, "marked") }
