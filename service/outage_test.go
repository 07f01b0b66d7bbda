package service

import (
	"fmt"
	"testing"
)

func TestOutageLogsNewCausesAtLimitedRate(t *testing.T) {
	var steady, changing outage
	logged := map[*outage]int{}
	for n := range 60 {
		for o, cause := range map[*outage]int{&steady: min(n, 1), &changing: n} {
			if o.isNewCause(fmt.Errorf("cause %d", cause)) {
				logged[o]++
			}
		}
	}
	if logged[&steady] != 2 || logged[&changing] != 7 {
		t.Errorf("two causes were logged %d times, and sixty causes %d times", logged[&steady], logged[&changing])
	}
}
