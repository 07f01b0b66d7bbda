package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// A testID identifies a test or a subtest. Without a name, it stands for the whole package.
type testID struct{ pkg, name string }

// A result is what became of one test.
type result struct {
	action  string // "pass", "fail", or "skip"; empty if the test never finished
	leftOut string // why another tier or another machine has to run the test, with its prefix from needtest
}

type results map[testID]result

// leftOutMessage matches the message with which needtest skips a test. Of a later tier's, it matches only the topic.
var leftOutMessage = regexp.MustCompile(needtest.SecondTierPrefix + `[^;]*|` + needtest.MissingPrefix + `.*`)

func readResults(path string) (results, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	all, err := parseResults(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w; run make test again", path, err)
	}
	return all, nil
}

func parseResults(events io.Reader) (results, error) {
	all := results{}
	for decoder := json.NewDecoder(events); decoder.More(); {
		var event struct{ Action, Package, Test, Output string }
		if err := decoder.Decode(&event); err != nil {
			return nil, err
		}
		if event.Package == "" { // the output of a build
			continue
		}
		id := testID{pkg: event.Package, name: event.Test}
		r := all[id]
		switch event.Action {
		case "pass", "fail", "skip":
			r.action = event.Action
		case "output":
			if message := leftOutMessage.FindString(event.Output); message != "" {
				r.leftOut = message
			}
		}
		all[id] = r
	}
	return all, nil
}

// passedPattern returns a value for -test.skip that matches the tests of a package that passed with all of their
// subtests. It matches nothing unless the package passed, because a crash or an interruption can hide subtests.
func (all results) passedPattern(pkg string) string {
	if all[testID{pkg: pkg}].action != "pass" {
		return ""
	}
	var names []string
	incomplete := map[string]bool{}
	for id, r := range all {
		if id.pkg != pkg || id.name == "" {
			continue
		}
		names = append(names, id.name)
		if r.action != "pass" {
			incomplete[id.name] = true
			for _, parent := range parentsOf(id.name) {
				incomplete[parent] = true
			}
		}
	}
	slices.Sort(names) // parents come before their subtests
	var alternatives []string
	skipped := map[string]bool{}
	isSkipped := func(name string) bool { return skipped[name] }
	for _, name := range names {
		if incomplete[name] || slices.ContainsFunc(parentsOf(name), isSkipped) {
			continue
		}
		skipped[name] = true
		alternatives = append(alternatives, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
	}
	return strings.Join(alternatives, "|")
}

// parentsOf returns "TestA" and "TestA/b" for "TestA/b/c".
func parentsOf(name string) (parents []string) {
	for i, c := range name {
		if c == '/' {
			parents = append(parents, name[:i])
		}
	}
	return parents
}

// summary returns the text that ends the output of make test.
func (all results) summary() string {
	var passedTests, passedPackages int
	var failed []string
	leftOut := map[string]bool{}
	for id, r := range all {
		switch {
		case id.name == "" && r.action == "pass":
			passedPackages++
		case id.name == "" && r.action != "skip":
			failed = append(failed, id.pkg)
		case r.action == "pass":
			passedTests++
		case r.action == "skip" && r.leftOut != "":
			leftOut[r.leftOut] = true
		}
	}
	var text strings.Builder
	fmt.Fprintln(&text, "\nLeft out:")
	for _, message := range slices.Sorted(maps.Keys(leftOut)) {
		topic := strings.TrimPrefix(message, needtest.SecondTierPrefix)
		fmt.Fprintf(&text, "  - %s\n", strings.Replace(topic, needtest.MissingPrefix, "a few tests, because ", 1))
	}
	fmt.Fprintln(&text, "  - the linters, the race detector, and most of the simulation")
	fmt.Fprintln(&text, "To run everything: make test-all long. docs/internals/testing.md lists what they need.")
	if len(failed) > 0 {
		slices.Sort(failed)
		fmt.Fprintf(&text, "\nFAILED: %s\n", strings.Join(failed, ", "))
		return text.String()
	}
	fmt.Fprintf(&text, "\nPassed: %d tests and subtests in %d packages, on the memory and SQLite stores.\n",
		passedTests, passedPackages)
	return text.String()
}
