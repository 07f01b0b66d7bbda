package sdk

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// productionEnv returns the variables of a developer whose shell points to a real server, store, and configuration. The
// test fails if any of them is used. The pawl in its PATH notes each server's exit in the file exits of dir.
func (r *harness) productionEnv(t *testing.T) (env []string, dir string) {
	dir = t.TempDir()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		t.Errorf("a test has sent %s to the real server", request.URL.Path)
	}))
	t.Cleanup(server.Close)
	store := filepath.Join(dir, "real.db")
	r.run(t, dir, nil, r.binary, "migrate", "--create", "--store", "sqlite:"+store)
	before := read(t, store)
	t.Cleanup(func() {
		if files := must.Value(filepath.Glob(store + "*")); len(files) > 1 || read(t, store) != before {
			t.Errorf("a test has opened the real store: %s", files)
		}
	})
	for name, text := range map[string]string{
		"pawl": "#!/bin/sh\nenv | grep ^PAWL_ >&2 && exit 1\n" + r.binary + ` "$@"; echo >> ` + dir + "/exits\n",
		"pawl.yaml": read(t, r.sdk+"/testdata/production.yaml") + "store: sqlite:" + store + `
notify: {format: slack, url: "` + server.URL + `", allow_addresses: [127.0.0.1/32]}
`,
	} {
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	return []string{
		"PATH=" + dir + ":" + filepath.Dir(r.node) + ":/usr/bin:/bin",
		"PAWL_SERVER=" + server.URL, "PAWL_TOKEN=" + appToken,
		"PAWL_STORE=sqlite:" + store, "PAWL_CONFIG=" + filepath.Join(dir, "pawl.yaml"),
	}, dir
}

// runOwnTests runs the tests in a package's directory, in a copy of sdk whose configuration file names the real store.
// The output must match summary, because both test runners can succeed without finding a test.
func (r *harness) runOwnTests(t *testing.T, language, summary string, command ...string) {
	env, production := r.productionEnv(t)
	sdk := t.TempDir()
	for _, dir := range []string{"python/pawl_client", "python/tests", "testdata"} {
		must.Succeed(t, os.CopyFS(filepath.Join(sdk, dir), os.DirFS(filepath.Join(r.sdk, dir))))
	}
	must.Succeed(t, os.Rename(r.typescriptWithTests(t), filepath.Join(sdk, "typescript")))
	copyFile(t, filepath.Join(sdk, "testdata/production.yaml"), filepath.Join(production, "pawl.yaml"))
	out := r.run(t, filepath.Join(sdk, language), append(env, "npm_config_update_notifier=false"), command...)
	t.Log(out)
	if !regexp.MustCompile(summary).MatchString(out) {
		t.Error("no test ran")
	}
}

// This test runs all tests in sdk/python and sdk/typescript, which include those of the kits.
func TestKitsLeaveTheRealServerAlone(t *testing.T) {
	t.Parallel()
	r := &harness{tools: requireTools(t), binary: releasedtest.BuildCurrent(t)}
	project := r.newProject(t)
	t.Run("Python", func(t *testing.T) {
		r.runOwnTests(t, "python", `Ran [1-9]\d* tests`, r.python, "-m", "unittest", "--verbose")
	})
	t.Run("TypeScript", func(t *testing.T) {
		r.runOwnTests(t, "typescript", ` pass [1-9]`, filepath.Join(filepath.Dir(r.node), "npm"), "test")
	})
	t.Run("Django", func(t *testing.T) {
		needtest.LongOnly(t, needtest.Languages)
		env, _ := r.productionEnv(t)
		r.run(t, project, env, r.pinnedPython, "kit_django_test.py")
	})
	for name, command := range map[string][]string{
		"killed Python": {r.python, "-c", `import os, pawl_client.testing as kit
with kit.TemporaryServer(kit.Pawl()): os.kill(os.getpid(), 9)`},
		"killed ES module": {r.node, "--input-type=module", "-e", `import { Pawl } from "pawl-client";
import { TemporaryServer } from "pawl-client/testing";
await TemporaryServer.start(new Pawl());
process.kill(process.pid, "SIGKILL");`},
	} {
		t.Run(name, func(t *testing.T) {
			env, dir := r.productionEnv(t)
			test := exec.CommandContext(t.Context(), command[0], command[1:]...)
			test.Dir, test.Env = project, append(r.env(), env...)
			if out, _ := test.CombinedOutput(); test.ProcessState.Exited() {
				t.Fatalf("the test wasn't killed: %s", bytes.TrimSpace(out))
			}
			for limit := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
				if _, err := os.Stat(filepath.Join(dir, "exits")); err == nil {
					return
				}
				if time.Now().After(limit) {
					t.Fatal("the server has outlived its test")
				}
			}
		})
	}
}
