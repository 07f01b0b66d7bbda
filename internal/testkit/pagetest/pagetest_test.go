package pagetest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/pagetest"
)

// recorder keeps the failure of a check.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Errorf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestStalePartFailsUntilRenewed(t *testing.T) {
	const page = "# A\n<!-- a -->\nold\n<!-- end -->\ntext\n<!-- b -->\nother\n<!-- end -->\n"
	path := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(path, []byte(page), 0o600); err != nil {
		t.Fatal(err)
	}

	t.Setenv("PAWL_RENEW", "")
	stale := &recorder{TB: t}
	pagetest.Check(stale, path, "a", []string{"new"})
	if !strings.Contains(stale.failure, "make pages") || pagetest.Read(t, path) != page {
		t.Errorf("a stale part must fail with advice, and stay as it is; the failure is %q", stale.failure)
	}

	t.Setenv("PAWL_RENEW", "1")
	pagetest.Check(t, path, "a", []string{"new"})
	if got := pagetest.Read(t, path); got != strings.Replace(page, "old", "new", 1) {
		t.Errorf("the renewed page is:\n%s", got)
	}
}
