package toolcall

import (
	"fmt"
	"slices"
	"time"
)

// This file has what is known of the programs that run agents. make hosts checks it with four of them.

// Client is the clientInfo of an MCP client.
type Client struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

const (
	// usualWait is below the 60 seconds after which most clients drop a call.
	usualWait = 45 * time.Second

	// longWait is below the 300 seconds after which Codex drops a call, even one with progress.
	longWait = 4 * time.Minute
)

// waitsFor returns how long a call of this client can be held. progress says that the call has a progress token.
func (c Client) waitsFor(progress bool) time.Duration {
	if c.isPatient(progress) {
		return longWait
	}
	return usualWait
}

// isPatient reports whether a client is known to wait for minutes. Early versions of each host gave up after one or two.
func (c Client) isPatient(progress bool) bool {
	switch c.Name {
	case "claude-code":
		return c.isAtLeast(2, 1, 358)
	case "codex-mcp-client":
		return c.isAtLeast(0, 177, 3)
	case "gemini-cli-mcp-client":
		return c.isAtLeast(0, 72, 0)
	case "opencode": // the change that added the token also made progress restart its 60 seconds
		return progress
	}
	return false
}

// isAtLeast is false for a version that doesn't begin with three numbers.
func (c Client) isAtLeast(major, minor, patch int) bool {
	version := make([]int, 3)
	if _, err := fmt.Sscanf(c.Version, "%d.%d.%d", &version[0], &version[1], &version[2]); err != nil {
		return false
	}
	return slices.Compare(version, []int{major, minor, patch}) >= 0
}

// codexTurn is in the _meta of each call from Codex.
const codexTurn = "x-codex-turn-metadata"

// isHostMeta reports whether a host puts a name into the _meta of each call, for its own records. meta is all of that
// _meta. Never add a name that can select a tenant or an account, such as ChatGPT's openai/subject.
func isHostMeta(name string, meta Object) bool {
	switch name {
	case "claudecode/toolUseId", codexTurn, "ai.opencode/sessionID", "vscode.conversationId", "vscode.requestId":
		return true
	case "callId", "itemId", "sessionId", "threadId", "windowId": // from another client, these can mean anything
		return meta[codexTurn] != nil
	}
	return false
}
