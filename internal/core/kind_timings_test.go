package core

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/text/audience"
	"github.com/pawl-go/pawl/timings"
)

func TestKindTimingsErrorGivesNearestValidValues(t *testing.T) {
	const year = 365 * 24 * time.Hour
	suggestion := regexp.MustCompile(`(\w+) (?:must be )?at (least|most) (\w+)`)
	for _, c := range []struct {
		timeout, keep, skew time.Duration
		named               string
	}{
		{keep: time.Second, skew: time.Minute, named: "keeps_keys_for"},
		{keep: 11 * year, skew: time.Minute, named: "keeps_keys_for"},
		{keep: time.Hour, skew: 2 * time.Hour, named: "clock_difference"},
		{timeout: time.Hour, keep: time.Hour, skew: time.Minute, named: "call_timeout"},
		{timeout: 5 * year, named: "call_timeout"},
	} {
		check := func(name string, value time.Duration) error {
			set := map[string]time.Duration{"call_timeout": c.timeout, "keeps_keys_for": c.keep}
			set["clock_difference"] = c.skew
			set[name] = value
			kind := timings.Kind{CallTimeout: set["call_timeout"], Provider: timings.Provider{
				AtomicKeys: true, SameParameters: true,
				KeepsKeysFor: set["keeps_keys_for"], ClockDifference: set["clock_difference"],
			}}
			return CheckKindTimings(timings.Timings{}.Filled(), kind, SettingNamesFor(audience.Command))
		}
		err := check("", 0)
		if err == nil || !strings.Contains(err.Error(), c.named) || !suggestion.MatchString(err.Error()) {
			t.Fatalf("%+v: %v", c, err)
		}
		for _, match := range suggestion.FindAllStringSubmatch(err.Error(), -1) {
			limit, parseErr := time.ParseDuration(match[3])
			beyond := limit + map[string]time.Duration{"least": -time.Second, "most": time.Second}[match[2]]
			if parseErr != nil || check(match[1], limit) != nil || check(match[1], beyond) == nil {
				t.Errorf("%+v: %q isn't the nearest valid value", c, match[0])
			}
		}
	}
}

// Allocations count the work: a search inside the search needs hundreds of times as many.
func TestKindTimingsErrorRunsNoNestedSearch(t *testing.T) {
	store := timings.Timings{}.Filled()
	kind := timings.Kind{Provider: timings.Provider{
		AtomicKeys: true, SameParameters: true, KeepsKeysFor: time.Minute, ClockDifference: time.Minute,
	}}
	oneSearch := testing.AllocsPerRun(1, func() { _ = store.For(kind).Validate() })
	total := testing.AllocsPerRun(1, func() { _ = CheckKindTimings(store, kind, SettingNamesFor(audience.Go)) })
	if total > 3*oneSearch {
		t.Errorf("the error takes %v allocations, and one search takes %v", total, oneSearch)
	}
}

// A configuration file's kinds have no handler, so only this check sees them before a server starts.
func TestKindTimingsRejectBestEffortWithKeys(t *testing.T) { // [G11]
	kind := timings.Kind{BestEffort: true, PauseAfter: 5, Provider: timings.Provider{
		AtomicKeys: true, SameParameters: true, KeepsKeysFor: 24 * time.Hour, ClockDifference: time.Minute,
	}}
	err := CheckKindTimings(timings.Timings{}.Filled(), kind, SettingNamesFor(audience.Command))
	if !errors.Is(err, errBestEffortWithKeys) {
		t.Errorf("got %v", err)
	}
}
