package toolcall

import (
	"slices"
	"testing"
	"time"
)

func TestOnlyKnownHostsGetALongWait(t *testing.T) {
	const usual, long = 45 * time.Second, 4 * time.Minute
	for _, c := range []struct {
		name, version string
		progress      bool
		want          time.Duration
	}{
		{name: "claude-code", version: "2.1.358", want: long},
		{name: "claude-code", version: "2.10.0", want: long},
		{name: "claude-code", version: "3.0.0", want: long},
		{name: "claude-code", version: "2.1.99", progress: true, want: usual},
		{name: "claude-ai", version: "9.0.0", progress: true, want: usual},
		{name: "codex-mcp-client", version: "0.177.3", want: long},
		{name: "codex-mcp-client", version: "0.178.0-alpha.2", want: long},
		{name: "codex-mcp-client", version: "0.92.0", progress: true, want: usual},
		{name: "gemini-cli-mcp-client", version: "0.72.0", want: long},
		{name: "gemini-cli-mcp-client", version: "0.0.1", progress: true, want: usual},
		{name: "gemini-cli-mcp-client", version: "unknown", want: usual},
		{name: "gemini-cli-mcp-client", version: "1.0", want: usual},
		{name: "gemini-cli-mcp-client", version: "99999999999999999999.0.0", want: usual},
		{name: "opencode", version: "1.19.5", progress: true, want: long},
		{name: "opencode", version: "1.19.5", want: usual},
		{progress: true, want: usual},
	} {
		if got := (Client{Name: c.name, Version: c.version}).holdTimeout(c.progress); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestOnlyAHostsOwnMetaRaisesNoWarning(t *testing.T) {
	const ofCodex = `"x-codex-turn-metadata":{},"callId":"1","threadId":"1","sessionId":"1","windowId":"1","itemId":"1"`
	for meta, want := range map[string][]string{
		`{"claudecode/toolUseId":"1","progressToken":2}`:       nil,
		`{"ai.opencode/sessionID":"1"}`:                        nil,
		`{"vscode.conversationId":"1","vscode.requestId":"1"}`: nil,
		`{` + ofCodex + `}`:                                    nil,
		`{` + ofCodex + `,"tenant":"a"}`:                       {"tenant"},
		`{"sessionId":"1","threadId":"1"}`:                     {"sessionId", "threadId"},
		`{"openai/subject":"1","vscode.account":"1"}`:          {"openai/subject", "vscode.account"},
	} {
		listed, dropped := new(Holder).splitMeta(Fields([]byte(meta)))
		if len(listed) > 0 || !slices.Equal(dropped, want) {
			t.Errorf("%s: passed on %v, and warned of %v; want a warning of %v", meta, listed, dropped, want)
		}
	}
}
