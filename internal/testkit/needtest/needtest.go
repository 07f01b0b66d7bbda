// Package needtest skips a test if this machine lacks something that the test needs. With
// PAWL_REQUIRE_ALL=1, which CI sets, the test fails instead.
package needtest

import (
	"flag"
	"os"
	"os/exec"
	"testing"
)

// All returns whether every test must run.
func All() bool { return os.Getenv("PAWL_REQUIRE_ALL") == "1" }

// Long returns whether tests must run in their long form, as in make long. Otherwise, some tests run only a sample.
func Long() bool { return os.Getenv("PAWL_LONG") == "1" }

// Missing ends the test. The message says what is missing, and how to get it.
func Missing(tb testing.TB, format string, args ...any) {
	tb.Helper()
	if All() {
		tb.Fatalf(format, args...)
	}
	tb.Skipf(format, args...)
}

// Programs ends the test unless all programs are in PATH.
func Programs(tb testing.TB, names ...string) {
	tb.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			Missing(tb, "%s isn't in PATH; see CONTRIBUTING.md", name)
		}
	}
}

// SampleHistories lets the suite for stores check 25 random histories in place of 100, unless [Long] is true. Call it in
// TestMain, before the tests run. The flag -rapid.checks still chooses another number.
func SampleHistories() {
	if Long() {
		return
	}
	err := flag.Set("rapid.checks", "25")
	if err != nil {
		panic(err)
	}
}
