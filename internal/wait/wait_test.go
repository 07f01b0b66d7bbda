package wait

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoff_DoublesUpToTheMaximum(t *testing.T) {
	for name, c := range map[string]struct {
		backoff Backoff
		want    []time.Duration
	}{
		"doubles up to the longest":  {Backoff{First: 1, Longest: 8}, []time.Duration{1, 2, 4, 8, 8}},
		"the longest isn't a double": {Backoff{First: 3, Longest: 10}, []time.Duration{3, 6, 10, 10}},
		"constant":                   {Backoff{First: 5, Longest: 5}, []time.Duration{5, 5, 5}},
		"the first is too long":      {Backoff{First: 9, Longest: 5}, []time.Duration{5, 5}},
		"the zero value":             {Backoff{}, []time.Duration{0, 0}},
	} {
		for _, when := range []string{"at first", "after Reset"} {
			var next, after []time.Duration
			for i := range c.want {
				next = append(next, c.backoff.Next())
				after = append(after, c.backoff.After(i+1))
			}
			if !slices.Equal(next, c.want) || !slices.Equal(after, c.want) {
				t.Errorf("%s, %s: Next gave %v, and After %v; want %v", name, when, next, after, c.want)
			}
			c.backoff.Reset()
		}
	}
}

func TestBackoffAfterAnyNumberOfAttempts(t *testing.T) {
	b := Backoff{First: time.Second, Longest: time.Hour}
	for attempts, want := range map[int]time.Duration{
		-1: time.Second, 0: time.Second, 64: time.Hour, 1 << 30: time.Hour,
	} {
		if got := b.After(attempts); got != want {
			t.Errorf("after %d attempts: got %v, want %v", attempts, got, want)
		}
	}
}

func TestBackoffSleep(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		timeout, stop, want time.Duration
		whole               bool
	}{
		"the whole delay":  {timeout: never, stop: never, want: time.Minute, whole: true},
		"the context ends": {timeout: time.Second, stop: never, want: time.Second},
		"it is stopped":    {timeout: never, stop: time.Second, want: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			stop := make(chan struct{})
			time.AfterFunc(c.stop, func() { close(stop) })
			b, start := Backoff{First: time.Minute, Longest: never}, time.Now()
			if whole := b.Sleep(ctx, stop); whole != c.whole || time.Since(start) != c.want {
				t.Errorf("%s: got %v after %v", name, whole, time.Since(start))
			}
		})
	}
}
