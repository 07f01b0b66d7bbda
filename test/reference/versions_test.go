package reference

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestManualAndWarningsAgreeOnTheNewestDatabases(t *testing.T) {
	page, err := os.ReadFile("../../docs/operating/install.md")
	must.Succeed(t, err)
	newest := map[string]int{"PostgreSQL": storekit.NewestTestedPostgres, "MongoDB": storekit.NewestTestedMongoDB}
	for database, major := range newest {
		if !regexp.MustCompile(fmt.Sprintf(`(?m)^\| %s \| [\d.]+ \| %d\b`, database, major)).Match(page) {
			t.Errorf("the table of supported versions doesn't list %s %d as the newest", database, major)
		}
	}
}
