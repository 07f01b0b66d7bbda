package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/timings"
	"github.com/pawl-go/pawl/webhook"
)

// slowProvider loses its first response, and reports the retry as pending. It has no lookups.
type slowProvider struct {
	id    string
	calls atomic.Int32
}

func (p *slowProvider) Perform(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
	if p.calls.Add(1) == 1 {
		return pawl.Outcome{}, io.EOF
	}
	return pawl.Pending(p.id), nil
}

func (*slowProvider) Timings() timings.Kind { return idempotentProvider{}.Timings() }

// deliverWebhook reports a record's status, and returns the operation.
func deliverWebhook(t *testing.T, g gate, operationID, recordID, status string) pawl.Operation {
	t.Helper()
	observed, err := webhook.Fields{
		OperationID: "key", Kind: "credit.create", Details: map[string]string{"account": "account", "amount": "amount"},
		Status: "status", Succeeded: []string{"succeeded"}, Failed: []string{"failed"}, Result: "id",
	}.Read(fmt.Appendf(nil, `{"key":%q,"id":%q,"status":%q,"account":"A","amount":"1.00"}`,
		operationID, recordID, status))
	noError(t, err)
	observed.Source = "webhook"
	noError(t, g.Observe(t.Context(), observed))
	op, err := g.Get(t.Context(), operationID, alice)
	noError(t, err)
	return op
}

// onPendingAction runs a test on an action that is pending after two calls, with a gate and a client, and with IDs of
// several forms.
func onPendingAction(t *testing.T, test func(t *testing.T, g gate, operationID, recordID string)) {
	for _, via := range []string{"gate", "client"} {
		for i, id := range []string{"re_1", "gid://shop/Refund/1", "a; b, ü 1", strings.Repeat("1", 300)} {
			t.Run(fmt.Sprint(via, i), func(t *testing.T) {
				w, provider := newFixture(t), &slowProvider{id: id}
				var g gate
				g, err := pawl.New(t.Context(), w.store,
					&pawl.Config{Passive: true, Logger: nopLogger()}, pawl.Handle(provider))
				noError(t, err)
				if via == "client" {
					url := w.serve(t, map[string]timings.Kind{"credit.create": provider.Timings()})
					g = open(t, url, token, &client.Options{Passive: true}, pawl.Handle(provider))
				}
				op, err := g.Execute(t.Context(),
					pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}})
				for range 4 {
					w.advance(time.Minute)
					noError(t, g.Recover(t.Context()))
				}
				if !errors.Is(err, pawl.ErrPending) || provider.calls.Load() != 2 {
					t.Fatalf("got %v after %d calls", err, provider.calls.Load())
				}
				test(t, g, op.ID, id)
			})
		}
	}
}

func TestOnlyThePendingRecordsFailureSettles(t *testing.T) { // [G7, M3]
	onPendingAction(t, func(t *testing.T, g gate, operationID, recordID string) {
		if op := deliverWebhook(t, g, operationID, "2"+recordID, "failed"); op.Status != pawl.StatusUnknown {
			t.Errorf("after another record's failure: %+v", op)
		}
		if op := deliverWebhook(t, g, operationID, recordID, "failed"); op.Status != pawl.StatusFailed {
			t.Errorf("after the record's own failure: %+v", op)
		}
	})
}

func TestReturnedRefundIsMarkedAfterARetry(t *testing.T) { // [M3]
	onPendingAction(t, func(t *testing.T, g gate, operationID, recordID string) {
		deliverWebhook(t, g, operationID, recordID, "succeeded")
		if op := deliverWebhook(t, g, operationID, "2"+recordID, "failed"); op.DuplicateSuspected {
			t.Errorf("after another record's failure: %+v", op)
		}
		if op := deliverWebhook(t, g, operationID, recordID, "failed"); !op.DuplicateSuspected {
			t.Errorf("after the record's own failure: %+v", op)
		}
	})
}

func TestSuccessAfterItsOwnFailureIsMarked(t *testing.T) {
	onPendingAction(t, func(t *testing.T, g gate, operationID, recordID string) {
		deliverWebhook(t, g, operationID, "2"+recordID, "failed")
		if op := deliverWebhook(t, g, operationID, "2"+recordID, "succeeded"); !op.DuplicateSuspected {
			t.Errorf("got %+v", op)
		}
	})
}

func TestProviderIDOverHTTP(t *testing.T) { // [G7]
	const (
		report      = `/v1/tasks/ID/report {"token":"TOKEN","outcome":`
		observation = `/v1/operations/ID/observations {"caller":{"principal":"webhook"},` +
			`"intent":{"kind":"credit.create","details":{"account":"A","amount":"1.00"}},"outcome":`
		resolution = `/v1/operations/ID/resolution {"caller":{"principal":"olga"},"reason":"checked","outcome":`
		suffix     = "; the provider's ID is "
	)
	w := newFixture(t)
	url := w.serve(t, nil)
	c := open(t, url, token, nil)
	for i, test := range []struct {
		call, outcome string
		want          pawl.Status // admitted if the request is invalid
	}{
		{report, `{"status":"unknown","provider_id":"gid://1"}`, pawl.StatusUnknown},
		{report, `{"status":"unknown","provider_id":"gid://1","reason":"queued` + suffix + `2"}`, pawl.StatusUnknown},
		{report, `{"status":"failed","provider_id":"gid://1","reason":"declined"}`, pawl.StatusFailed},
		{observation, `{"status":"unknown","provider_id":"gid://1"}`, pawl.StatusUnknown},
		{report, `{"status":"not_sent","provider_id":"gid://1"}`, pawl.StatusAdmitted},
		{report, `{"status":"succeeded","provider_id":"gid://1"}`, pawl.StatusAdmitted},
		{resolution, `{"status":"failed","provider_id":"gid://1"}`, pawl.StatusAdmitted},
	} {
		task, err := c.AdmitTask(t.Context(),
			pawl.Request{Under: pawl.Key(fmt.Sprint(i)), Caller: alice, Intent: credit{"A", "1.00"}}, true)
		noError(t, err)
		call := strings.NewReplacer("ID", task.Operation.ID, "TOKEN", task.Token).Replace(test.call)
		path, body, _ := strings.Cut(call+test.outcome+"}", " ")
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+path, strings.NewReader(body))
		noError(t, err)
		request.Header.Set("Authorization", "Bearer "+token)
		response, err := http.DefaultClient.Do(request)
		noError(t, err)
		noError(t, response.Body.Close())
		op, err := c.Get(t.Context(), task.Operation.ID, alice)
		noError(t, err)
		isValid := test.want != pawl.StatusAdmitted
		if op.Status != test.want || strings.HasSuffix(op.Reason, suffix+"gid:_1") != isValid ||
			(response.StatusCode != http.StatusBadRequest) != isValid {
			t.Errorf("%s %s: got the status %d, and %+v", path, test.outcome, response.StatusCode, op)
		}
	}
}

// failedRecordFinder has accepted the record re_1, and finds a failed record.
type failedRecordFinder struct{ foundID string }

func (failedRecordFinder) Perform(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
	return pawl.Pending("re_1"), nil
}

func (f failedRecordFinder) Find(_ context.Context, call pawl.Call[credit]) (credit, pawl.Outcome, error) {
	return call.Intent, pawl.FailedRecord(f.foundID, "declined"), nil
}

func TestLookupSettlesOnlyWithThePendingRecordsFailure(t *testing.T) { // [M3]
	for _, via := range []string{"gate", "client"} {
		for foundID, want := range map[string]pawl.Status{
			"re_1": pawl.StatusFailed,
			"re_0": pawl.StatusNeedsReconciliation,
		} {
			t.Run(via+"/"+foundID, func(t *testing.T) {
				w, handler := newFixture(t), pawl.Handle(failedRecordFinder{foundID: foundID})
				var g gate
				g, err := pawl.New(t.Context(), w.store, &pawl.Config{Passive: true, Logger: nopLogger()}, handler)
				noError(t, err)
				if via == "client" {
					g = open(t, w.serve(t, nil), token, &client.Options{Passive: true}, handler)
				}
				op, err := g.Execute(t.Context(),
					pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}})
				if !errors.Is(err, pawl.ErrPending) {
					t.Fatalf("got %v, want ErrPending", err)
				}
				for range 4 {
					w.advance(time.Minute)
					noError(t, g.Recover(t.Context()))
				}
				op, err = g.Get(t.Context(), op.ID, alice)
				noError(t, err)
				if op.Status != want || op.NewIDSafe != (want == pawl.StatusFailed) {
					t.Errorf("got %+v, want the status %s", op, want)
				}
			})
		}
	}
}
