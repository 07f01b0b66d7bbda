package mcpproxy

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/formattest"
)

// Older versions depend on the values in this file. If a test fails, change the code, not the value.

func TestFormatOfURL(t *testing.T) {
	name, origin := Target{URL: "https://mcp.example:8443/caf\u00e9?a=1"}.Identify()
	formattest.WantBytes(t, name, "mcp.example-e20444d5")
	formattest.WantBytes(t, origin, "Asked through pawl mcp (headers 52133ddf).")

	header := http.Header{"X-Team": {"b", "\u00e9"}, "Authorization": {`Bearer "1"`}}
	_, origin = Target{URL: "https://mcp.example", Header: header}.Identify()
	formattest.WantBytes(t, origin, "Asked through pawl mcp (headers 25334e50).")
}

func TestFormatOfCommand(t *testing.T) {
	variables := []string{"TOKEN=\u00e9", "PWD=/srv", "SHLVL=2", "_=pawl", "OLDPWD=/", "ACCOUNT=1"}
	for _, c := range []struct{ command, name string }{
		{command: "/usr/bin/billing --live", name: "billing-25b3bbd2"},
		{command: "npx -y @acme/billing@1.2", name: "billing@1.2-4f08a999"},
		{command: "python3.13 -m billing", name: "billing-60b308e2"},
		{command: "node --inspect billing.js", name: "node-91ccbdf1"},
	} {
		name, origin := identifyCommand(strings.Fields(c.command), "/srv/caf\u00e9", variables)
		formattest.WantBytes(t, name, c.name)
		formattest.WantBytes(t, origin, "Asked through pawl mcp in /srv/caf\u00e9 (environment 0d3192fd).")
	}

	_, origin := identifyCommand([]string{"billing"}, "/\xff"+strings.Repeat("\u00e9", 200), nil)
	formattest.WantBytes(t, strings.Replace(origin, strings.Repeat("\u00e9", 148), "*", 1),
		"Asked through pawl mcp in /?* (environment 4f53cda1).")
}

func originWith(variables ...string) string {
	_, origin := identifyCommand([]string{"billing"}, "/srv/caf\u00e9", append(variables, "TOKEN=\u00e9", "ACCOUNT=1"))
	return origin
}

func TestOriginSurvivesARestart(t *testing.T) {
	const names = `CLAUDE_CODE_SESSION_ID CLAUDE_CODE_LAUNCHED_BY_SESSION_IDS CLAUDE_CODE_CHILD_NOTES_DIR
		CLAUDE_CODE_MESSAGING_SOCKET CLAUDE_CODE_MESSAGING_TOKEN OPENCODE_PID npm_config_user_agent
		TMUX TMUX_PANE STY ZELLIJ_PANE_ID ZELLIJ_SESSION_NAME TERM_SESSION_ID ITERM_SESSION_ID WT_SESSION WINDOWID SSH_TTY
		GNOME_TERMINAL_SCREEN GNOME_TERMINAL_SERVICE KONSOLE_DBUS_SERVICE KONSOLE_DBUS_SESSION KONSOLE_DBUS_WINDOW
		SHELL_SESSION_ID KITTY_WINDOW_ID KITTY_PID WEZTERM_PANE ALACRITTY_WINDOW_ID`
	for name := range strings.FieldsSeq(names) {
		formattest.WantBytes(t, originWith(name+"=1"),
			"Asked through pawl mcp in /srv/caf\u00e9 (environment 0d3192fd).")
	}
}

func TestOriginHasAllThatCanSelectAnAccount(t *testing.T) {
	const names = `CLAUDE_CODE_OAUTH_TOKEN CLAUDE_CODE_SESSION_ID_2 CLAUDE_PROJECT_DIR OPENCODE_CONFIG AWS_SESSION_TOKEN
		SESSION_ID SSH_AUTH_SOCK DBUS_SESSION_BUS_ADDRESS VSCODE_GIT_IPC_HANDLE npm_config_userconfig HOME PATH tmux`
	for name := range strings.FieldsSeq(names) {
		if originWith(name+"=test") == originWith(name+"=live") {
			t.Errorf("the origin ignores %s", name)
		}
	}
}

func TestOriginIgnoresCodexDirectoriesInPath(t *testing.T) {
	path := func(dirs ...string) string { return "PATH=" + strings.Join(dirs, string(os.PathListSeparator)) }
	const codex = "/ann/.codex/tmp/arg0-linux/codex-arg0"
	formattest.WantBytes(t,
		originWith(path(codex+"i9o7kL", "/opt", codex+"vNcViS", "/bin")),
		originWith(path("/opt", "/bin")))

	for _, kept := range []string{
		path(codex+"i9o7kL/live", "/bin"), path("/codex-arg0live", "/bin"), path("", "/bin", ""), "PATH=",
	} {
		formattest.WantBytes(t, strings.Join(stableVariables([]string{kept}), " "), kept)
	}
}
