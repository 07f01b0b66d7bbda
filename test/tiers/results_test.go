package main

import (
	"bytes"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

const fixture = "github.com/pawl-go/pawl/test/tiers"

// TestFixture is the suite that the other tests run in a subprocess. Its names have characters that are special in a
// pattern, and some are prefixes of others.
func TestFixture(t *testing.T) {
	if os.Getenv("TIERS_FIXTURE") == "" {
		t.Skip("other tests run this one")
	}
	quick := func(t *testing.T) { t.Log("quick") }
	slow := func(t *testing.T) { needtest.SecondTier(t, needtest.Postgres) }
	t.Run("all quick", func(t *testing.T) { t.Run("a", quick) })
	t.Run("mixed", func(t *testing.T) {
		t.Run("a|b (c) [d", quick)
		t.Run("a", quick)
		t.Run("ab", slow)
		t.Run("x", quick)
		t.Run("x/y", slow)
	})
	t.Run("missing", func(t *testing.T) {
		if needtest.FirstTier() {
			needtest.Missing(t, "curl isn't in PATH")
		}
	})
}

func runFixture(t *testing.T, tier, skip string) results {
	t.Helper()
	needtest.Programs(t, "go")
	command := exec.CommandContext(t.Context(),
		"go", "tool", "test2json", "-p", fixture, os.Args[0], "-test.v=test2json", "-test.run=TestFixture",
		"-test.skip="+skip)
	command.Env = append(os.Environ(), "TIERS_FIXTURE=1", "PAWL_REQUIRE_ALL=1", "PAWL_TIER="+tier)
	events, err := command.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, events)
	}
	all, err := parseResults(bytes.NewReader(events))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestSecondTierRunsWhatTheFirstLeftOut(t *testing.T) {
	first := runFixture(t, "1", "")
	var ran []string
	for id, r := range runFixture(t, "2", first.passedPattern(fixture)) {
		if name, isSubtest := strings.CutPrefix(id.name, "TestFixture/"); isSubtest && r.action == "pass" {
			ran = append(ran, name)
		}
	}
	slices.Sort(ran)
	// A slash makes x look like the parent of x/y, so x runs again.
	if want := []string{"missing", "mixed", "mixed/ab", "mixed/x", "mixed/x/y"}; !slices.Equal(ran, want) {
		t.Errorf("the second tier ran %q, want %q", ran, want)
	}
	for _, want := range []string{
		"Left out:\n  - PostgreSQL\n  - a few tests, because curl isn't in PATH\n",
		"\nPassed: 7 tests and subtests in 1 packages",
	} {
		if got := first.summary(); !strings.Contains(got, want) {
			t.Errorf("the summary is%s\nwant\n%s", got, want)
		}
	}
}

func TestPackageThatDidNotPassRunsAgain(t *testing.T) {
	for _, action := range []string{"fail", ""} {
		all := results{
			{pkg: "a"}:                  {action: action},
			{pkg: "a", name: "TestOne"}: {action: "pass"},
			{pkg: "b"}:                  {action: "pass"},
			{pkg: "b", name: "TestTwo"}: {action: "pass"},
		}
		if got := all.passedPattern("a") + all.passedPattern("new"); got != "" {
			t.Errorf("after the action %q, the second tier skips %s", action, got)
		}
		if got := all.summary(); !strings.Contains(got, "\nFAILED: a\n") {
			t.Errorf("after the action %q, the summary is%s", action, got)
		}
	}
}
