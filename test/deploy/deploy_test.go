// Package deploy tests the files with which users install Pawl. There is no Docker and no cluster here.
package deploy

import (
	"bytes"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pagetest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Main(m)) }

// runCommand runs a program, and returns what it prints.
func runCommand(t *testing.T, program string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", filepath.Base(program), err, out, &stderr)
	}
	return string(out)
}

// This test builds the image, and runs it in the manual's two setups.
func TestContainersRunAnActionOnce(t *testing.T) {
	needtest.LongOnly(t, needtest.Deployment)
	needtest.Programs(t, "buildah", "caddy", "unshare", "ip", "openssl")
	if os.Geteuid() != 0 {
		needtest.Missing(t, "only root can run containers without Docker")
	}
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	runCommand(t, "testdata/image", repository, dir)
	t.Run("Docker", func(t *testing.T) { checkDockerSetup(t, dir) }) // first, because the other adds files to the image
	t.Run("Compose", func(t *testing.T) { checkComposeSetup(t, repository, dir) })
}

// runIsolated runs a script with its own mounts, network, and processes.
func runIsolated(t *testing.T, script string, args ...string) string {
	t.Helper()
	isolated := []string{"--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", script}
	return runCommand(t, "unshare", append(isolated, args...)...)
}

// checkDockerSetup runs one server on SQLite, with enough refunds that a purge needs temporary storage.
func checkDockerSetup(t *testing.T, dir string) {
	const refunds = 300
	configure := regexp.MustCompile("mkdir -m 700 ~/pawl\n[^`]*").
		FindString(pagetest.Read(t, "../../docs/operating/docker.md"))
	got := runIsolated(t, "testdata/one-server", dir, strings.ReplaceAll(configure, "\n   ", "\n"), fmt.Sprint(refunds))
	for n := 1; n <= refunds; n++ {
		if payments := strings.Count(got, fmt.Sprintln("paid", n)); payments != 1 {
			t.Errorf("refund %d was paid %d times", n, payments)
		}
	}
	if n := strings.Count(pagetest.Read(t, dir+"/operations.csv"), ",succeeded,"); n != refunds {
		t.Errorf("the export has %d successes, want %d", n, refunds)
	}
	if log := pagetest.Read(t, dir+"/server.log"); strings.Contains(strings.ToLower(log), "error") {
		t.Errorf("the server logged an error:\n%s", log)
	}
}

// checkComposeSetup runs the Compose file's servers and proxy. It stops one server partway through.
func checkComposeSetup(t *testing.T, repository, dir string) {
	database, err := url.Parse(pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	if err != nil {
		t.Fatal(err)
	}
	got := runIsolated(t, "testdata/two-servers",
		repository, dir, strings.Trim(database.Path, "/"), database.Query().Get("host")+"/.s.PGSQL.5432")
	if n := strings.Count(got, "performed"); n != 1 {
		t.Errorf("the action was performed %d times:\n%s", n, got)
	}
}

func TestSystemdUnitIsValid(t *testing.T) {
	needtest.SecondTier(t, needtest.Deployment)
	needtest.Programs(t, "systemd-analyze")
	unit, err := os.ReadFile("../../deploy/pawl.service")
	if err != nil {
		t.Fatal(err)
	}
	copied := filepath.Join(t.TempDir(), "pawl.service")
	if err := os.WriteFile(copied,
		bytes.ReplaceAll(unit, []byte("/usr/local/bin/pawl"), []byte(os.Args[0])), 0o600,
	); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(),
		"systemd-analyze", "verify", copied,
	).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}
