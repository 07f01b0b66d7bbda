package wait

import (
	"testing"
	"time"
)

func TestBackoff_Jitter(t *testing.T) {
	b := Backoff{First: time.Second, Longest: time.Second, Jitter: true}
	seen := map[time.Duration]bool{}
	for range 100 {
		pause := b.Next()
		if pause < time.Second/2 || pause >= 3*time.Second/2 {
			t.Fatalf("a pause is %v, want between a half and one and a half seconds", pause)
		}
		seen[pause] = true
	}
	if len(seen) == 1 {
		t.Error("all pauses are equal")
	}
}
