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

// The stores record each delivery under its event. With another name, a sender would deliver it again.
func TestFormatOfNotificationEvents(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{driver.EventWaiting, "waiting"},
		{driver.EventDuplicateSuspected, "duplicate_suspected"},
		{driver.EventSettled, "settled"},
		{driver.EventFailed, "failed"},
		{driver.EventStalled, "stalled"},
		{driver.EventRequestWaiting, "request_waiting"},
		{driver.EventRequestAnswered, "request_answered"},
		{driver.EventRequestExpired, "request_expired"},
		{driver.EventRequestExpiring, "request_expiring"},
	} {
		formattest.WantBytes(t, c.got, c.want)
	}
}
