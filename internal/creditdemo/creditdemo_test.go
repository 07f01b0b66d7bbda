package creditdemo

import (
	"testing"

	"github.com/pawl-go/pawl/driver"
)

func TestTwoCreditsFail(t *testing.T) {
	if err := playBoth(t.Context(), playWithoutPawl); driver.ExitCode(err) != 1 {
		t.Errorf("the demo must fail if there are two credits: %v", err)
	}
}
