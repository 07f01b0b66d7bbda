package main

import (
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/service"
)

// pageSteps returns the language and code of each block on a page in docs/operating. It skips blocks without a
// language.
func pageSteps(t *testing.T, page string) (all [][2]string) {
	t.Helper()
	needtest.Programs(t, "sh", "openssl", "curl", "sha256sum")
	for _, step := range regexp.MustCompile("(?s)( *)```(sh|yaml|sql)\n(.*?)```").
		FindAllStringSubmatch(read(t, "../../docs/operating/"+page), -1) {
		all = append(all, [2]string{step[2], regexp.MustCompile("(?m)^"+step[1]).ReplaceAllString(step[3], "")})
	}
	return all
}

// run runs a script in the directory, and returns its output.
func (d *deployment) run(script string) string {
	d.Helper()
	needtest.Programs(d.T, "sh")
	c := exec.CommandContext(d.Context(), "sh", "-euc", script)
	c.Dir, c.Env = d.dir, append(os.Environ(), "PAWL_CONFIG=pawl.yaml")
	c.Env = append(c.Env, d.variables...)
	out, err := c.CombinedOutput()
	if err != nil {
		d.Fatalf("%v\n%s\n%s", err, script, out)
	}
	return string(out)
}

// TestConfigurePage does what the page says.
func TestConfigurePage(t *testing.T) {
	t.Parallel()
	d := &deployment{T: t, dir: t.TempDir()}
	d.setenv("PAWL_LISTEN", "127.0.0.1:0")
	for _, step := range pageSteps(t, "configure.md") {
		switch text := step[1]; {
		case step[0] == "yaml":
			d.write("pawl.yaml", text)
		case strings.TrimSpace(text) == "pawl serve":
			d.start()
		case strings.Contains(text, "sha256sum"):
			hash, _, _ := strings.Cut(d.run(text), " ")
			token := read(t, filepath.Join(d.dir, "support-app.token"))
			if want := service.HashToken(strings.TrimSpace(token)); hash != hex.EncodeToString(want[:]) {
				t.Errorf("the hash is %s, want %x", hash, want)
			}
		default:
			d.run(strings.ReplaceAll(text, "http://127.0.0.1:7295", d.url))
		}
	}
	if d.url == "" {
		t.Error("the page doesn't start the server")
	}
}

// TestDeployPage creates the page's database. test/browser/deploy.js follows the other steps.
func TestDeployPage(t *testing.T) {
	t.Parallel()
	needtest.SecondTier(t, needtest.Browser)
	needtest.Programs(t, "chromium", "node", "npm")
	database := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	for _, step := range pageSteps(t, "team-setup.md") {
		if step[0] == "sql" {
			for line := range strings.Lines(step[1]) {
				database.Exec(t, line)
			}
		}
	}
	d := &deployment{T: t, dir: t.TempDir()}
	must.Succeed(t, os.CopyFS(d.dir, os.DirFS("../../test/browser")))
	d.run("npm ci --prefer-offline --no-audit --no-fund --ignore-scripts")
	browser, err := exec.LookPath("chromium-headless-shell") // needs half the CPU time
	if err != nil {
		browser = must.Value(exec.LookPath("chromium"))
	}
	script := exec.CommandContext(t.Context(), "node", "--test-reporter=spec", "deploy.js")
	script.Dir = d.dir
	script.Env = append(os.Environ(), "CHROMIUM="+browser, "PAWL="+must.Value(exec.LookPath("pawl")),
		"REPOSITORY="+must.Value(filepath.Abs("../..")), "STORE="+database.DSN("pawl", "pawl"))
	must.Value(script.StdinPipe()) // the script ends when this process does
	if out, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
