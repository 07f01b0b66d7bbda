package rules_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

func TestErrorForLargeDetailsNamesTheLimit(t *testing.T) {
	_, err := rules.NewIntent("k", []byte(`{"a":"`+strings.Repeat("x", rules.MaxDetails)+`"}`))
	if !errors.Is(err, driver.ErrInvalid) || !strings.Contains(err.Error(), "at most 16 KiB") {
		t.Errorf("got %v, want ErrInvalid with the limit", err)
	}
}
