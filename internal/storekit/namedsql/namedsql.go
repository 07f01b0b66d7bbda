// Package namedsql reads SQL files that have several statements, each under a line such as "-- name: find_grant".
package namedsql

import (
	"embed"
	"strings"
)

// A Name identifies a statement. A test in internal/testkit/archtest compares each store's constants of this type with
// its files, so that no name is unknown or unused.
type Name string

// Load returns the statements of all files in the directory sql, each with its comments. It ignores the text before a
// file's first name.
func Load(files embed.FS) map[Name]string {
	statements := map[Name]string{}
	entries, _ := files.ReadDir("sql") // reading embedded files can't fail
	for _, entry := range entries {
		text, _ := files.ReadFile("sql/" + entry.Name())
		for _, section := range strings.Split("\n"+string(text), "\n-- name: ")[1:] {
			name, statement, _ := strings.Cut(section, "\n")
			statements[Name(strings.TrimSpace(name))] = statement
		}
	}
	return statements
}
