package version

import (
	"os"
	"regexp"
	"runtime/debug"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestEveryFileHasTheSameVersion(t *testing.T) {
	for file, pattern := range map[string]string{
		"CHANGELOG.md":                     `^## (\d\S*)`,
		"Dockerfile":                       `org.opencontainers.image.version="(.*?)"`,
		"sdk/python/pyproject.toml":        `^version = "(.*?)"`,
		"sdk/typescript/package.json":      `^  "version": "(.*?)"`,
		"sdk/typescript/package-lock.json": `^  "version": "(.*?)"`,
		"service/openapi.yaml":             `^  version: "(.*?)"`,
	} {
		text, err := os.ReadFile("../../" + file)
		must.Succeed(t, err)
		match := regexp.MustCompile("(?m)" + pattern).FindSubmatch(text)
		if match == nil {
			t.Errorf("%s has no version", file)
		} else if string(match[1]) != Number {
			t.Errorf("%s has the version %s, want %s", file, match[1], Number)
		}
	}
}

func TestChangelogEntriesHaveDates(t *testing.T) {
	text, err := os.ReadFile("../../CHANGELOG.md")
	must.Succeed(t, err)
	dated := regexp.MustCompile(`^## [\d.]+ \(\d{4}-\d\d-\d\d\)$`)
	for _, heading := range regexp.MustCompile(`(?m)^## \d.*`).FindAll(text, -1) {
		if !dated.Match(heading) && string(heading) != "## "+Number+" (unreleased)" {
			t.Errorf("the heading %q has no date, such as (2026-12-31)", heading)
		}
	}
}

func TestCommitIsPawlsOwn(t *testing.T) {
	const pseudoVersion = "v1.0.1-0.20261228120000-aaaaaaaaaaaa"
	revision := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef"}}
	command := func(version string, settings []debug.BuildSetting) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Path: modulePath, Version: version}, Settings: settings}
	}
	application := func(version string, replacement *debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{
			Main:     debug.Module{Path: "example.com/shop", Version: "v0.0.0-20261228120000-0123456789ab"},
			Deps:     []*debug.Module{{Path: modulePath, Version: version, Replace: replacement}},
			Settings: revision,
		}
	}
	for name, tt := range map[string]struct {
		info *debug.BuildInfo
		want string
	}{
		"go run":               {info: command("(devel)", nil)},
		"a copy in a monorepo": {info: command("(devel)", revision)},
		"a clone at a tag":     {info: command("v1.0.0", revision), want: "0123456789ab"},
		"an edited clone":      {info: command("v1.0.0+dirty", revision), want: "0123456789ab.dirty"},
		"an installed commit":  {info: command(pseudoVersion, nil), want: "aaaaaaaaaaaa"},
		"a tagged library":     {info: application("v1.0.0", nil)},
		"an untagged library":  {info: application(pseudoVersion, nil), want: "aaaaaaaaaaaa"},
		"a library in a clone": {info: application(pseudoVersion, &debug.Module{Path: "../pawl"})},
	} {
		if got := commitOf(tt.info); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
