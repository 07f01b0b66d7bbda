package pawltest

import (
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

func TestDeadStoreIsNotRetried(t *testing.T) {
	err := deadStore{}.Change(t.Context(), driver.OperationID{}, nil)
	if !rules.IsVerdict(err) {
		t.Errorf("the gate would retry %q until it closes, which delays every crash scenario", err)
	}
}
