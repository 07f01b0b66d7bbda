package pgtest

import (
	"os"
	"testing"
)

// NewDatabase returns the URL of an empty database on the newest version. It uses the package's shared server if
// TestMain has called Main, and otherwise starts a server for this test.
func NewDatabase(tb testing.TB) string {
	tb.Helper()
	major := NewestVersion(tb)
	if os.Getenv(sharedVariable(major)) != "" {
		return SharedServer(tb, major).Database(tb)
	}
	return Start(tb, major, nil).Database(tb)
}
