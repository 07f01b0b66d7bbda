// Command pack builds the wheels and npm tarballs of the two clients and of the command pawl. Run it with make packages.
//
// It needs Go, Node.js, and npm. It publishes nothing.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
)

// versionFile has the version of all packages. pip reads this file when it installs from git, so no build could fill it in.
const versionFile = "sdk/python/pyproject.toml"

func main() {
	out := flag.String("out", "dist", "the `folder` for the files; the packages that it has are deleted")
	tag := flag.String("tag", "", "fail unless the packages have the version of this `tag`, such as v1.2.3")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "Usage, in the repository's top folder: go run ./sdk/pack [FLAGS] OS/ARCH...")
		flag.PrintDefaults()
	}
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := pack(ctx, *out, *tag, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "pack:", err)
		os.Exit(1)
	}
}

// release is what all packages share.
type release struct {
	version string
	project map[string]string // the strings of the table [project] in versionFile
	license []byte
	out     string // the folder for the packages
	scratch string
}

func pack(ctx context.Context, out, tag string, names []string) error {
	r, err := readRelease()
	if err != nil {
		return err
	}
	if tag != "" && tag != "v"+r.version {
		return fmt.Errorf("the tag is %s, but the version is %s; correct %s, and tag again", tag, r.version, versionFile)
	}
	targets, err := findPlatforms(names)
	if err != nil {
		return err
	}
	r.out, err = clean(out)
	if err != nil {
		return err
	}
	r.scratch, err = os.MkdirTemp("", "pawl-pack-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(r.scratch)

	if err := r.clientWheel(); err != nil {
		return err
	}
	if err := r.clientTarball(ctx); err != nil {
		return err
	}
	for _, p := range targets {
		if err := r.packCommand(ctx, p); err != nil {
			return fmt.Errorf("%s/%s: %w", p.os, p.arch, err)
		}
	}
	return nil
}

var (
	projectTable = regexp.MustCompile(`(?ms)^\[project\]\r?\n(.*?)(^\[|\z)`)
	stringKey    = regexp.MustCompile(`(?m)^([\w-]+) = "([^"\\]*)"`)

	// Go, Python, and npm agree only on this form of a version.
	plainVersion = regexp.MustCompile(`^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}$`)
)

func readRelease() (release, error) {
	text, err := os.ReadFile(versionFile)
	if err != nil {
		return release{}, fmt.Errorf("%w; run pack in the repository's top folder", err)
	}
	r := release{project: map[string]string{}}
	for _, key := range stringKey.FindAllStringSubmatch(projectTable.FindString(string(text)), -1) {
		r.project[key[1]] = key[2]
	}
	r.version = r.project["version"]
	if !plainVersion.MatchString(r.version) {
		return release{}, fmt.Errorf("the version in %s is %q; it must be three numbers, such as 1.2.3", versionFile, r.version)
	}
	r.license, err = os.ReadFile("LICENSE")
	return r, err
}

// clean creates a folder, or deletes its packages so that none of an earlier version gets into a release. It returns the absolute path.
func clean(folder string) (string, error) {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return "", err
	}
	files, err := os.ReadDir(folder)
	if err != nil {
		return "", err
	}
	for _, f := range files {
		if regexp.MustCompile(`^pawl[_-]cli.*\.(whl|tgz)$`).MatchString(f.Name()) {
			err = errors.Join(err, os.Remove(filepath.Join(folder, f.Name())))
		}
	}
	if err != nil {
		return "", err
	}
	return filepath.Abs(folder)
}

// packCommand builds the command for one platform, and puts the same binary into a wheel and a tarball.
func (r release) packCommand(ctx context.Context, p platform) error {
	path := filepath.Join(r.scratch, p.binary())
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false",
		"-ldflags=-s -X main.packedVersion=v"+r.version, "-o", path, "./cmd/pawl")
	// The builder's own settings could choose instructions that other processors lack.
	build.Env = append(os.Environ(), "GOOS="+p.os, "GOARCH="+p.arch, "CGO_ENABLED=0", "GOAMD64=v1", "GOARM64=v8.0", "GO386=sse2")
	if err := run(build); err != nil {
		return err
	}
	binary, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := r.commandWheel(p, binary); err != nil {
		return err
	}
	return r.commandTarball(ctx, p, binary)
}

// run shows a command's output only if the command fails.
func run(c *exec.Cmd) error {
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(c.Args, " "), err, out)
	}
	return nil
}
