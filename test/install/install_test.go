// Package install tests that users can get Pawl with the go command. The tests publish the files of the
// working tree, committed or not, in a git repository of their own.
package install

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

const modulePath = "github.com/pawl-go/pawl"

// TestModuleIsInstallable: a module proxy can serve the module, and go install accepts its go.mod.
func TestModuleIsInstallable(t *testing.T) {
	repository := publish(t)
	if err := zip.CreateFromVCS(
		io.Discard, module.Version{Path: modulePath, Version: "v0.0.1"}, repository.folder, "HEAD", "",
	); err != nil {
		t.Errorf("the go command refuses the module: %v", err)
	}
	// The zip leaves out nested modules, but a clone on Windows has their files too.
	for _, name := range files(t) {
		if err := module.CheckFilePath(name); err != nil {
			t.Error(err)
		}
	}
	mod, err := modfile.Parse("go.mod", []byte(repository.read("go.mod")), nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(mod.Replace)+len(mod.Exclude) > 0 {
		t.Error("go install refuses a go.mod with replace or exclude; remove the line")
	}
}

// This test runs the README's commands in order.
func TestREADMEStepsWork(t *testing.T) {
	if testing.Short() {
		t.Skip("unpacks all dependencies, and builds three programs")
	}
	repository := publish(t)
	user, gopath := newUser(t, repository)
	readme := repository.read("README.md")

	user.follow(readme, "Install and run")
	commit := repository.run("git", "rev-parse", "HEAD")[:12]
	if version := user.run(filepath.Join(gopath, "bin", "pawl"), "--version"); !strings.Contains(version, commit) {
		t.Errorf("pawl --version prints %q, want the version of commit %s", version, commit)
	}
	user.follow(repository.read("docs/operating/install.md"), "Binary")
	if printed, shown := user.follow(readme, "Use the Go library"); printed != shown || shown == "" {
		t.Errorf("the last step prints\n%s\nbut the README shows\n%s", printed, shown)
	}
}

// terminal runs commands in one folder.
type terminal struct {
	*testing.T
	folder string
	env    []string
}

func (t terminal) run(command ...string) string {
	t.Helper()
	var problem bytes.Buffer
	c := exec.CommandContext(t.Context(), command[0], command[1:]...)
	c.Dir, c.Env, c.Stderr = t.folder, t.env, &problem
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", strings.Join(command, " "), err, out, &problem)
	}
	return string(out)
}

func (t terminal) read(name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(t.folder, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func (t terminal) write(name string, text []byte) {
	t.Helper()
	path := filepath.Join(t.folder, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, text, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// follow runs the steps of one section. It returns the last command's output, and the output that the section shows.
func (t terminal) follow(readme, heading string) (printed, shown string) {
	t.Helper()
	_, section, found := strings.Cut(readme, "\n## "+heading+"\n")
	if !found {
		t.Fatalf("the README has no section %q", heading)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	var file string
	for _, step := range regexp.MustCompile("(?s)```(\\w*)\n(.*?)```|`([^`]+)`").FindAllStringSubmatch(section, -1) {
		switch language, block, inline := step[1], step[2], step[3]; {
		case strings.HasSuffix(inline, ".go"):
			file = inline
		case language == "go":
			t.write(file, []byte(block))
		case language == "sh", strings.HasPrefix(inline, "go "):
			for line := range strings.Lines(block + inline) {
				command, _, _ := strings.Cut(line, " #")
				printed = t.run(strings.Fields(command)...)
			}
		case block != "":
			shown = block
		}
	}
	return printed, shown
}

// files returns the names of the files that a commit of the whole working tree would have.
func files(t *testing.T) (names []string) {
	t.Helper()
	for name := range strings.SplitSeq(string(releasedtest.Git(t,
		"ls-files", "-z", "--cached", "--others", "--exclude-standard",
	)), "\x00") {
		if _, err := os.Lstat(filepath.Join("../..", name)); name != "" && !errors.Is(err, fs.ErrNotExist) {
			names = append(names, name)
		}
	}
	return names
}

// publish commits the files to a new repository. The commit is deterministic, so the next run can use the build cache.
func publish(t *testing.T) terminal {
	t.Helper()
	for _, variable := range os.Environ() {
		// In a git hook, these variables would send the commit to the developer's repository.
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "GIT_") {
			t.Setenv(name, "") // restores the value after the test
			_ = os.Unsetenv(name)
		}
	}
	const date = "2026-01-01T00:00:00Z"
	repository := terminal{t, t.TempDir(), append(os.Environ(),
		"GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1", "GIT_AUTHOR_DATE="+date, "GIT_COMMITTER_DATE="+date)}
	tree := terminal{T: t, folder: "../.."}
	for _, name := range files(t) {
		repository.write(name, []byte(tree.read(name)))
	}
	repository.run("git", "init")
	repository.run("git", "add", "--force", ".")
	repository.run("git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "--message=Publish")
	return repository
}

// newUser returns a terminal in an empty folder, with an empty module cache and no C compiler. It gets Pawl from the
// repository and all other modules from the developer's module cache, so it needs no network.
func newUser(t *testing.T, repository terminal) (user terminal, gopath string) {
	t.Helper()
	// Unlike a build, go mod tidy also needs the modules of other platforms and of the dependencies' tests.
	if out, err := exec.CommandContext(t.Context(),
		"go", "mod", "tidy", "-C", repository.folder,
	).CombinedOutput(); err != nil {
		needtest.Missing(t, "cannot download the dependencies; run go mod tidy with a network: %v\n%s", err, out)
	}
	setting := func(name string) string { return strings.TrimSpace(repository.run("go", "env", name)) }
	gopath = t.TempDir()
	return terminal{t, t.TempDir(), append(repository.env,
		"GOENV=off", "GOWORK=off", "GOBIN=", "GOPATH="+gopath, "GOMODCACHE=", "CGO_ENABLED=0",
		"GOPROXY="+fileURL(setting("GOMODCACHE"))+"/cache/download", "GOSUMDB=off", "GONOPROXY="+modulePath,
		"GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url."+fileURL(repository.folder)+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+modulePath,
		// -trimpath lets the build cache serve modules in a new folder, and -modcacherw lets the test delete them.
		"GOCACHE="+setting("GOCACHE"), "GOFLAGS=-trimpath -modcacherw",
	)}, gopath
}

func fileURL(path string) string {
	return (&url.URL{Scheme: "file", Path: "/" + strings.TrimPrefix(filepath.ToSlash(path), "/")}).String()
}
