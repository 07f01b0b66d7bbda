package main

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/pagetest"
)

// checkDemoInManual compares the manual's copy of the demo with what it printed, without times and process IDs. It
// ignores the order of lines, because several processes print them.
func checkDemoInManual(t *testing.T, printed string) {
	t.Helper()
	varying := regexp.MustCompile(`(?m)^ *\d+\.\d s  |kill -9 \d+`)
	// On a very slow machine, recovery can settle the credit before the second click arrives.
	optional := regexp.MustCompile(`is already used`)
	lines := func(text string) []string {
		_, story, _ := strings.Cut(text, "1. Each server")
		story, _, _ = strings.Cut(story, "```")
		all := strings.Split(varying.ReplaceAllString(story, ""), "\n")
		all = slices.DeleteFunc(all, optional.MatchString)
		slices.Sort(all)
		return slices.Compact(all)
	}
	if shown := lines(pagetest.Read(t, "../../docs/concepts.md")); !slices.Equal(shown, lines(printed)) {
		t.Errorf("docs/concepts.md shows another output of the demo; copy this one:\n%s", printed)
	}
}

func TestPageOfDurations(t *testing.T) {
	t.Parallel()
	lines := pagetest.Header("Flag", "Default", "Description")
	for _, command := range newParser(t.Context()).Model.Leaves(true) {
		for _, flag := range command.Flags {
			if flag.Target.Type() != reflect.TypeFor[time.Duration]() {
				continue
			}
			initial := cmp.Or(flag.Default, "none")
			if command.Name == "mcp" { // its zero values stand for the defaults, which the help states
				initial = regexp.MustCompile(`The default is (\w+)`).FindStringSubmatch(flag.Help)[1]
			}
			lines = append(lines,
				pagetest.Row(fmt.Sprintf("`pawl %s --%s`", command.Path(), flag.Name), initial, flag.Help))
		}
	}
	pagetest.Check(t, "../../docs/reference/timings.md", "flags", lines)
}

// Help shows a flag's default as --flag=VALUE, so a placeholder that looks like a value would pass for the default.
func TestPlaceholdersDoNotLookLikeDefaults(t *testing.T) {
	t.Parallel()
	for _, c := range newParser(t.Context()).Model.Leaves(true) {
		for _, flag := range c.Flags {
			if flag.PlaceHolder != "" && flag.PlaceHolder == strings.ToLower(flag.PlaceHolder) {
				t.Errorf("pawl %s shows --%s=%s; use a name in capital letters", c.Path(), flag.Name, flag.PlaceHolder)
			}
		}
	}
}
