// Package needtest skips a test if this machine lacks something that the test needs. With
// PAWL_REQUIRE_ALL=1, which CI sets, the test fails instead.
package needtest

import (
	"flag"
	"os"
	"os/exec"
	"testing"
)

// All reports whether a missing prerequisite fails a test instead of skipping it (PAWL_REQUIRE_ALL=1).
func All() bool { return os.Getenv("PAWL_REQUIRE_ALL") == "1" }

// Long reports whether tests must run in full (PAWL_LONG=1), as in make long. Otherwise, some run only a sample.
func Long() bool { return os.Getenv("PAWL_LONG") == "1" }

// Missing skips the test, or fails it if [All] is true. The message should name what is missing and how to get it.
func Missing(tb testing.TB, format string, args ...any) {
	tb.Helper()
	if All() {
		tb.Fatalf(format, args...)
	}
	tb.Skipf(format, args...)
}

// Programs calls [Missing] unless all the named executables are in PATH.
func Programs(tb testing.TB, names ...string) {
	tb.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			Missing(tb, "%s isn't in PATH; see CONTRIBUTING.md", name)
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
