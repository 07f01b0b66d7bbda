// Package version defines Pawl's version.
package version

import (
	"regexp"
	"runtime/debug"
	"strings"
)

// Number is the version of the library, the command, and all packages. Files that other tools read, such as
// pyproject.toml, have to repeat it. This package's test names each one that disagrees.
const Number = "1.14.0"

const (
	modulePath   = "github.com/pawl-go/pawl"
	commitLength = 12 // as in Go's pseudo-versions
)

var pseudoVersionCommit = regexp.MustCompile(`\d{14}-([0-9a-f]{12})`)

// String returns the version, with Pawl's commit if Go recorded it: "v1.2.3" or "v1.2.3+0123456789ab". After the
// commit, ".dirty" marks a clone with uncommitted changes.
func String() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		if commit := commitOf(info); commit != "" {
			return "v" + Number + "+" + commit
		}
	}
	return "v" + Number
}

// commitOf returns Pawl's commit, whether Pawl is the main module or a dependency, or "" if it is unknown.
func commitOf(info *debug.BuildInfo) string {
	// If the source is inside another project's repository, Go records that project's commit, but derives no version.
	isOwnRepository := info.Main.Path == modulePath && info.Main.Version != "(devel)"
	for _, setting := range info.Settings {
		if setting.Key == "vcs.revision" && isOwnRepository {
			commit := setting.Value[:min(commitLength, len(setting.Value))]
			if strings.HasSuffix(info.Main.Version, "+dirty") {
				commit += ".dirty"
			}
			return commit
		}
	}
	for _, module := range append(info.Deps, &info.Main) {
		match := pseudoVersionCommit.FindStringSubmatch(module.Version)
		if match != nil && module.Path == modulePath && module.Replace == nil {
			return match[1]
		}
	}
	return ""
}
