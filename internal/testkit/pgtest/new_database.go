package pgtest

import (
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// NewDatabase returns the URL of an empty database on the newest version. It uses the package's shared server if
// TestMain has called Main, and otherwise starts a server for this test.
func NewDatabase(tb testing.TB) string {
	tb.Helper()
	major := NewestVersion(tb)
	if needtest.Getenv(sharedVariable(major)) != "" {
		return SharedServer(tb, major).Database(tb)
	}
	return Start(tb, major, nil).Database(tb)
}
