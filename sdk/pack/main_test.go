package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

func TestMain(m *testing.M) {
	needtest.IsolateEnvironment()
	m.Run()
}

// test/packages builds and installs the packages.

func TestEveryMakefilePlatformHasPackageNames(t *testing.T) {
	makefile, err := os.ReadFile("../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	names := strings.Fields(regexp.MustCompile(`PLATFORMS := (.*)`).FindStringSubmatch(string(makefile))[1])
	if _, err := findPlatforms(names); err != nil {
		t.Error(err)
	}
}

func TestInvalidArgumentsKeepExistingPackages(t *testing.T) {
	t.Chdir("../..")
	out := t.TempDir()
	earlier := filepath.Join(out, "pawl-client-0.0.1.tgz")
	if err := os.WriteFile(earlier, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ tag, platform, want string }{
		{tag: "v0.0.1", platform: "linux/amd64", want: "the tag is v0.0.1, but the version is"},
		{platform: "plan9/amd64", want: "the platform plan9/amd64 has no names"},
	} {
		err := pack(t.Context(), options{out: out, tag: c.tag, platforms: []string{c.platform}})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %s", err, c.want)
		}
		if _, err := os.Stat(earlier); err != nil {
			t.Error(err)
		}
	}
}

func TestPrepareOutputDirDeletesOnlyPawlPackages(t *testing.T) {
	out := t.TempDir()
	for _, name := range []string{"pawl-client-0.0.1.tgz", "pawl_cli-0.0.1-py3-none-win_amd64.whl", "other.whl"} {
		if err := os.WriteFile(filepath.Join(out, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := prepareOutputDir(out); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(out); err != nil || len(left) != 1 || left[0].Name() != "other.whl" {
		t.Errorf("the folder has %v, %v; want only other.whl", left, err)
	}
}
