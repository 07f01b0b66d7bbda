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
	ofShells = regexp.MustCompile(`^(_|SHLVL|PWD|OLDPWD)=`)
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
	variables = slices.DeleteFunc(slices.Clone(variables), ofShells.MatchString)
	slices.Sort(variables)
	shown := strings.ToValidUTF8(folder, "?")
	origin = fmt.Sprintf("Asked through pawl mcp in %.150s (environment %s).", shown, digest(variables))
	return name + "-" + digest(append([]string{folder}, command...)), origin
}

// digest returns a short hash. It takes no struct, because the order of the fields would change the hash. fmt sorts
// the keys of a map, and %+q escapes all but ASCII, so Go's Unicode tables don't matter.
func digest[T string | []string | http.Header](v T) string {
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendf(nil, "%+q", v)))
}
