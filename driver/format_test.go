package driver_test

import (
	"encoding/json"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// The SQL stores keep an approval request in this form.
func TestFormatOfRequest(t *testing.T) {
	record, err := json.Marshal(formattest.Request())
	must.Succeed(t, err)
	formattest.WantGolden(t, "request", string(record))

	var decoded driver.Request
	must.Succeed(t, json.Unmarshal(record, &decoded))
	again, err := json.Marshal(&decoded)
	must.Succeed(t, err)
	formattest.WantBytes(t, string(again), string(record))
}
