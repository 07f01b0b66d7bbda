package rules_test

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

// The call window ends exactly at CallBy, even for an owner that still has its lease and a permit [O5].
func TestPermitAndConfirmEnforceCallWindow(t *testing.T) {
	op := driver.Operation{
		Status: driver.Admitted, Fence: 2, OwnedSince: startTime,
		CallBy: startTime.Add(time.Minute), LeaseUntil: startTime.Add(time.Hour),
	}
	permitted := op // without a permit, Confirm would only call Permit
	permitted.Permits, permitted.Permitted = 1, op.Fence
	for offset, want := range map[time.Duration]string{-time.Nanosecond: "", 0: rules.ReasonCallWindow} {
		owner, now := rules.OwnerOf(op), op.CallBy.Add(offset)
		if _, err := rules.Permit(op, owner, 0, now); driver.ReasonOf(err) != want {
			t.Errorf("Permit, %v from CallBy: got %v, want the reason %q", offset, err, want)
		}
		if _, err := rules.Confirm(permitted, owner, 0, now); driver.ReasonOf(err) != want {
			t.Errorf("Confirm, %v from CallBy: got %v, want the reason %q", offset, err, want)
		}
	}
}

// The operation was admitted with a window of a day, and the provider now keeps its keys for an hour.
func TestRetryMustFitTheCurrentKeyRetention(t *testing.T) { // [E5]
	kind := timings.Kind{CallTimeout: time.Minute, Provider: timings.Provider{
		AtomicKeys: true, SameParameters: true, KeepsKeysFor: time.Hour, ClockDifference: time.Minute,
	}}
	tm := timings.Timings{}.Filled().For(kind)
	window := rules.RetryWindow(tm, kind.Provider)
	if window != tm.CallWindow {
		t.Fatalf("the retry window is %v, but a new operation's call window is %v", window, tm.CallWindow)
	}
	end, tomorrow := startTime.Add(window), startTime.Add(24*time.Hour)
	for name, c := range map[string]struct {
		permits   int
		permitted uint64 // the owner's fencing token is 2
		isRetry   bool
	}{
		"a first call":           {},
		"a confirmed first call": {permits: 1, permitted: 2},
		"a retry":                {permits: 1, isRetry: true},
		"a confirmed retry":      {permits: 2, permitted: 2, isRetry: true},
	} {
		op := driver.Operation{
			Status: driver.Admitted, Fence: 2, Permits: c.permits, Permitted: c.permitted,
			CreatedAt: startTime, OwnedSince: startTime, CallBy: tomorrow, LeaseUntil: tomorrow,
		}
		justInTime := end.Add(-time.Millisecond)
		change, err := rules.Confirm(op, rules.OwnerOf(op), window, justInTime)
		within := rules.CallWithin(change.Next, &tm, window, justInTime)
		if err != nil || (within == time.Millisecond) != c.isRetry {
			t.Errorf("%s, just in time: it can start within %v, and the error is %v", name, within, err)
		}
		_, err = rules.Confirm(op, rules.OwnerOf(op), window, end)
		if (err != nil) != c.isRetry || c.isRetry && driver.ReasonOf(err) != rules.ReasonCallWindow {
			t.Errorf("%s, at the end of the retention: the error is %v", name, err)
		}
	}
}
