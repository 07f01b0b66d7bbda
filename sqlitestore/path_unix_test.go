//go:build unix

package sqlitestore

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
)

func TestOptionsInThePathCreateNoSecondStore(t *testing.T) { // [A1]
	plain := filepath.Join(t.TempDir(), "pawl.db")
	withOptions := plain + "?_busy_timeout=5000"
	for _, path := range []string{withOptions, plain + "?immutable", plain + ";Cache=Shared"} {
		if err := opentest.Close(Create(t.Context(), path, nil)); !errors.Is(err, driver.ErrMisconfigured) {
			t.Errorf("%s: got %v, want ErrMisconfigured", path, err)
		}
	}
	if files := must.Value(os.ReadDir(filepath.Dir(plain))); len(files) > 0 {
		t.Errorf("these files were created: %v", files)
	}

	must.Succeed(t, opentest.Close(Create(t.Context(), plain, nil)))
	must.Succeed(t, os.Rename(plain, withOptions))
	must.Succeed(t, Migrate(t.Context(), withOptions, nil))
	facts := must.Value(Inspect(t.Context(), withOptions))
	if !strings.Contains(strings.Join(facts.Warnings, "\n"), "sets no option") {
		t.Errorf("the warnings are %q", facts.Warnings)
	}
}
