package mcpproxy

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The formats in this file are frozen. The server's name is hashed into each approval request's ID, and the origin is
// stored at the end of a request's Why field.

var (
	launcherPattern = regexp.MustCompile(`^(npx|bunx|uvx|node|python[\d.]*)(\.\w+)?$`)
	programPattern  = regexp.MustCompile(`^\w[\w.@-]{0,60}$`)

	// Each time Codex starts, it adds a new directory with links to itself to PATH.
	codexDirPattern = regexp.MustCompile(`[/\\]tmp[/\\]arg0(-\w+)?[/\\]codex-arg0\w+$`)
)

// Identify derives the name and the origin of a server for which the operator gave no --name. Arguments and environment
// variables can contain secrets, so both results include only a short hash of them, apart from the name of the program
// that a launcher starts.
//
// The name determines whether two calls are duplicates. The origin determines whether this process runs a call that
// another process requested. Variables and headers can select a different account, but can also change on every start,
// so they are part of the origin and not of the name.
func (t Target) Identify() (name, origin string) {
	u, err := url.Parse(t.URL)
	if err == nil && t.URL != "" {
		return u.Hostname() + "-" + digest(t.URL), fmt.Sprintf("Asked through pawl mcp (headers %s).", digest(t.Header))
	}
	dir, _ := os.Getwd() // if this fails, no relative path works either
	return identifyCommand(t.Command, dir, environment())
}

// identifyCommand returns the name and the origin of a command that runs in dir with these environment variables. For a
// launcher such as npx, the name is based on the launched program.
func identifyCommand(command []string, dir string, variables []string) (name, origin string) {
	name = filepath.Base(command[0])
	arguments := slices.DeleteFunc(slices.Clone(command[1:]), func(a string) bool {
		return a == "-y" || a == "--yes" || a == "-m"
	})
	if launcherPattern.MatchString(name) && len(arguments) > 0 && !strings.HasPrefix(arguments[0], "-") {
		launched := filepath.Base(arguments[0])
		if programPattern.MatchString(launched) {
			name = launched
		}
	}
	shown := strings.ToValidUTF8(dir, "?")
	origin = fmt.Sprintf("Asked through pawl mcp in %.150s (environment %s).",
		shown, digest(stableVariables(variables)))
	return name + "-" + digest(append([]string{dir}, command...)), origin
}

// stableVariables returns the environment variables that are part of an origin, sorted.
func stableVariables(variables []string) []string {
	var kept []string
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		if changesAtEachStart(name) {
			continue
		}
		if strings.EqualFold(name, "PATH") { // Windows has Path
			separator := string(os.PathListSeparator)
			dirs := slices.DeleteFunc(strings.Split(value, separator), codexDirPattern.MatchString)
			variable = name + "=" + strings.Join(dirs, separator)
		}
		kept = append(kept, variable)
	}
	slices.Sort(kept)
	return kept
}

// changesAtEachStart reports whether a variable only identifies a shell, an MCP host's process, or a terminal window.
//
// Never add one that can select an account or a key, such as SSH_AUTH_SOCK or DBUS_SESSION_BUS_ADDRESS: a server with a
// live key would then run calls that were requested with a test key. Adding a name also changes the origin of every
// environment that has that variable.
func changesAtEachStart(name string) bool {
	switch name {
	case "_", "SHLVL", "PWD", "OLDPWD":
		return true
	case "CLAUDE_CODE_SESSION_ID", "CLAUDE_CODE_LAUNCHED_BY_SESSION_IDS", "CLAUDE_CODE_CHILD_NOTES_DIR",
		"CLAUDE_CODE_MESSAGING_SOCKET", "CLAUDE_CODE_MESSAGING_TOKEN": // the token is only for that socket
		return true
	case "OPENCODE_PID", "npm_config_user_agent": // opencode sets the latter only if its npm ran before the server
		return true
	case "TMUX", "TMUX_PANE", "STY", "ZELLIJ_PANE_ID", "ZELLIJ_SESSION_NAME",
		"TERM_SESSION_ID", "ITERM_SESSION_ID", "WT_SESSION", "WINDOWID", "SSH_TTY",
		"GNOME_TERMINAL_SCREEN", "GNOME_TERMINAL_SERVICE",
		"KONSOLE_DBUS_SERVICE", "KONSOLE_DBUS_SESSION", "KONSOLE_DBUS_WINDOW", "SHELL_SESSION_ID",
		"KITTY_WINDOW_ID", "KITTY_PID", "WEZTERM_PANE", "ALACRITTY_WINDOW_ID":
		return true
	}
	return false
}

// digest returns a short hash. It takes no struct, because the order of the fields would change the hash. fmt sorts
// the keys of a map, and %+q escapes all but ASCII, so Go's Unicode tables don't matter.
func digest[T string | []string | http.Header](v T) string {
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendf(nil, "%+q", v)))
}
