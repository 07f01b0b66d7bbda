package storekit

import (
	"embed"
	"strings"
)

// A StatementName identifies a statement in a SQL file, where it follows a line such as "-- name: find_grant". A test
// in internal/testkit/archtest compares each store's constants of this type with its files, so that no name is unknown
// or unused.
type StatementName string

// LoadStatements returns the statements of all files in the directory sql, each with its comments. It ignores the text
// before a file's first name.
func LoadStatements(files embed.FS) map[StatementName]string {
	statements := map[StatementName]string{}
	entries, _ := files.ReadDir("sql") // reading embedded files can't fail
	for _, entry := range entries {
		text, _ := files.ReadFile("sql/" + entry.Name())
		for _, section := range strings.Split("\n"+string(text), "\n-- name: ")[1:] {
			name, statement, _ := strings.Cut(section, "\n")
			statements[StatementName(strings.TrimSpace(name))] = statement
		}
	}
	return statements
}
