package sdk

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// tools are what sdk/setup has installed.
type tools struct {
	python, ruff, node, nodeModules, cache string

	pinnedPython string // has mypy and the frameworks; the same as python unless PAWL_NEWEST is set
	sdk          string // the directory with the sources of the packages
}

func requireTools(t *testing.T) tools {
	t.Helper()
	needtest.SecondTier(t, needtest.Languages)
	cache := absolute(t, cmp.Or(needtest.Getenv("PAWL_CACHE"), "../../.cache"), "sdk")
	for _, name := range []string{"python", "node", "npm"} {
		if _, err := os.Stat(filepath.Join(cache, name, "installed")); err != nil {
			needtest.Missing(t, "Python 3.10 and Node.js 26 aren't installed; run sdk/setup")
		}
	}
	runtimes := cache
	if needtest.Newest() {
		runtimes = filepath.Join(cache, "newest")
		if _, err := os.Stat(filepath.Join(runtimes, "installed")); err != nil {
			needtest.Missing(t, "the newest Python and Node.js aren't installed; run sdk/setup newest")
		}
	}
	return tools{
		python:       filepath.Join(runtimes, "python/bin/python"),
		pinnedPython: filepath.Join(cache, "python/bin/python"),
		ruff:         filepath.Join(cache, "python/bin/ruff"),
		node:         filepath.Join(runtimes, "node/bin/node"),
		nodeModules:  filepath.Join(runtimes, "npm/node_modules"),
		cache:        cache,
		sdk:          "../../sdk",
	}
}

func absolute(t *testing.T, path ...string) string {
	t.Helper()
	whole, err := filepath.Abs(filepath.Join(path...))
	must.Succeed(t, err)
	return whole
}

// env has none of the developer's variables, such as PAWL_SERVER.
func (s tools) env() []string {
	return []string{"PATH=" + filepath.Dir(s.node) + ":/usr/bin:/bin", "PYTHONDONTWRITEBYTECODE=1"}
}

// run runs a command that must succeed, and returns its output.
func (s tools) run(t *testing.T, dir string, env []string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c := exec.CommandContext(ctx, args[0], args[1:]...)
	c.Dir = dir
	c.Env = append(s.env(), env...)
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return string(out)
}

// The places of the packages in a project.
const (
	pythonPackage = "pawl_client"
	nodePackage   = "node_modules/pawl-client"
)

// newProject returns a directory that has the programs, and both packages as they are installed.
func (s tools) newProject(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	must.Succeed(t, os.CopyFS(dir, os.DirFS("programs")))
	must.Succeed(t, os.CopyFS(filepath.Join(dir, pythonPackage), os.DirFS(s.sdk+"/python/pawl_client")))
	source := s.typescript(t)
	s.run(t, source, nil, "node_modules/.bin/tsc", "--outDir", filepath.Join(dir, nodePackage, "dist"))
	copyFile(t, filepath.Join(dir, nodePackage, "package.json"), s.sdk+"/typescript/package.json")
	s.linkModules(t, dir, "zod", "valibot", "arktype")
	return dir
}

// linkModules makes packages from npm available in a project.
func (s tools) linkModules(t *testing.T, project string, names ...string) {
	for _, name := range names {
		must.Succeed(t, os.Symlink(filepath.Join(s.nodeModules, name), filepath.Join(project, "node_modules", name)))
	}
}

// typescript returns a copy of sdk/typescript that has its tools.
func (s tools) typescript(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	must.Succeed(t, os.CopyFS(filepath.Join(dir, "src"), os.DirFS(s.sdk+"/typescript/src")))
	for _, name := range []string{"package.json", "tsconfig.json", "biome.json"} {
		copyFile(t, filepath.Join(dir, name), s.sdk+"/typescript/"+name)
	}
	must.Succeed(t, os.Symlink(s.nodeModules, filepath.Join(dir, "node_modules")))
	return dir
}

// typescriptWithTests is like typescript, and also copies the package's tests.
func (s tools) typescriptWithTests(t *testing.T) string {
	t.Helper()
	dir := s.typescript(t)
	must.Succeed(t, os.CopyFS(filepath.Join(dir, "tests"), os.DirFS(s.sdk+"/typescript/tests")))
	return dir
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must.Succeed(t, err)
	return string(text)
}

func copyFile(t *testing.T, to, from string) {
	t.Helper()
	must.Succeed(t, os.WriteFile(to, []byte(read(t, from)), 0o600))
}

// languages returns the ways to run the programs of a project.
func (s tools) languages(t *testing.T, project string) []language {
	self, err := os.Executable()
	must.Succeed(t, err)
	return []language{
		{name: golang, dir: project, env: []string{subprocessEnvVar + "=1"}, args: []string{self}},
		{name: pythonSync, dir: project, env: s.env(), args: []string{s.python, "program.py", "sync"}},
		{name: pythonAsync, dir: project, env: s.env(), args: []string{s.python, "program.py", "async"}},
		{name: typescript, dir: project, env: s.env(), args: []string{s.node, "program.mjs"}},
	}
}

func TestLintersAndTypes(t *testing.T) {
	t.Parallel()
	s := requireTools(t)
	programs, benchmarks := absolute(t, "programs"), absolute(t, "../../bench/programs")
	site, recording := absolute(t, "../../tools/site"), absolute(t, "../../tools/recording")
	ruff := []string{"--no-cache", "--config", "pyproject.toml", ".", programs, benchmarks, site, recording}
	s.run(t, "../../sdk/python", nil, append([]string{s.ruff, "check"}, ruff...)...)
	s.run(t, "../../sdk/python", nil, append([]string{s.ruff, "format", "--diff"}, ruff...)...)
	mypy := []string{s.pinnedPython, "-m", "mypy", "--strict", "--cache-dir", filepath.Join(s.cache, "mypy")}
	s.run(t, "../../sdk/python", nil, append(mypy, "pawl_client", site, recording)...)
	source := s.typescriptWithTests(t)
	must.Succeed(t, os.CopyFS(filepath.Join(source, "testdata"), os.DirFS(s.sdk+"/testdata")))
	must.Succeed(t, os.CopyFS(filepath.Join(source, "programs"), os.DirFS(programs)))
	must.Succeed(t, os.CopyFS(filepath.Join(source, "benchmarks"), os.DirFS(benchmarks)))
	s.run(t, source, nil, "node_modules/.bin/biome", "ci", "--error-on-warnings")
	s.run(t, source, nil, "node_modules/.bin/tsc", "--noEmit")
}
