package timings_test

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/timings"
)

func TestKindsCallWindowStaysWithinTheKeyRetention(t *testing.T) { // [E5]
	const day = 24 * time.Hour
	store := timings.Timings{}.Filled()
	provider := timings.Provider{
		AtomicKeys: true, SameParameters: true, KeepsKeysFor: day, ClockDifference: time.Minute,
	}
	retention := store.For(timings.Kind{Provider: provider}).CallWindow
	for kind, want := range map[timings.Kind]time.Duration{
		{}:                      10 * time.Minute,
		{CallWindow: time.Hour}: time.Hour,
		{PauseAfter: 5}:         day,
		{PauseAfter: 5, CallTimeout: time.Minute}:   day,
		{PauseAfter: 5, CallWindow: time.Hour}:      time.Hour,
		{PauseAfter: 5, Provider: provider}:         retention,
		{CallWindow: 2 * day, Provider: provider}:   retention,
		{CallWindow: time.Hour, Provider: provider}: time.Hour,
	} {
		if got := store.For(kind).CallWindow; got != want || retention >= day {
			t.Errorf("%+v has the call window %v, want %v", kind, got, want)
		}
	}
}
