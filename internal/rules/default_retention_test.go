package rules

import (
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

func TestOnlyAnUnchosenFormerDefaultIsRaised(t *testing.T) { // [P7]
	former := timings.Timings{RetainOperations: FormerDefaultRetention}
	stored := former.Filled().Agreed()
	for change, want := range map[string]bool{
		"PurgeMargin from 30s to 1m0s":                                               true,
		"the retention of keys of mail.send from 24h0m0s to RetainOperations":        true,
		"an entry that can't be read":                                                true,
		"PurgeMargin from 30s to 1m0s; RetainOperations from 2400h0m0s to 2160h0m0s": false,
	} {
		entries := []driver.AdminEntry{{Type: AdminTimings, Change: change}}
		if got := ShouldRaiseRetention(stored, timings.Timings{}, entries); got != want {
			t.Errorf("after %q: got %v, want %v", change, got, want)
		}
	}
	if ShouldRaiseRetention(stored, former, nil) {
		t.Error("the opener's option is raised")
	}
	stored[StoreRetention]++
	if ShouldRaiseRetention(stored, timings.Timings{}, nil) {
		t.Error("another period is raised")
	}
}
