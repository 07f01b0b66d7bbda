package webhook

import (
	"encoding/json"
	"testing"

	"github.com/pawl-go/pawl/driver"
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

type storeWithFixedSecret struct{ driver.Store }

func (storeWithFixedSecret) Identity() driver.Identity {
	return driver.Identity{Secret: [32]byte{1, 2, 3}}
}

// Senders of all versions share a chat's rate limit through the record with this key.
func TestFormatOfRateLimitKey(t *testing.T) {
	limiter := newRateLimiter(storeWithFixedSecret{}, "https://chat.example/hook")
	formattest.WantBytes(t, limiter.receiver, "239fe4577fb2b11f0d908f2690cd9245")
}
