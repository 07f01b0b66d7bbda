// Command pack builds the Python wheels and npm tarballs for the two client packages and the pawl command. Run it with
// "make packages".
//
// Without arguments, it builds the packages for this machine, and leaves out the tarballs if npm is missing. With a
// list of platforms, it requires npm. It only writes files, and doesn't publish them.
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
	"runtime"
	"strings"
)

// versionFile defines the version of every package. The version must be stored there, because pip reads the file
// directly when it installs from git, with no build step that could fill it in.
const versionFile = "sdk/python/pyproject.toml"

func main() {
	out := flag.String("out", "dist", "output `directory`; existing Pawl packages in it are deleted")
	tag := flag.String("tag", "", "fail unless the packages have the version of this `tag`, such as v1.2.3")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "Usage, from the repository root: go run ./sdk/pack [FLAGS] [OS/ARCH...]")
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

// A release holds the metadata and directories that all packages of one build share.
type release struct {
	version string
	project map[string]string // the string values of the [project] table in versionFile
	license []byte
	outDir  string // absolute path of the directory for the finished packages
	tempDir string

	wheelsOnly bool
}

// pack builds both clients, and the command for each named platform, into the directory out. It validates the tag and
// the platforms before it deletes any existing packages.
func pack(ctx context.Context, out, tag string, names []string) error {
	r, err := readRelease()
	if err != nil {
		return err
	}
	if tag != "" && tag != "v"+r.version {
		return fmt.Errorf("the tag is %s, but the version is %s; correct %s, and tag again",
			tag, r.version, versionFile)
	}
	if len(names) == 0 {
		names = []string{runtime.GOOS + "/" + runtime.GOARCH}
		_, err := exec.LookPath("npm")
		r.wheelsOnly = err != nil
	}
	targets, err := findPlatforms(names)
	if err != nil {
		return err
	}
	r.outDir, err = prepareOutputDir(out)
	if err != nil {
		return err
	}
	r.tempDir, err = os.MkdirTemp("", "pawl-pack-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(r.tempDir)

	if err := r.buildClientWheel(); err != nil {
		return err
	}
	if r.wheelsOnly {
		fmt.Println("npm isn't installed, so only the Python packages are built.")
	} else if err := r.buildClientTarball(ctx); err != nil {
		return err
	}
	for _, p := range targets {
		fmt.Printf("Building the command for %s/%s. The first build takes a few minutes.\n", p.os, p.arch)
		if err := r.packCommand(ctx, p); err != nil {
			return fmt.Errorf("%s/%s: %w", p.os, p.arch, err)
		}
	}
	fmt.Println("The packages are in", r.outDir)
	return nil
}

var (
	projectTable = regexp.MustCompile(`(?ms)^\[project\]\r?\n(.*?)(^\[|\z)`)
	stringKey    = regexp.MustCompile(`(?m)^([\w-]+) = "([^"\\]*)"`)

	// MAJOR.MINOR.PATCH is the only version syntax that Go, Python, and npm all interpret the same way.
	plainVersion = regexp.MustCompile(`^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}$`)
)

func readRelease() (release, error) {
	text, err := os.ReadFile(versionFile)
	if err != nil {
		return release{}, fmt.Errorf("%w; run pack from the repository root", err)
	}
	r := release{project: map[string]string{}}
	for _, key := range stringKey.FindAllStringSubmatch(projectTable.FindString(string(text)), -1) {
		r.project[key[1]] = key[2]
	}
	r.version = r.project["version"]
	if !plainVersion.MatchString(r.version) {
		return release{}, fmt.Errorf("the version in %s is %q; it must be three numbers, such as 1.2.3",
			versionFile, r.version)
	}
	r.license, err = os.ReadFile("LICENSE")
	return r, err
}

// prepareOutputDir creates dir if necessary, and returns its absolute path. It deletes any Pawl packages in dir, so
// that a release can't include files from an earlier version.
func prepareOutputDir(dir string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	for _, f := range files {
		if regexp.MustCompile(`^pawl[_-]cli.*\.(whl|tgz)$`).MatchString(f.Name()) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, f.Name())))
		}
	}
	if err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}

// packCommand builds the command for one platform, and puts the same binary into a wheel and a tarball.
func (r release) packCommand(ctx context.Context, p platform) error {
	path := filepath.Join(r.tempDir, p.binaryName())
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false",
		"-ldflags=-s -X main.packedVersion=v"+r.version, "-o", path, "./cmd/pawl")
	// Pin the baseline instruction sets. The build machine's settings could select instructions that other CPUs lack.
	build.Env = append(os.Environ(),
		"GOOS="+p.os, "GOARCH="+p.arch, "CGO_ENABLED=0", "GOAMD64=v1", "GOARM64=v8.0", "GO386=sse2")
	if err := runCommand(build); err != nil {
		return err
	}
	binary, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := r.buildCommandWheel(p, binary); err != nil {
		return err
	}
	if r.wheelsOnly {
		return nil
	}
	return r.buildCommandTarball(ctx, p, binary)
}

// runCommand runs c. If c fails, the error includes its output.
func runCommand(c *exec.Cmd) error {
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(c.Args, " "), err, out)
	}
	return nil
}
