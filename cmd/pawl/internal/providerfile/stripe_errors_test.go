package providerfile

import (
	"cmp"
	"fmt"
	"net/http"
	"testing"
)

// Stripe's errors follow https://docs.stripe.com/api/errors. Its documentation names no status for approval_required.
func TestStripeRefundFailsOnlyAfterAFinalDecline(t *testing.T) {
	const invalid = "invalid_request_error"
	responses := []struct {
		status int
		body   object
		want   string
		ofFile string // if it differs
	}{
		{status: 400, body: object{"type": invalid, "code": "charge_already_refunded"}, want: "failed"},
		{status: 402, body: object{"type": "card_error", "code": "insufficient_funds"}, want: "failed"},
		{status: 404, body: object{"type": invalid, "code": "resource_missing", "param": "id"}, want: "failed"},
		{status: 400, body: object{"type": invalid, "param": "amount"}, want: "failed"},
		{status: 400, body: object{"type": invalid}, want: "failed"},
		{status: 403, body: object{"type": invalid}, want: "unknown", ofFile: "admitted"},

		{status: 400, body: object{"type": invalid, "code": "approval_required", "param": "amount"}, want: "unknown"},
		{status: 402, body: object{"type": invalid, "code": "approval_required"}, want: "unknown"},
		{status: 403, body: object{"type": invalid, "code": "approval_required"}, want: "unknown"},
		{status: 400, body: object{"type": "idempotency_error"}, want: "unknown"},
		{status: 400, body: object{"type": invalid, "code": "a_future_code"}, want: "unknown"},
		{status: 500, body: object{"type": "api_error", "code": "charge_disputed"}, want: "unknown"},

		{status: 401, body: object{"type": invalid}, want: "admitted"},
		{status: 429, body: object{"type": invalid, "code": "rate_limit"}, want: "admitted"},
	}
	statusOfReason := map[string]string{"recovering": "unknown", "not_sent": "admitted"} // in the packages
	clients := map[string]func(*stripeDay) refundClient{
		"provider file": func(d *stripeDay) refundClient { return fileClient{d.fixture} },
		"Python":        func(d *stripeDay) refundClient { return newPackageClient(d, "Python", "stripe_refunds") },
		"TypeScript":    func(d *stripeDay) refundClient { return newPackageClient(d, "TypeScript", "stripe_refunds") },
	}
	for name, newClient := range clients {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := &stripeDay{stripeMock: newStripeMock(t, "pause_after: 5", "")} // the errors would open the breaker
			d.gateway = func(w http.ResponseWriter, r *http.Request, _ http.HandlerFunc) {
				for i, response := range responses {
					if r.FormValue("payment_intent") == fmt.Sprint("pi_", i) {
						sendJSON(w, response.status, object{"error": response.body})
					}
				}
			}
			client := newClient(d)
			for i, response := range responses {
				if name == "provider file" {
					response.want = cmp.Or(response.ofFile, response.want)
				}
				got, _ := client.refund(fmt.Sprint("pi_", i))
				if got = cmp.Or(statusOfReason[got], got); got != response.want {
					t.Errorf("after %d with %v, the refund is %s, want %s",
						response.status, response.body, got, response.want)
				}
			}
		})
	}
}

func TestBothStripeFilesClassifyErrorsAlike(t *testing.T) {
	classification := func(name string) string {
		file := loadWithServer(t, shippedFiles+name, http.NotFound).file
		return fmt.Sprint(file.CodeAt, file.ErrorAt, file.TryLater, file.Request.Refused, file.Request.RefusedCodes)
	}
	plain, tested := classification("stripe-refund.yaml"), classification("stripe-refund-currency.yaml")
	if plain != tested {
		t.Errorf("one file has %s, and the other %s", plain, tested)
	}
}
