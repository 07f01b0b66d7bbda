// Package needtest decides which tests run. make test skips the tests that call [SecondTier]. A test is also skipped if
// this machine lacks something that it needs. With PAWL_REQUIRE_ALL=1, which CI sets, the test fails instead.
package needtest

import (
	"cmp"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
)

// RequireAll reports whether a missing prerequisite fails a test instead of skipping it (PAWL_REQUIRE_ALL=1).
func RequireAll() bool { return os.Getenv("PAWL_REQUIRE_ALL") == "1" }

// Long reports whether tests must run in full (PAWL_LONG=1), as in make long. Otherwise, some run only a sample.
func Long() bool { return os.Getenv("PAWL_LONG") == "1" }

// Newest reports whether tests use the unpinned databases and languages of make newest (PAWL_NEWEST=1).
func Newest() bool { return os.Getenv("PAWL_NEWEST") == "1" }

// A Topic is a group of tests that make test leaves out. Its summary lists the topics.
type Topic string

// The topics.
const (
	Postgres      Topic = "PostgreSQL"
	MongoDB       Topic = "MongoDB"
	Languages     Topic = "the Python and TypeScript packages, agent frameworks, and other clients"
	Browser       Topic = "the console in a browser"
	OlderVersions Topic = "compatibility with older versions"
	Deployment    Topic = "installation, containers, and deployment files"
	PlantedBugs   Topic = "planted bugs, which test the tests"
	Slow          Topic = "torture, outages, and large stores"
)

// The messages of skipped tests start with these prefixes, which test/tiers looks for.
const (
	SecondTierPrefix = "left out of make test: "
	MissingPrefix    = "skipped because "
)

// FirstTier reports whether the tests of the second tier are skipped: with PAWL_TIER=1 or -short. TestMain can call it.
//
// make test sets the variable, because -short also makes rapid check fewer cases. The first tier may only skip a test,
// and never shorten it, because make test-all doesn't repeat a test that has passed.
func FirstTier() bool {
	if !flag.Parsed() {
		flag.Parse()
	}
	return os.Getenv("PAWL_TIER") == "1" || testing.Short()
}

// SecondTier skips the test in make test. Call it in a test that is slow, or that needs more than Go and a shell.
func SecondTier(tb testing.TB, topic Topic) {
	tb.Helper()
	if FirstTier() {
		tb.Skip(SecondTierPrefix + string(topic))
	}
}

// LongOnly skips the test, except in make long. CONTRIBUTING.md lists the kinds of tests that may call it.
func LongOnly(tb testing.TB, topic Topic) {
	tb.Helper()
	SecondTier(tb, topic)
	if !Long() {
		tb.Skip("left to make long: " + string(topic))
	}
}

// Missing skips the test. If [RequireAll] is true, it fails the test instead, except in make test, which installs
// nothing. The message should name what is missing and how to get it.
func Missing(tb testing.TB, format string, args ...any) {
	tb.Helper()
	if RequireAll() && !FirstTier() {
		tb.Fatalf(format, args...)
	}
	tb.Skipf(MissingPrefix+format, args...)
}

// Programs calls [Missing] unless all the named executables are in PATH.
func Programs(tb testing.TB, names ...string) {
	tb.Helper()
	for _, name := range names {
		if name == "sh" && runtime.GOOS == "windows" { // Git's shell can be in PATH, but scripts use Unix paths
			Missing(tb, "Windows has no Unix shell")
		}
		if _, err := exec.LookPath(name); err != nil {
			Missing(tb, "%s isn't in PATH", name)
		}
	}
}

// SampleHistories makes the store conformance suite check 25 random histories instead of 100, unless [Long] is true.
// Call it in TestMain, before the tests run. The -rapid.checks flag overrides it.
func SampleHistories() {
	if Long() {
		return
	}
	err := flag.Set("rapid.checks", "25")
	if err != nil {
		panic(err)
	}
}

// CacheDir returns the directory that test/setup installs into: PAWL_CACHE, or .cache in the repository's root.
func CacheDir() string {
	root, _ := os.Getwd()
	for ; root != filepath.Dir(root); root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "test", "setup")); err == nil {
			break
		}
	}
	return cmp.Or(os.Getenv("PAWL_CACHE"), filepath.Join(root, ".cache"))
}
