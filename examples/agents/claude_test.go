package agents

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// fakeClaudeCode plays Claude Code by its hook protocol: it runs the commands of claude_settings.json around one tool
// call.
func fakeClaudeCode(t *testing.T) agent {
	var settings struct {
		Env   map[string]string
		Hooks map[string][]struct {
			Matcher string
			Hooks   []struct{ Command string }
		}
	}
	must.Succeed(t, json.Unmarshal([]byte(read(t, "python/claude_settings.json")), &settings))
	python, project := requireEnv(t, "langgraph"), t.TempDir()
	hooks := filepath.Join(project, ".claude", "hooks")
	must.Succeed(t, os.MkdirAll(hooks, 0o700))
	must.Succeed(t, os.Symlink(python, filepath.Join(hooks, ".venv")))
	write(t, read(t, "python", "claude_hook.py"), hooks, "claude_hook.py")
	return func(t *testing.T, dir string, env []string, user ...string) string {
		env = append(env, "HOME="+dir, "CLAUDE_PROJECT_DIR="+project, "PAWL_TOKEN="+token("claude"))
		for name, value := range settings.Env {
			env = append(env, name+"="+value)
		}
		if len(user) > 0 {
			write(t, `{"account": "A-1187", "amount": "250.00"}`, dir, pausedStateFile)
		}
		input := read(t, dir, pausedStateFile)
		toolUseID := "toolu_" + rand.Text()
		hook := func(event, more string) (code int, stdout, stderr string) {
			entry := settings.Hooks[event][0]
			c := command(t, dir, env, "/bin/sh", "-c", entry.Hooks[0].Command)
			c.Stdin = bytes.NewReader(fmt.Appendf(nil,
				`{"session_id": "s1", "hook_event_name": %q, "tool_name": %q, "tool_use_id": %q, "tool_input": %s%s}`,
				event, entry.Matcher, toolUseID, input, more))
			var messages strings.Builder
			c.Stderr = &messages
			out, _ := c.Output() // the exit code says more
			return c.ProcessState.ExitCode(), string(out), messages.String()
		}
		code, stdout, stderr := hook("PreToolUse", "")
		if code == 2 {
			return stderr
		}
		if stdout != `{"hookSpecificOutput": {"hookEventName": "PreToolUse", "permissionDecision": "allow"}}`+"\n" {
			t.Errorf("the hook neither blocked nor allowed the call: %s%s", stdout, stderr)
		}
		event, more, text := "PostToolUse", `, "tool_response": "cr_1"`, "Done: cr_1"
		if err := credit(dir); err != nil {
			event, more, text = "PostToolUseFailure", `, "error": "billing didn't respond"`, "billing didn't respond"
		}
		if code, _, stderr := hook(event, more); code != 0 {
			t.Errorf("%s exited with %d: %s", event, code, stderr)
		}
		return text
	}
}

// The hook has no server here, so any other message would show that it tried to request approval.
func TestClaudeHookRejectsShellTools(t *testing.T) {
	t.Parallel()
	python := requireEnv(t, "langgraph") + "/bin/python"
	for _, tool := range []string{"Bash", "PowerShell", "Monitor"} {
		hook := command(t, "python", nil, python, "claude_hook.py")
		hook.Stdin = bytes.NewReader(fmt.Appendf(nil, `{"session_id": "s1", "hook_event_name": "PreToolUse",
			"tool_name": %q, "tool_use_id": "t1", "tool_input": {"command": "./deploy.sh"}}`, tool))
		out, err := hook.CombinedOutput()
		if hook.ProcessState.ExitCode() != 2 || !strings.Contains(string(out), "can't protect a shell tool") {
			t.Errorf("for %s, the hook ended with %v: %s", tool, err, out)
		}
	}
}

func TestClaudeHookRequiresItsSettings(t *testing.T) {
	t.Parallel()
	python := requireEnv(t, "langgraph") + "/bin/python"
	for _, env := range [][]string{
		nil,
		{"CLAUDE_CODE_MCP_AUTO_BACKGROUND_MS=0"},
		{"CLAUDE_CODE_DISABLE_MCP_TASK_BACKGROUND=1"},
		{"CLAUDE_CODE_MCP_AUTO_BACKGROUND_MS=5000", "CLAUDE_CODE_DISABLE_MCP_TASK_BACKGROUND=1"},
	} {
		hook := command(t, "python", env, python, "claude_hook.py")
		hook.Stdin = strings.NewReader(`{"session_id": "s1", "hook_event_name": "PreToolUse",
			"tool_name": "mcp__billing__credit", "tool_use_id": "t1", "tool_input": {}}`)
		out, err := hook.CombinedOutput()
		if hook.ProcessState.ExitCode() != 2 || !strings.Contains(string(out), "to env in the settings") {
			t.Errorf("with %q, the hook ended with %v: %s", env, err, out)
		}
	}
}

// credit is the tool that Claude Code calls.
func credit(dir string) error {
	log, err := os.OpenFile(filepath.Join(dir, "credits.log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = log.WriteString("250.00 to A-1187\n")
	return errors.Join(err, log.Close())
}
