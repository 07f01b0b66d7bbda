package toolcall

import (
	"fmt"
	"slices"
	"time"
)

// This file describes the behavior of specific MCP hosts, the applications that run agents. "make hosts" checks it
// against four real hosts.

// Client is the clientInfo of an MCP client.
type Client struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

const (
	// defaultHoldTimeout is below the 60 seconds after which most clients drop a call.
	defaultHoldTimeout = 45 * time.Second

	// longHoldTimeout is below the 300 seconds after which Codex drops a call, even one with progress.
	longHoldTimeout = 4 * time.Minute
)

// holdTimeout returns how long this client's calls can be held. progress is whether the call has a progress token.
func (c Client) holdTimeout(progress bool) time.Duration {
	if c.hasLongTimeout(progress) {
		return longHoldTimeout
	}
	return defaultHoldTimeout
}

// hasLongTimeout reports whether the client is known to wait longer than longHoldTimeout. Early versions of each host
// time out after one or two minutes.
func (c Client) hasLongTimeout(progress bool) bool {
	switch c.Name {
	case "claude-code":
		return c.isAtLeast(2, 1, 358)
	case "codex-mcp-client":
		return c.isAtLeast(0, 177, 3)
	case "gemini-cli-mcp-client":
		return c.isAtLeast(0, 72, 0)
	case "opencode": // versions that send a progress token also reset their 60-second timeout on progress
		return progress
	}
	return false
}

// isAtLeast compares the client's version. It returns false if the version doesn't begin with three numbers.
func (c Client) isAtLeast(major, minor, patch int) bool {
	version := make([]int, 3)
	if _, err := fmt.Sscanf(c.Version, "%d.%d.%d", &version[0], &version[1], &version[2]); err != nil {
		return false
	}
	return slices.Compare(version, []int{major, minor, patch}) >= 0
}

// codexTurn is in the _meta of each call from Codex.
const codexTurn = "x-codex-turn-metadata"

// isHostMeta reports whether name is a bookkeeping field that a host adds to every call's _meta. Such fields are
// dropped without a warning, so never add one that can select a tenant or an account, such as ChatGPT's openai/subject.
// meta is the call's entire _meta.
func isHostMeta(name string, meta Object) bool {
	switch name {
	case "claudecode/toolUseId", codexTurn, "ai.opencode/sessionID", "vscode.conversationId", "vscode.requestId":
		return true
	case "callId", "itemId", "sessionId", "threadId", "windowId": // from another client, these can mean anything
		return meta[codexTurn] != nil
	}
	return false
}
