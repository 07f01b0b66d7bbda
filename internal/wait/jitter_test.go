package wait

import (
	"testing"
	"time"
)

func TestBackoff_Jitter(t *testing.T) {
	b := Backoff{First: time.Second, Longest: time.Second, Jitter: true}
	seen := map[time.Duration]bool{}
	for range 100 {
		delay := b.Next()
		if delay < time.Second/2 || delay >= 3*time.Second/2 {
			t.Fatalf("a delay is %v, want between a half and one and a half seconds", delay)
		}
		seen[delay] = true
	}
	if len(seen) == 1 {
		t.Error("all delays are equal")
	}
}
