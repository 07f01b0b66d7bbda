package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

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
