package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/text/audience"
	"github.com/pawl-go/pawl/timings"
)

// This file warns of a kind's settings that aren't applied as written.

func (c Config) shortenedWindowWarnings() (warnings []string) {
	for _, name := range slices.Sorted(maps.Keys(c.Kinds)) {
		warning := core.DescribeShortenedWindow(timings.Timings{}.Filled(), c.Kinds[name].Timings(), audience.Command)
		if warning != "" {
			warnings = append(warnings, "kinds."+name+"."+warning)
		}
	}
	return warnings
}

// ServerOnlyWarning names the settings of a kind that a command ignores if it opens the store itself, or returns "".
// Applying them would change the results of existing scripts. It omits call_timeout, which --timeout replaces.
func (c Config) ServerOnlyWarning(name string) string {
	kind := c.Kinds[name]
	var keys []string
	if kind.CallWindow != 0 {
		keys = append(keys, "call_window")
	}
	if kind.PauseAfter != 0 {
		keys = append(keys, "pause_after")
	}
	if kind.BestEffort {
		keys = append(keys, "best_effort")
	}
	if kind.Provider != (Provider{}) {
		keys = append(keys, "provider")
	}
	if len(keys) == 0 {
		return ""
	}
	return fmt.Sprintf("this command ignores these settings of kinds.%s, which apply only with --server: %s",
		name, strings.Join(keys, ", "))
}
