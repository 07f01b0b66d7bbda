package packages

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// machine is a user's computer.
type machine struct {
	root string // of the repository
	sdk  string // what sdk/setup has installed
	path string // the value of PATH
	dist string // the packages for this platform
}

func TestPackagesInstallAndWorkAsDocumented(t *testing.T) {
	needtest.LongOnly(t, needtest.Languages)
	m := newMachine(t)
	// The first two subtests wait for a lease to expire, and the others use that time. With t.Parallel, two cores would
	// run only two subtests.
	var running sync.WaitGroup
	running.Go(func() { t.Run("python.md", m.testPythonPage) })
	running.Go(func() { t.Run("typescript.md", m.testTypeScriptPage) })
	running.Go(func() {
		t.Run("wheels", m.testWheels)
		t.Run("tarballs", m.testTarballs)
		t.Run("test kits", m.testKits)
		t.Run("without npm", m.testWithoutNPM)
		t.Run("install.md", m.testInstallPage)
	})
	running.Wait()
}

func newMachine(t *testing.T) machine {
	t.Helper()
	m := machine{root: releasedtest.Root(t), path: t.TempDir(), dist: t.TempDir()}
	m.sdk = filepath.Join(cmp.Or(needtest.Getenv("PAWL_CACHE"), filepath.Join(m.root, ".cache")), "sdk")
	for _, part := range []string{"python", "node", "npm"} {
		if _, err := os.Stat(filepath.Join(m.sdk, part, "installed")); err != nil {
			needtest.Missing(t, "Python 3.10 and Node.js 26 aren't installed; run sdk/setup")
		}
	}
	// Go can be in /usr/bin, so the PATH has only links to the programs that the pages need.
	for _, name := range []string{"bash", "sh", "cat", "curl", "git", "grep"} {
		needtest.Programs(t, name)
		program, _ := exec.LookPath(name)
		if err := os.Symlink(program, filepath.Join(m.path, name)); err != nil {
			t.Fatal(err)
		}
	}
	node := filepath.Join(m.sdk, "node/bin")
	m.path += ":" + filepath.Join(m.sdk, "python/bin") + ":" + node

	pack := exec.CommandContext(t.Context(),
		"go", "run", "./sdk/pack", "-out", m.dist)
	pack.Dir = m.root
	pack.Env = append(os.Environ(), "GOFLAGS=-buildvcs=false", "PATH="+node+":"+os.Getenv("PATH"))
	if out, err := pack.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	versions := m.newTerminal(t, "none").run("python3 --version && node --version && ! command -v go")
	if !strings.Contains(versions, "Python 3.10.") || !strings.Contains(versions, "v26.") {
		t.Fatalf("the versions are\n%swant Python 3.10 and Node.js 26", versions)
	}
	return m
}

func (m machine) testPythonPage(t *testing.T) {
	r := &docRunner{terminal: m.newTerminal(t, "*.whl"), click: postForm}
	r.follow(readPage(r.terminal, "quickstarts/python.md"))
	r.followGuides(notPython, "correct-an-action", "request-approval", "django", "call-a-provider")
	if records := r.run("cat refunds.txt"); strings.Count(records, "\n") != 6 {
		t.Errorf("want one record for each of five orders, and one decline, got:\n%s", records)
	}
}

func (m machine) testTypeScriptPage(t *testing.T) {
	needtest.Programs(t, "chromium")
	r := &docRunner{terminal: m.newTerminal(t, "*.tgz"), click: m.clickInChromium}
	r.follow(readPage(r.terminal, "quickstarts/typescript.md"))
	r.followGuides(notTypeScript, "correct-an-action", "request-approval", "call-a-provider")
	// Node.js doesn't check types.
	modules := filepath.Join(m.sdk, "npm/node_modules")
	r.run(modules + "/.bin/tsc --typeRoots " + modules + "/@types" +
		" --noEmit --allowImportingTsExtensions --strict --module nodenext --types node --skipLibCheck *.mts")
}

// clickInChromium clicks in a real browser, and leaves later clicks to postForm.
func (m machine) clickInChromium(r *docRunner, button string) {
	r.Helper()
	chromium, _ := exec.LookPath("chromium")
	browser := &terminal{T: r.T, dir: r.TempDir(), env: os.Environ()}
	browser.env = append(browser.env, "PATH="+m.path+":"+os.Getenv("PATH"), "ROOT="+m.root)
	browser.run(`cp "$ROOT"/test/browser/package{,-lock}.json "$ROOT"/test/packages/testdata/click.mjs .`)
	browser.run("npm ci --prefer-offline --no-audit --no-fund --ignore-scripts")
	browser.run("node click.mjs '" + strings.Join([]string{chromium, r.signInURL, r.requestURL, button}, "' '") + "'")
	r.click = postForm
}
