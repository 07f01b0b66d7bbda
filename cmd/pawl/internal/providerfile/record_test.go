package providerfile

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// explicitWebhook sets every field path itself.
func explicitWebhook() config.Webhook {
	const in = "data.object."
	return config.Webhook{
		OperationID: in + "metadata.operation",
		Details: map[string]string{
			"payment_intent": in + "payment_intent", "amount": in + "amount", "currency": in + "currency",
		},
		Status:    in + "status",
		Succeeded: []string{"succeeded"},
		Failed:    []string{"failed"},
		Result:    in + "id",
	}
}

func TestEverySourceReadsARecordAlike(t *testing.T) { // [G8]
	for name, c := range map[string]struct {
		change func(*stripeRefund)
		want   pawl.Status
	}{
		"usd for USD":      {func(*stripeRefund) {}, pawl.StatusSucceeded},
		"another currency": {func(r *stripeRefund) { r.Currency = "eur" }, pawl.StatusConflict},
		"another amount":   {func(r *stripeRefund) { r.Amount = 25 }, pawl.StatusConflict},
		"no time":          {func(r *stripeRefund) { r.Created = 0 }, pawl.StatusSucceeded},
		"61 seconds old":   {func(r *stripeRefund) { r.Created -= 61 }, pawl.StatusSucceeded},
		"62 seconds old":   {func(r *stripeRefund) { r.Created -= 62 }, pawl.StatusUnknown},
	} {
		for _, source := range []string{"call", "lookup", "webhook", "explicit webhook"} {
			t.Run(name+" in a "+source, func(t *testing.T) {
				s := newStripeMock(t)
				s.onCreate = c.change
				want := c.want
				if source != "call" {
					s.gateway = func(w http.ResponseWriter, r *http.Request, stripe http.HandlerFunc) {
						w.WriteHeader(http.StatusNotFound) // without Stripe's error field
						stripe(httptest.NewRecorder(), r)
					}
				} else if want == pawl.StatusUnknown {
					want = pawl.StatusSucceeded // the call's own record is never too old
				}
				s.execute("k", refundDetails("pi_1"))
				switch source {
				case "lookup":
					s.recoverIn(time.Minute)
				case "webhook":
					s.sendWebhook(config.Webhook{}, s.refunds["pi_1"][0])
				case "explicit webhook":
					s.sendWebhook(explicitWebhook(), s.refunds["pi_1"][0])
				}
				s.want(s.recoverIn(0), want)
			})
		}
	}
}

func TestResponseIsComparedOnlyWhereItHasMoney(t *testing.T) { // [G8]
	path := write(t, t.TempDir()+"/provider.yaml", `
host: https://billing.example.com
example: {to: {bank: B, currency: USD, parts: [{amount: 5, note: a}]}}
request: {path: /pay, idempotency_key: none, json: {to: "{{details.to}}"}, succeeded: [201]}
record: {status: none, details: {to: to}}`)
	for body, want := range map[string]pawl.Status{
		`{}`:                              pawl.StatusSucceeded,
		`{"to": null}`:                    pawl.StatusSucceeded,
		`{"to": {"bank": "B", "id": 17}}`: pawl.StatusSucceeded,
		`{"to": {"bank": "b", "currency": "usd"}}`:        pawl.StatusSucceeded,
		`{"to": {"parts": [{"amount": "5.0", "id": 1}]}}`: pawl.StatusSucceeded,
		`{"to": {"parts": [{"amount": 6}]}}`:              pawl.StatusConflict,
		`{"to": {"parts": []}}`:                           pawl.StatusConflict,
		`{"to": {"currency": "EUR"}}`:                     pawl.StatusConflict,
	} {
		if got := newFixture(t, path, respond(201, body)).execute("k", "").Status; got != want {
			t.Errorf("%s is %s, want %s", body, got, want)
		}
	}
}

func TestWebhookNeverReadsANumberAsADecimalString(t *testing.T) {
	for amount, want := range map[any]pawl.Status{
		250: pawl.StatusConflict, "250.0": pawl.StatusSucceeded, "250": pawl.StatusSucceeded,
	} {
		for _, settings := range []config.Webhook{{}, explicitWebhook()} {
			s := newStripeMock(t, "amount: 2500", `amount: "250.00"`)
			s.failFirstCall(hangUp)
			s.sendWebhook(settings, object{
				"id": "re_1", "status": "succeeded", "amount": amount, "currency": "usd", "payment_intent": "pi_123",
				"metadata": object{"operation": s.execute("k", "").ID},
			})
			s.want(s.recoverIn(0), want)
		}
	}
}

func TestFailureAfterARetryCountsOnlyForTheKnownRecord(t *testing.T) { // [M3]
	for _, c := range []struct {
		recorded, failedID string
		want               pawl.Status
		alert              bool
	}{
		{recorded: "succeeded", failedID: "re_1", want: pawl.StatusSucceeded, alert: true},
		{recorded: "succeeded", failedID: "re_2", want: pawl.StatusSucceeded},
		{recorded: "pending", failedID: "re_1", want: pawl.StatusFailed},
		{recorded: "pending", failedID: "re_2", want: pawl.StatusUnknown},
		{recorded: "pending", failedID: "", want: pawl.StatusUnknown},
	} {
		s := newStripeMock(t)
		s.failFirstCall(hangUp)
		s.onCreate = func(r *stripeRefund) { r.Status = c.recorded }
		s.execute("k", refundDetails("pi_1"))
		s.recoverIn(time.Minute)
		failure := *s.refunds["pi_1"][0]
		failure.Status = "failed"
		failure.ID = c.failedID
		s.sendWebhook(explicitWebhook(), failure)
		if op := s.recoverIn(0); op.Status != c.want || op.DuplicateSuspected != c.alert {
			t.Errorf("%+v: the status is %s, and the alert %t", c, op.Status, op.DuplicateSuspected)
		}
	}
}

func TestFailureAfterARetryWaitsForAnotherPendingRecord(t *testing.T) { // [M3]
	s := newStripeMock(t)
	s.gateway = func(w http.ResponseWriter, r *http.Request, stripe http.HandlerFunc) {
		if s.calls == 2 {
			stripe(httptest.NewRecorder(), r)
		}
		hangUp(w, r)
	}
	s.onCreate = func(r *stripeRefund) {
		r.Status = "failed"
		other := &stripeRefund{ID: "re_2", Status: "pending", Metadata: r.Metadata}
		s.refunds["pi_1"] = append(s.refunds["pi_1"], other)
	}
	s.execute("k", refundDetails("pi_1"))
	s.recoverAll()
	s.sendWebhook(config.Webhook{}, s.refunds["pi_1"][0])
	s.want(s.recoverIn(0), pawl.StatusUnknown, "pending")
}

func TestOnlyTryLaterThrottlesTheKind(t *testing.T) { // [G6]
	for status, wantCalls := range map[int]int{429: 1, 503: 20} {
		s := newStripeMock(t)
		s.failFirstCall(withHeaders(stripeError(status), "Retry-After", "100"))
		for n := range 20 {
			s.execute(fmt.Sprint(n), refundDetails(fmt.Sprint("pi_", n)))
		}
		if s.recoverIn(99 * time.Second); s.calls != wantCalls {
			t.Fatalf("after a %d, there were %d calls, want %d", status, s.calls, wantCalls)
		}
		if s.recoverIn(20 * time.Second); s.calls > wantCalls+3 {
			t.Errorf("after a %d, %d calls resumed at once", status, s.calls-wantCalls)
		}
		if s.recoverAll(); len(s.refunds) != 20 || s.calls != 21 {
			t.Errorf("after a %d, %d calls made %d refunds", status, s.calls, len(s.refunds))
		}
	}
}

func TestThrottledOperationHoldsNoPermit(t *testing.T) { // [G6]
	s := newStripeMock(t, "for: 1d", "for: 10m")
	s.failFirstCall(withHeaders(stripeError(429), "Retry-After", "3600"))
	s.execute("first", "")
	s.want(s.execute("second", ""), pawl.StatusAdmitted, "paused")
	s.want(s.recoverAll(), pawl.StatusFailed, "never started")
}

func TestWebhookThatCanNeverMatchIsReported(t *testing.T) {
	for want, change := range map[string]func(*config.Webhook){
		"":                    func(*config.Webhook) {},
		"the detail currency": func(w *config.Webhook) { delete(w.Details, "currency") },
		"no detail note":      func(w *config.Webhook) { w.Details["note"] = "note" },
	} {
		w := explicitWebhook()
		change(&w)
		got := strings.Join(newStripeMock(t).provider.newWebhookReader(w).mismatches(), "")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestParseTime(t *testing.T) {
	for _, text := range []string{
		"1700000000", "1700000000.5", "1700000000999", "2023-11-14T22:13:20Z", "Tue, 14 Nov 2023 23:13:20 +0100",
	} {
		if got, ok := parseTime(text); !ok || got.Unix() != 1700000000 {
			t.Errorf("%s is %v", text, got)
		}
	}
	for _, text := range []string{"", "0", "NaN", "20231114", "2023-11-14 22:13:20", "0001-01-01T00:00:00Z"} {
		if _, ok := parseTime(text); ok {
			t.Errorf("%q is a time", text)
		}
	}
}

func TestWebhookKeepsTheFailuresCode(t *testing.T) { // [S2]
	for code, isKept := range map[string]bool{"lost_or_stolen_card": true, "call the holder at home": false} {
		for _, settings := range []config.Webhook{{}, explicitWebhook()} {
			s := newStripeMock(t)
			s.failFirstCall(hangUp)
			s.sendWebhook(settings, object{
				"id": "re_1", "status": "failed", "amount": 2500, "currency": "usd", "payment_intent": "pi_123",
				"failure_reason": code, "metadata": object{"operation": s.execute("k", "").ID},
			})
			if op := s.recoverIn(0); op.Status != pawl.StatusFailed || strings.Contains(op.Reason, code) != isKept {
				t.Errorf("with the code %q, the operation is %s: %s", code, op.Status, op.Reason)
			}
		}
	}
}

func TestFileMustDeclareItsStatus(t *testing.T) {
	const status = "status: s, succeeded: [paid], failed: [declined], "
	_, err := Load(writeEdited(t, status, ""), func(...string) {})
	if err == nil || !strings.Contains(err.Error(), "record.status is missing") {
		t.Errorf("without a status, the error is %v", err)
	}
	must.Value(Load(writeEdited(t, status, "status: none, "), func(...string) {}))
}
