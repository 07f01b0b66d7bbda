package packages

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// registry has no packages, and records what pip or npm asks for.
type registry struct {
	*httptest.Server

	mu       sync.Mutex
	requests []string // each with its body
}

// newRegistry returns a registry that fails the test if a request has one of Pawl's names.
func newRegistry(t *testing.T) *registry {
	r := &registry{}
	r.Server = httptest.NewServer(r)
	t.Cleanup(func() {
		r.Close()
		if strings.Contains(r.requestLog(), "pawl") {
			t.Errorf("a registry was asked for one of Pawl's names:\n%s", r.requestLog())
		}
	})
	return r
}

func (r *registry) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	var body io.Reader = request.Body
	if request.Header.Get("Content-Encoding") == "gzip" {
		if unzipped, err := gzip.NewReader(body); err == nil {
			body = unzipped
		}
	}
	text, _ := io.ReadAll(body)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests = append(r.requests, request.URL.Path+" "+string(text))
	http.NotFound(w, request)
}

func (r *registry) requestLog() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.requests, "\n")
}

// testInstallPage installs everything while both package managers have an empty registry.
func (m machine) testInstallPage(t *testing.T) {
	r := &docRunner{terminal: m.newTerminal(t, "*")}
	repository := m.newTerminal(t, "none")
	if err := os.CopyFS(
		filepath.Join(repository.dir, "sdk/python"),
		os.DirFS(filepath.Join(m.root, "sdk/python")),
	); err != nil {
		t.Fatal(err)
	}
	repository.run("git init && git add . && " +
		"git -c user.name=Test -c user.email=test@example.com commit --message=Publish")
	empty := newRegistry(t)
	r.env = append(r.env,
		"PIP_INDEX_URL="+empty.URL, "npm_config_registry="+empty.URL, "npm_config_cache="+t.TempDir(),
		// pip reads this as --no-build-isolation, and so takes setuptools from PYTHONPATH.
		"PIP_NO_BUILD_ISOLATION=false",
		"REPOSITORY=file://"+repository.dir,
	)
	_, section, _ := strings.Cut(readPage(r.terminal, "operating/install.md"), "\n## Packages")
	section, _, _ = strings.Cut(section, "\n## ")
	r.follow(section)
	r.run("npm ci --no-audit")

	version := regexp.MustCompile(`(?m)^version = "(.*?)"`).
		FindStringSubmatch(repository.run("cat sdk/python/pyproject.toml"))[1]
	for _, line := range []string{
		".venv/bin/pawl --version",
		"node_modules/.bin/pawl --version",
		`.venv/bin/python -c 'import importlib.metadata as m, pawl_client; print("v" + m.version("pawl-client"))'`,
		`node -p '"v" + require("./node_modules/pawl-client/package.json").version'`,
	} {
		if got := r.run(line); got != "v"+version+"\n" {
			t.Errorf("%s prints %q, want v%s", line, got, version)
		}
	}
	r.run(`node -e 'require("pawl-client").Pawl.name'`)
	checkCommand(r.terminal, ".venv/bin/pawl")
	checkCommand(r.terminal, "node_modules/.bin/pawl")

	// Without this, a package manager that ignores the setting would pass.
	r.start(".venv/bin/pip install asked-by-pip; npm install --no-audit asked-by-npm").wait()
	if got := empty.requestLog(); !strings.Contains(got, "asked-by-pip") || !strings.Contains(got, "asked-by-npm") {
		t.Errorf("the registry received only these requests:\n%s", got)
	}
}

// checkCommand checks what pawl run and pawl mcp need from an installed command: standard I/O, exit codes, and signals.
func checkCommand(u *terminal, pawl string) {
	u.Helper()
	server := u.start("exec " + pawl + " serve --dev --listen 127.0.0.1:0")
	u.await(server, "In a browser")
	u.stop(server, syscall.SIGTERM)
	if got := u.run(
		"echo through | " + pawl + " run --dev --kind echo --for alice --details {} --key " + pawl + " -- cat",
	); !strings.HasPrefix(got, "through\n") {
		u.Errorf("%s run printed %q", pawl, got)
	}
	if out, code := u.start(pawl + " keys list missing.keys").wait(); code != 78 {
		u.Errorf("%s has the exit code %d, want 78:\n%s", pawl, code, out)
	}
}

// testWheels checks what pip doesn't: the hashes of RECORD, the license, and that Alpine accepts the command.
func (m machine) testWheels(t *testing.T) {
	u := m.newTerminal(t, "*.whl")
	u.run(`for wheel in *.whl; do python3 -m wheel unpack "$wheel" || exit; done`)
	license := u.run("cat " + filepath.Join(m.root, "LICENSE"))
	if got := u.run("cat */*.dist-info/licenses/LICENSE"); got != license+license {
		t.Errorf("the licenses are\n%s", got)
	}
	checkNotices(u, "pawl_cli-*/*.dist-info/licenses")
	checkHasNoTests(u)
	u.run(`python3 -c 'import glob, packaging.metadata as m; ` +
		`[m.Metadata.from_email(open(f).read()) for f in glob.glob("*/*/METADATA")]'`)
	if got := u.run("cat */*.dist-info/METADATA"); strings.Contains(got, "Requires-Dist") {
		t.Errorf("a wheel has a dependency:\n%s", got)
	}
	u.run(`python3 -m pip install --dry-run --target none --only-binary :all: ` +
		`--platform musllinux_1_1_"$HOSTTYPE" ./*.whl`)
}

// checkHasNoTests checks the packages that are unpacked in the terminal's directory.
func checkHasNoTests(u *terminal) {
	found := u.run("shopt -s globstar nullglob; echo **/tests/* **/test_*.py **/*.test.*")
	if strings.TrimSpace(found) != "" {
		u.Errorf("a package has tests: %s", found)
	}
}

// testTarballs checks that npm runs nothing, and fetches nothing, for a tarball.
func (m machine) testTarballs(t *testing.T) {
	u := m.newTerminal(t, "*.tgz")
	u.run(`for tarball in *.tgz; do python3 -m tarfile --extract "$tarball" "${tarball%.tgz}" || exit; done`)
	checkNotices(u, "pawl-cli-*/package")
	checkHasNoTests(u)
	manifests := u.run("cat */package/package.json")
	if found := regexp.MustCompile(`(?i)"(scripts|\w*dependencies)"`).FindString(manifests); found != "" {
		t.Errorf("a tarball has %s:\n%s", found, manifests)
	}
	license := u.run("cat " + filepath.Join(m.root, "LICENSE"))
	if got := u.run("cat */package/LICENSE"); got != license+license {
		t.Errorf("the licenses are\n%s", got)
	}
}

// testKits runs the test kits from the built packages. They must find the command there, because it isn't in PATH.
func (m machine) testKits(t *testing.T) {
	python := m.newTerminal(t, "*.whl")
	python.write("kit.py", `from pawl_client import Done, Pawl
from pawl_client.testing import TemporaryServer
pawl = Pawl()
refund = pawl.action("refund.create", outcome=Done)(lambda call: "re_1")
with TemporaryServer(pawl, approvals=[{"kind": "refund.create"}]) as server:
    refund.ask("17", {}, user="alice")
    assert server.approve("17").value == "re_1"
`)
	python.run("python3 -m venv venv && venv/bin/pip install ./*.whl && ! command -v pawl && venv/bin/python kit.py")

	node := m.newTerminal(t, "*.tgz")
	const source = `import { Done, Pawl, type Schema } from "pawl-client";
import { TemporaryServer } from "pawl-client/testing";
const pawl = new Pawl();
const details: Schema<object> = { "~standard": { version: 1, validate: (value) => ({ value: value as object }) } };
const refund = pawl.action("refund.create", { details, perform: () => "re_1", outcome: (id) => new Done(id) });
TemporaryServer.start(pawl, { approvals: [{ kind: "refund.create" }] }).then(async (server) => {
  await refund.ask("17", {}, { user: "alice" });
  console.log((await server.approve("17")).value);
  await server.close();
});
`
	node.write("esm.mts", source)
	node.write("common.cts", source)
	node.write("package.json", "{}")
	node.run("npm install --no-audit --offline ./*.tgz")
	node.run(filepath.Join(m.sdk, "npm/node_modules/.bin/tsc") + " --strict --module nodenext esm.mts common.cts")
	if got := node.run("! command -v pawl && node esm.mjs && node common.cjs"); strings.Count(got, "re_1") != 2 {
		t.Errorf("the programs print %q", got)
	}
}

func checkNotices(u *terminal, dir string) {
	u.Helper()
	if !strings.Contains(u.run("cat "+dir+"/THIRD_PARTY_NOTICES.txt"), "modernc.org/sqlite") {
		u.Errorf("the notices in %s omit SQLite", dir)
	}
}

// testWithoutNPM builds the packages as a Python user does, who has Go but no Node.js.
func (m machine) testWithoutNPM(t *testing.T) {
	goRoot, err := exec.CommandContext(t.Context(), "go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	dist := t.TempDir()
	needtest.DependOnSource(t)
	pack := exec.CommandContext(t.Context(), "go", "run", "./sdk/pack", "-out", dist)
	pack.Dir = m.root
	pack.Env = append(os.Environ(), "GOFLAGS=-buildvcs=false",
		"PATH="+filepath.Join(strings.TrimSpace(string(goRoot)), "bin"))
	if out, err := pack.CombinedOutput(); err != nil || !strings.Contains(string(out), "only the Python packages") {
		t.Fatalf("%v\n%s", err, out)
	}
	files, err := filepath.Glob(filepath.Join(dist, "pawl*"))
	if err != nil || len(files) != 2 || filepath.Ext(files[0])+filepath.Ext(files[1]) != ".whl.whl" {
		t.Errorf("got %v, %v; want two wheels", files, err)
	}
}
