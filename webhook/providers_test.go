package webhook_test

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	standard "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/intentjson"
	"github.com/pawl-go/pawl/webhook"
)

func TestFormsOfStandardWebhooks(t *testing.T) {
	key, now, body := base64.StdEncoding.EncodeToString([]byte(rand.Text())), time.Now(), []byte("{}")
	signer, err := standard.NewWebhook(key)
	if err != nil {
		t.Fatal(err)
	}
	signature, _ := signer.Sign("msg_1", now, body)
	for _, name := range []string{"Webhook", "Svix"} {
		h := http.Header{
			name + "-Id": {"msg_1"}, name + "-Timestamp": {fmt.Sprint(now.Unix())}, name + "-Signature": {signature},
		}
		for _, prefix := range []string{"", "whsec_", "v1,whsec_"} {
			verify, err := webhook.Signature(name+"-signature", prefix+key)
			if err != nil || verify(h, body) != nil || verify(h, []byte("[]")) == nil {
				t.Errorf("%s with the prefix %q must accept only the signed body; error %v", name, prefix, err)
			}
		}
	}
}

func TestFieldsInLists(t *testing.T) {
	for fieldPath, want := range map[string]string{
		"list.0.key": "a", "list.1.key": "b", "list.2.key": "", "list.-1.key": "", "list.key": "", "object.0": "c",
	} {
		f := webhook.Fields{OperationID: fieldPath, Kind: "refund.create", Status: "status", Failed: []string{"failed"}}
		o, err := f.Read([]byte(`{"status": "failed", "list": [{"key": "a"}, {"key": "b"}], "object": {"0": "c"}}`))
		if err != nil || o.OperationID != want {
			t.Errorf("%s: got %q, error %v, want %q", fieldPath, o.OperationID, err, want)
		}
	}
}

func TestNestedAndOptionalDetails(t *testing.T) {
	f := webhook.Fields{
		OperationID: "key", Kind: "refund.create", Status: "status", Failed: []string{"failed"},
		Details:  map[string]string{"amount.value": "value", "amount.currency": "currency", "note": "note"},
		Optional: []string{"note"},
	}
	const amount = `"amount":{"currency":"USD","value":"1.00"}`
	for _, c := range []struct {
		nested     bool
		note, want string
	}{
		{true, `"note": "late",`, `{` + amount + `,"note":"late"}`},
		{true, `"note": null,`, `{` + amount + `}`},
		{true, ``, `{` + amount + `}`},
		{false, ``, `{"amount.currency":"USD","amount.value":"1.00"}`},
	} {
		f.Nested = c.nested
		o, err := f.Read([]byte("\ufeff{" + c.note +
			`"key": "k", "status": "failed", "value": "1.00", "currency": "USD"}`))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := intentjson.Encode(o.Intent); err != nil || got.Details != c.want {
			t.Errorf("got %s, %v, want %s", got.Details, err, c.want)
		}
	}
}

func TestOptionalDetailIsComparedOnlyIfApproved(t *testing.T) {
	f := fields()
	f.Details["speed"] = "data.speed"
	f.Optional = []string{"order", "speed"}
	for replacement, want := range map[string]pawl.Status{
		`"order": "1187", "speed": "standard"`: pawl.StatusSucceeded,
		`"order": null, "speed": "standard"`:   pawl.StatusSucceeded,
		`"order": "1188", "speed": "standard"`: pawl.StatusConflict,
		`"speed": "standard"`:                  pawl.StatusConflict,
	} {
		w := newFixture(t)
		w.post(f.Read, strings.Replace(w.event("refund.succeeded", "250.00"), `"order": "1187"`, replacement, 1), true)
		w.want(want, want == pawl.StatusConflict)
	}
}

func TestFailureKeepsItsCode_ButNoFreeText(t *testing.T) { // [S2]
	f := fields()
	f.Code = "data.code"
	for code, want := range map[string]string{
		"account_closed":        "refund.declined (code account_closed)",
		"the account is closed": "refund.declined",
	} {
		w := newFixture(t)
		w.post(f.Read, strings.Replace(w.event("refund.declined", "250.00"), `"id"`, `"code": "`+code+`", "id"`, 1),
			true)
		op, _ := w.gate.Status(t.Context(), w.request)
		if reason, _, _ := strings.Cut(op.Reason, ";"); op.Status != pawl.StatusFailed || reason != want {
			t.Errorf("got the status %s and the reason %q, want the reason %q", op.Status, op.Reason, want)
		}
	}
}

// These webhooks don't contradict the approval. A later one with a different amount flags a suspected duplicate.
func TestEquivalentDetailsDoNotConflict(t *testing.T) {
	for approved, reported := range map[string]string{`"1187"`: `1187`, `"250.00"`: `null`} {
		w := newFixture(t)
		w.post(fields().Read, strings.Replace(w.event("refund.succeeded", "250.00"), approved, reported, 1), true)
		w.want(pawl.StatusSucceeded, false)
		_, events, err := admin.History(t.Context(), w.gate.Store(), w.id)
		if noted := strings.Contains(fmt.Sprint(events), "didn't confirm"); err != nil ||
			noted != (reported == "null") {
			t.Errorf("%s: the history must note only null: %v, error %v", reported, events, err)
		}
		w.post(fields().Read, w.event("refund.succeeded", "250.01"), true)
		w.want(pawl.StatusSucceeded, true)
	}
}

func TestMismatchIsDetectedAfterErasure(t *testing.T) {
	w := newFixture(t)
	for _, amount := range []string{"250.00", "250.00", "250.01"} {
		w.post(read, w.event("refund.succeeded", amount), true)
		w.want(pawl.StatusSucceeded, amount != "250.00")
		if err := admin.Erase(t.Context(), w.gate.Store(), w.id); err != nil {
			t.Fatal(err)
		}
	}
}

// All of these reports flag the operation. Only the provider's own success and failure, in either order, suggest that
// money was returned.
func TestOnlyProvidersSuccessAndFailureAreAReversal(t *testing.T) {
	for reports, wantReversal := range map[string]bool{
		"succeeded declined": true, "succeeded declined succeeded": true, "declined succeeded": true,
		"declined resolved": false, "succeeded declined second": false, "resolved declined": false,
	} {
		w := newFixture(t)
		for report := range strings.FieldsSeq(reports) {
			switch report {
			case "second":
				w.post(read, strings.Replace(w.event("refund.succeeded", "250.00"), "re_1", "re_2", 1), true)
			case "resolved":
				if _, err := admin.Resolve(t.Context(), w.gate.Store(), w.id,
					admin.Resolution{Succeeded: true, By: "carol", Reason: "a guess"}); err != nil {
					t.Fatal(err)
				}
			default:
				w.post(read, w.event("refund."+report, "250.00"), true)
			}
		}
		w.want(pawl.StatusSucceeded, true)
		o, _, err := admin.History(t.Context(), w.gate.Store(), w.id)
		if err != nil || strings.Contains(o.ProbableCause, "came back") != wantReversal ||
			!slices.Contains(o.DuplicateSuspected, "both a success and a failure were reported") {
			t.Errorf("%s: got the cause %q for %q, error %v", reports, o.ProbableCause, o.DuplicateSuspected, err)
		}
	}
}
