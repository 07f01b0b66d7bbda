package storekit

import "fmt"

// The newest major versions on which the stores' tests have passed. docs/operating/install.md lists the same versions.
const (
	NewestTestedPostgres = 19
	NewestTestedMongoDB  = 8
)

// VersionWarnings returns a warning if a database's major version is newer than newestTested. The store still opens,
// because a managed database can be upgraded at a time that its operator didn't choose.
func VersionWarnings(database string, major, newestTested int) []string {
	if major <= newestTested {
		return nil
	}
	return []string{fmt.Sprintf("Pawl's guarantees are untested on %[1]s %[2]d; "+
		"use %[1]s %[3]d, or upgrade to a version of Pawl that was tested with %[1]s %[2]d",
		database, major, newestTested)}
}
