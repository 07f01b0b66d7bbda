package webhook

import (
	"encoding/json"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestFormatOfSignedBody(t *testing.T) {
	m := message{event: "request_waiting", data: eventData{
		ID:        formattest.Text,
		Kind:      "refund",
		Status:    "waiting",
		Approvals: &approvalCount{Needed: 2},
	}}
	body, err := m.body(formattest.Time())
	must.Succeed(t, err)
	formattest.WantGolden(t, "body", string(body))
}

func TestFormatOfRateLimit(t *testing.T) {
	text, err := json.Marshal(rateState{Since: formattest.Time(), Greeted: true, Holder: "sender"})
	must.Succeed(t, err)
	formattest.WantGolden(t, "rate_limit", string(text))
}
