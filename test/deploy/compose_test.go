package deploy

import (
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// Compose merges the files differently from a plain YAML parser. Its command config needs no engine.
func TestComposeLoadsTheDocumentedFiles(t *testing.T) {
	needtest.SecondTier(t, needtest.Deployment)
	cache := must.Value(filepath.Abs(cmp.Or(needtest.Getenv("PAWL_CACHE"), "../../.cache")))
	compose := filepath.Join(cache, "docker-compose-2.40.1/bin/docker-compose")
	if _, err := os.Stat(compose); err != nil {
		needtest.Missing(t, "Docker Compose isn't installed; run make setup")
	}
	dir := t.TempDir()
	must.Succeed(t, os.CopyFS(dir, os.DirFS("../../deploy/compose")))
	mountsOf := func(service string) (mounts []string) {
		var stderr strings.Builder
		c := exec.CommandContext(t.Context(), compose, "config", "--format", "json")
		c.Dir, c.Env, c.Stderr = dir, []string{"HOME=" + dir}, &stderr
		out, err := c.Output()
		if err != nil {
			t.Fatalf("%v\n%s", err, &stderr)
		}
		var project struct {
			Services map[string]struct{ Volumes, Secrets []struct{ Target string } }
		}
		must.Succeed(t, json.Unmarshal(out, &project))
		for _, mount := range slices.Concat(project.Services[service].Volumes, project.Services[service].Secrets) {
			mounts = append(mounts, mount.Target)
		}
		return mounts
	}
	if mounts := mountsOf("pawl-2"); len(mounts) < 2 {
		t.Errorf("without the override, pawl-2 mounts %q", mounts)
	}
	override := filepath.Join(dir, "compose.override.yaml")
	must.Succeed(t, os.Rename(filepath.Join(dir, "compose.directory.yaml"), override))
	for _, service := range []string{"pawl-1", "pawl-2"} {
		if mounts := mountsOf(service); !slices.Equal(mounts, []string{"/etc/pawl"}) {
			t.Errorf("%s mounts %q, want only the directory", service, mounts)
		}
	}
}
