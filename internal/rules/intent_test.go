package rules_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

func TestLimitOfDetails(t *testing.T) {
	ofSize := func(n int) []byte { return []byte(`{"a":"` + strings.Repeat("x", n-len(`{"a":""}`)) + `"}`) }
	for kind, kib := range map[string]int{"credit.create": 16, "mcp": 16, "mcp.call": 128} {
		if _, err := rules.NewIntent(kind, ofSize(kib<<10)); err != nil {
			t.Errorf("%s at its limit: %v", kind, err)
		}
		_, err := rules.NewIntent(kind, ofSize(kib<<10+1))
		if !errors.Is(err, driver.ErrInvalid) || !strings.Contains(err.Error(), fmt.Sprintf("at most %d KiB", kib)) {
			t.Errorf("%s: got %v, want ErrInvalid with the limit", kind, err)
		}
	}
}
