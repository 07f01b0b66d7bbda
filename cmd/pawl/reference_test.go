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

// checkDemoInManual compares the README's excerpt of the demo with what the demo printed.
func checkDemoInManual(t *testing.T, printed string) {
	t.Helper()
	totals := regexp.MustCompile(`Approved: .*`)
	shown := totals.FindAllString(pagetest.Read(t, "../../README.md"), -1)
	if len(shown) == 0 || !slices.Equal(shown, totals.FindAllString(printed, -1)) {
		t.Errorf("README.md shows %q, but the demo printed:\n%s", shown, printed)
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
