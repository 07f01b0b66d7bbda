package console_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// TestBrowser runs the scripts of the folder browser in Chromium. If PAWL_SCREENSHOTS names a folder, they save each page there.
func TestBrowser(t *testing.T) {
	if testing.Short() || runtime.GOOS == "windows" {
		t.Skip("the browser's tests aren't short, and send signals")
	}
	needtest.Programs(t, "chromium", "node", "npm")
	folder := t.TempDir()
	if err := os.CopyFS(folder, os.DirFS("browser")); err != nil {
		t.Fatal(err)
	}
	sites := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := newSite(t).withStories()
		if r.URL.Path == "/unruly" {
			s.withUnruly()
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"origin": s.serve(), "prefix": prefix, "ids": s.ids, "link": s.console.SignInLink("bob")})
	}))
	defer sites.Close()
	run := func(name string, args ...string) ([]byte, error) {
		c := exec.CommandContext(t.Context(), name, args...)
		c.Dir = folder
		c.Env = append(os.Environ(), "SITES="+sites.URL, "CHROMIUM="+must(exec.LookPath("chromium")), "REPOSITORY="+must(filepath.Abs("../..")))
		must(c.StdinPipe()) // a script ends when this process does
		return c.CombinedOutput()
	}
	if out, err := run("npm", "ci", "--prefer-offline", "--no-audit", "--no-fund", "--ignore-scripts"); err != nil {
		needtest.Missing(t, "npm ci failed: %v\n%s", err, out)
	}
	for _, script := range []string{"pages", "actions", "signin"} {
		t.Run(script, func(t *testing.T) {
			if out, err := run("node", "--test-reporter=spec", script+".js"); err != nil {
				t.Errorf("%v\n%s", err, out)
			} else {
				t.Logf("%s", out)
			}
		})
	}
}
