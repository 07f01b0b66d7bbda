package agents

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

func TestLintersAndTypes(t *testing.T) {
	t.Parallel()
	langgraph, openai, node := requireEnv(t, "langgraph"), requireEnv(t, "openai"), requireEnv(t, "node")
	const sweep = "../../../test/sweep/programs/driver.py"
	for _, args := range [][]string{
		{langgraph + "/bin/ruff", "check", "--no-cache", "--config", "ruff.toml", ".", sweep},
		{langgraph + "/bin/ruff", "format", "--no-cache", "--config", "ruff.toml", "--diff", ".", sweep},
		{langgraph + "/bin/python", "-m", "mypy", "--strict", "--cache-dir", langgraph + "/mypy", "--exclude", "openai_", ".", sweep},
		{openai + "/bin/python", "-m", "mypy", "--strict", "--cache-dir", openai + "/mypy", "--exclude", "langgraph_", "."},
	} {
		mustRun(t, command(t, "python", nil, args...))
	}
	mustRun(t, command(t, newTypeScriptProject(t), []string{"PATH=" + node + "/bin:/usr/bin:/bin"},
		node+"/bin/node", "--run", "check"))
}

func TestGuideQuotesClaudesSettings(t *testing.T) {
	compact := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	guide := read(t, "../../docs/guides/agent-frameworks.md")
	block := regexp.MustCompile("(?s)```json\n(.*?)```").FindStringSubmatch(guide)
	if !strings.Contains(compact(read(t, "python/claude_settings.json")), compact(block[1])) {
		t.Errorf("this isn't in claude_settings.json:\n%s", block[1])
	}
}

// Claude Code fires PostToolUse when it moves a call to the background, and the hook would record a success.
func TestClaudesSettingsKeepACallInTheForeground(t *testing.T) {
	var settings struct{ Env map[string]string }
	if err := json.Unmarshal([]byte(read(t, "python/claude_settings.json")), &settings); err != nil {
		t.Fatal(err)
	}
	if settings.Env["CLAUDE_CODE_MCP_AUTO_BACKGROUND_MS"] != "0" ||
		settings.Env["CLAUDE_CODE_DISABLE_MCP_TASK_BACKGROUND"] != "1" {
		t.Errorf("the settings have the variables %v", settings.Env)
	}
}

// Each piece of code in the guide is from the example that the guide links to last.
func TestGuideQuotesTheExamples(t *testing.T) {
	parts := regexp.MustCompile("(?s)\\]\\(../../examples/agents/(\\S+?)\\)|```(?:python|ts)\n(.*?)```")
	file, checked := "", 0
	for _, part := range parts.FindAllStringSubmatch(read(t, "../../docs/guides/agent-frameworks.md"), -1) {
		if part[1] != "" {
			file = part[1]
		} else if checked++; !strings.Contains(read(t, file), part[2]) {
			t.Errorf("this code isn't in %s:\n%s", file, part[2])
		}
	}
	if checked == 0 {
		t.Error("the guide has no code")
	}
}
