package main

import (
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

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

// TestDeployPage does what the page says, with two servers on one host.
func TestDeployPage(t *testing.T) {
	if runtime.GOOS != "linux" {
		needtest.Missing(t, "only Linux trusts the certificate in SSL_CERT_FILE")
	}
	all := pageSteps(t, "deploy.md")
	database := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	first := &deployment{T: t, dir: t.TempDir()}
	second := &deployment{T: t, dir: first.dir}
	first.writeCertificate()
	t.Setenv("SSL_CERT_FILE", filepath.Join(first.dir, "tls.crt"))
	t.Setenv("PAWL_LISTEN", "127.0.0.1:0")
	t.Setenv("PAWL_MONITORING_LISTEN", "127.0.0.1:0")
	credits := 0
	for _, step := range all {
		switch text := step[1]; {
		case step[0] == "sql":
			for line := range strings.Lines(text) {
				database.Exec(t, line)
			}
		case step[0] == "yaml":
			store := regexp.MustCompile("store: .*")
			first.write("pawl.yaml", store.ReplaceAllLiteralString(text, "store: "+database.DSN("pawl", "pawl")))
		case strings.TrimSpace(text) == "pawl serve":
			first.start()
			second.start()
		case strings.Contains(text, "check --ready"): // start waits, and the port is random
		default:
			substitutions := strings.NewReplacer(
				"https://pawl-1.example.com:7295", first.url,
				"https://pawl-2.example.com:7295", second.url)
			credits += strings.Count(first.run(substitutions.Replace(text)), "credited\n")
		}
	}
	if credits != 1 {
		t.Errorf("the action ran %d times, want once", credits)
	}
}
