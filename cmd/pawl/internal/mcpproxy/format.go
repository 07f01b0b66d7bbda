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

// The formats in this file are frozen. The name is hashed into the ID of each request, and released proxies on the
// same store compare the origin with the end of a request's Why.

var (
	launcher = regexp.MustCompile(`^(npx|bunx|uvx|node|python[\d.]*)(\.\w+)?$`)
	program  = regexp.MustCompile(`^\w[\w.@-]{0,60}$`)

	// Codex puts a new folder with links to itself into PATH at each start.
	codexFolder = regexp.MustCompile(`[/\\]tmp[/\\]arg0(-\w+)?[/\\]codex-arg0\w+$`)
)

// Identify returns the name and the origin of a server that the operator didn't name. Arguments and variables can have secrets, so
// both have only a short hash of them.
//
// Variables and headers can select another account, but can also change at each start. So they aren't in the name, which decides
// whether a call is a repeat. They are in the origin, which decides whether this process runs a call that another one asked for.
func (t Target) Identify() (name, origin string) {
	u, err := url.Parse(t.URL)
	if err == nil && t.URL != "" {
		return u.Hostname() + "-" + digest(t.URL), fmt.Sprintf("Asked through pawl mcp (headers %s).", digest(t.Header))
	}
	folder, _ := os.Getwd() // without one, no relative path works
	return identifyCommand(t.Command, folder, environment())
}

// identifyCommand returns the name and the origin of a server that runs in a folder with these variables.
func identifyCommand(command []string, folder string, variables []string) (name, origin string) {
	name = filepath.Base(command[0])
	arguments := slices.DeleteFunc(slices.Clone(command[1:]), func(a string) bool {
		return a == "-y" || a == "--yes" || a == "-m"
	})
	if launcher.MatchString(name) && len(arguments) > 0 && !strings.HasPrefix(arguments[0], "-") {
		launched := filepath.Base(arguments[0])
		if program.MatchString(launched) {
			name = launched
		}
	}
	shown := strings.ToValidUTF8(folder, "?")
	origin = fmt.Sprintf("Asked through pawl mcp in %.150s (environment %s).", shown, digest(lasting(variables)))
	return name + "-" + digest(append([]string{folder}, command...)), origin
}

// lasting returns the variables that are part of an origin, sorted.
func lasting(variables []string) []string {
	var kept []string
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		if changesAtEachStart(name) {
			continue
		}
		if strings.EqualFold(name, "PATH") { // Windows has Path
			separator := string(os.PathListSeparator)
			folders := slices.DeleteFunc(strings.Split(value, separator), codexFolder.MatchString)
			variable = name + "=" + strings.Join(folders, separator)
		}
		kept = append(kept, variable)
	}
	slices.Sort(kept)
	return kept
}

// changesAtEachStart reports whether a variable only names a shell, a process of a host, or a terminal window.
//
// Never add one that can select an account or a key, such as SSH_AUTH_SOCK or DBUS_SESSION_BUS_ADDRESS: a server with a
// live key would then run what was asked with a test key. A new name changes the origin of each environment that has it.
func changesAtEachStart(name string) bool {
	switch name {
	case "_", "SHLVL", "PWD", "OLDPWD":
		return true
	case "CLAUDE_CODE_SESSION_ID", "CLAUDE_CODE_LAUNCHED_BY_SESSION_IDS", "CLAUDE_CODE_CHILD_NOTES_DIR",
		"CLAUDE_CODE_MESSAGING_SOCKET", "CLAUDE_CODE_MESSAGING_TOKEN": // the token is only for that socket
		return true
	case "OPENCODE_PID", "npm_config_user_agent": // opencode has the second only if its npm was faster than the server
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
