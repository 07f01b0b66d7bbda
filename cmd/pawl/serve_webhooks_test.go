package main

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A provider's webhook settles an operation whose response was lost, and the receiver gets a notification.
func TestServe_WebhookSettlesOperation(t *testing.T) {
	t.Parallel()
	notified := make(chan string, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var notice struct {
			Type string
			Data struct{ ID string }
		}
		if err := json.NewDecoder(r.Body).Decode(&notice); err != nil {
			t.Error(err)
		}
		notified <- notice.Type + " " + notice.Data.ID
	}))
	defer receiver.Close()
	d := &deployment{T: t, dir: t.TempDir()}
	d.write("token", "0123456789abcdef")
	d.write("notify", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	d.write("pawl.yaml", `store: sqlite:pawl.db
listen: 127.0.0.1:0
credentials:
  app: {token_file: token, rights: [execute], principal: alice}
webhooks:
  payments:
    {signature_header: X-Signature, secret_file: token, operation_id: key, kind: refund, details: {order: order}, status: type, succeeded: [done], failed: [declined], result: id, for: {principal: user}}
  credits:
    {signature_header: X-Signature, secret_file: token, operation_id: key, kind: credit, details: {order: order}, status: type, succeeded: [done], result: id}
notify: {url: "`+receiver.URL+`", secret_file: notify, events: [settled], allow_addresses: [127.0.0.0/8]}
`)
	d.start()
	post := func(path, body string, v any) int {
		t.Helper()
		r, err := http.NewRequestWithContext(context.WithoutCancel(t.Context()),
			http.MethodPost, d.url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		signature := hmac.New(sha256.New, []byte("0123456789abcdef"))
		signature.Write([]byte(body))
		r.Header.Set("X-Signature", hex.EncodeToString(signature.Sum(nil)))
		r.Header.Set("Authorization", "Bearer 0123456789abcdef")
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		_ = json.NewDecoder(response.Body).Decode(v)
		return response.StatusCode
	}
	var task struct{ Operation struct{ ID string } }
	if status := post("/v1/tasks",
		`{"under": {"key": "return-7"}, "intent": {"kind": "refund", "details": {"order": "1187"}}}`,
		&task); status != 201 {
		t.Fatalf("the task has the status %d", status)
	}
	declined := fmt.Sprintf(`{"type": "declined", "key": %q, "order": "1187", "user": "eve"}`, task.Operation.ID)
	// If this webhook counted, the later success would contradict it.
	if status := post("/webhooks/payments", declined, nil); status != 204 {
		t.Errorf("the webhook for another caller gets the status %d", status)
	}
	for _, name := range []string{"credits", "payments"} { // the provider sends it to both, and one is for another kind
		if status := post("/webhooks/"+name,
			fmt.Sprintf(`{"type": "done", "key": %q, "order": "1187", "id": "re_1", "user": "alice"}`,
				task.Operation.ID), nil); status != 204 {
			t.Errorf("the webhook gets the status %d", status)
		}
	}
	var op struct {
		Status             string
		DuplicateSuspected bool `json:"duplicate_suspected"`
	}
	if post("/v1/status", `{"under": {"key": "return-7"}}`, &op); op.Status != "succeeded" || op.DuplicateSuspected {
		t.Errorf("after the webhook, the operation is %+v", op)
	}
	if status := post("/webhooks/other", `{}`, nil); status != 404 {
		t.Errorf("an unknown webhook gets the status %d", status)
	}
	if got, want := <-notified, "operation.settled "+task.Operation.ID; got != want {
		t.Errorf("the receiver is notified %q, want %q", got, want)
	}
}
