package intentjson_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/intentjson"
)

type (
	numericOrder struct{ Order int64 }
	quotedOrder  struct {
		Order int64 `json:",string"`
	}
)

func (numericOrder) Kind() string { return "refund.create" }
func (quotedOrder) Kind() string  { return "refund.create" }

func TestInexactNumberNamesARemedyThatWorks(t *testing.T) {
	const order = 1<<53 + 1
	_, err := intentjson.Encode(numericOrder{Order: order})
	if !errors.Is(err, driver.ErrInvalid) || !strings.Contains(err.Error(), `json:",string"`) {
		t.Errorf("the error is %v", err)
	}
	intent, err := intentjson.Encode(quotedOrder{Order: order})
	if err != nil || intent.Details != `{"Order":"9007199254740993"}` {
		t.Errorf("with the tag, got %v, %v", intent, err)
	}
}
