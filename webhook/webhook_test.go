package webhook_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/webhook"
)

// fixture is a gate with one refund of 250.00, whose outcome is unknown.
type fixture struct {
	t       *testing.T
	gate    *pawl.Gate
	request pawl.Request
	id      string // of the operation
	down    bool   // the store is unavailable
	log     bytes.Buffer
}

// outage is a store that can be down.
type outage struct {
	driver.Store
	w *fixture
}

func (o outage) Change(ctx context.Context, id driver.OperationID, d driver.Decision) error {
	if o.w.down {
		return driver.Errorf(driver.ErrUnavailable, "the store is down")
	}
	return o.Store.Change(ctx, id, d)
}

// Report saves nothing, so that every outcome goes through Change.
func (outage) Report(context.Context, driver.Report) (bool, error) { return false, nil }

func newFixture(t *testing.T) *fixture {
	t.Helper()
	store, err := memstore.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	payments, w := Payments{make(chan string, 1)}, &fixture{t: t}
	w.gate, err = pawl.New(t.Context(), outage{store, w},
		&pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}, pawl.Handle(payments))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(w.gate.Close(), store.Close()); err != nil {
			t.Error(err)
		}
	})
	w.request = pawl.Request{
		Under: pawl.Key("return-7"), Caller: pawl.Caller{Principal: "alice"}, Intent: Refund{"1187", "250.00"},
	}
	if _, err := w.gate.Execute(t.Context(), w.request); !errors.Is(err, pawl.ErrPending) {
		t.Fatalf("got error %v, want pending", err)
	}
	w.id = <-payments.received
	return w
}

// post sends a body with a valid signature, or with none.
func (w *fixture) post(read webhook.Reader, body string, signed bool) int {
	w.t.Helper()
	verify := func(http.Header, []byte) error { return nil }
	if !signed {
		verify = func(http.Header, []byte) error { return errors.New("no match") }
	}
	handler := webhook.New(w.gate, verify, read, &webhook.Options{Logger: slog.New(slog.NewTextHandler(&w.log, nil))})
	answer := httptest.NewRecorder()
	handler.ServeHTTP(answer, httptest.NewRequest("POST", "/", strings.NewReader(body)))
	return answer.Code
}

func (w *fixture) event(typ, amount string) string {
	return `{"type": "` + typ + `", "data": {"id": "re_1", "key": "` + w.id +
		`", "order": "1187", "amount": "` + amount + `"}}`
}

func (w *fixture) want(status pawl.Status, duplicate bool) {
	w.t.Helper()
	op, _ := w.gate.Status(w.t.Context(), w.request)
	if op.Status != status || op.DuplicateSuspected != duplicate {
		w.t.Errorf("got status %s, duplicate suspected %v, want %s, %v",
			op.Status, op.DuplicateSuspected, status, duplicate)
	}
}

func TestFinalOutcomeIsRecordedOnce(t *testing.T) {
	for _, c := range []struct {
		name, event, amount string
		status              pawl.Status
		duplicate           bool
	}{
		{"succeeded", "refund.succeeded", "250.00", pawl.StatusSucceeded, false},
		{"declined", "refund.declined", "250.00", pawl.StatusFailed, false},
		{"another amount", "refund.succeeded", "999.00", pawl.StatusConflict, true},
		{"not final", "refund.created", "250.00", pawl.StatusUnknown, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newFixture(t)
			for range 3 { // duplicates change nothing
				if got := w.post(read, w.event(c.event, c.amount), true); got != http.StatusNoContent {
					t.Errorf("got %d, want 204", got)
				}
				w.want(c.status, c.duplicate)
			}
			if _, events, err := admin.History(t.Context(), w.gate.Store(), w.id); err != nil || len(events) > 5 {
				t.Errorf("got %d events, error %v", len(events), err)
			}
		})
	}
}

// These webhooks change nothing. The status determines whether the provider retries them.
func TestUnusableWebhookChangesNothing(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(w *fixture) (body string, signed bool)
		want   int
	}{
		{"bad signature", func(w *fixture) (string, bool) { return w.event("refund.succeeded", "250.00"), false }, http.StatusForbidden},
		{"another store's operation", func(w *fixture) (string, bool) {
			w.id = "01234567-89ab-4cde-8f01-23456789abcd"
			return w.event("refund.succeeded", "250.00"), true
		}, http.StatusNoContent},
		{"another program's key", func(w *fixture) (string, bool) {
			w.id = "order-17"
			return w.event("refund.succeeded", "250.00"), true
		}, http.StatusNoContent},
		{"not final", func(w *fixture) (string, bool) { return w.event("refund.created", "250.00"), true }, http.StatusNoContent},
		{"store down", func(w *fixture) (string, bool) {
			w.down = true
			return w.event("refund.succeeded", "250.00"), true
		}, http.StatusServiceUnavailable},
		{"not JSON", func(w *fixture) (string, bool) { return "amount=250.00&secret", true }, http.StatusInternalServerError},
		{"too large", func(w *fixture) (string, bool) {
			return w.event("refund.succeeded", "250.00") + strings.Repeat(" ", 1<<20), true
		}, http.StatusRequestEntityTooLarge},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newFixture(t)
			body, signed := c.change(w)
			leakyReader := func(body []byte) (pawl.Observation, error) {
				o, err := read(body)
				if err != nil {
					err = fmt.Errorf("%s: %w", body, err)
				}
				return o, err
			}
			if got := w.post(leakyReader, body, signed); got != c.want {
				t.Errorf("got %d, want %d", got, c.want)
			}
			w.want(pawl.StatusUnknown, false)
			if log := w.log.String(); strings.Contains(log, "250.00") || log == "" {
				t.Errorf("the log must say why, without the body: %s", log)
			}
		})
	}
}

// fields read the same webhooks as the function read, but for numbers.
func fields() webhook.Fields {
	return webhook.Fields{
		OperationID: "data.key", Kind: "refund.create",
		Details:   map[string]string{"order": "data.order", "amount": "data.amount"},
		Status:    "type",
		Succeeded: []string{"refund.succeeded"},
		Failed:    []string{"refund.declined", "refund.canceled"},
		Result:    "data.id",
	}
}

func TestFieldsExtractsTheOutcome(t *testing.T) {
	for event, status := range map[string]pawl.Status{
		"refund.succeeded": pawl.StatusSucceeded, "refund.canceled": pawl.StatusFailed, "refund.created": pawl.StatusUnknown,
	} {
		w := newFixture(t)
		if got := w.post(fields().Read, w.event(event, "250.00"), true); got != http.StatusNoContent {
			t.Errorf("%s: got %d, want 204", event, got)
		}
		w.want(status, false)
	}
	w := newFixture(t)
	byFields, err := fields().Read([]byte(w.event("refund.succeeded", "250.00")))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(pawl.Succeeded("re_1"), byFields.Outcome, cmp.AllowUnexported(pawl.Outcome{})); diff != "" {
		t.Errorf("the outcome differs (-want +got):\n%s", diff)
	}
}

func TestFieldsExtractsTheCaller(t *testing.T) {
	f := fields()
	f.For = map[string]string{"principal": "data.user", "scopes": "data.scope"}
	for caller, want := range map[string]*pawl.ObservedCaller{
		`"user": "eve", "scope": "read refund"`: {Principal: new("eve"), Scopes: &[]string{"read", "refund"}},
		`"user": 1187, "scope": ["a b"]`:        {Principal: new("1187"), Scopes: &[]string{"a b"}},
		`"user": "eve", "scope": ""`:            {Principal: new("eve"), Scopes: &[]string{}},
		`"user": "eve"`:                         nil,
		`"user": null, "scope": ""`:             nil,
		`"user": {}, "scope": ""`:               nil,
	} {
		o, err := f.Read([]byte(`{"type": "refund.canceled", "data": {"key": "k", "order": "1187", "amount": "2", ` +
			caller + `}}`))
		if want == nil && driver.ClassOf(err) != driver.ErrInvalid ||
			want != nil && (err != nil || !cmp.Equal(o.For, *want)) {
			t.Errorf("%s: got %+v and the error %v", caller, o.For, err)
		}
	}
}

func TestFieldsMissing(t *testing.T) {
	for body, class := range map[string]driver.Class{
		`{"type": "refund.succeeded", "data": {"id": "re_1", "order": "1187", "amount": "250.00"}}`:          "", // not ours
		`{"type": "refund.succeeded", "data": []}`:                                                           "",
		`{"type": "customer.created"}`:                                                                       "",
		`{"type": "refund.succeeded", "data": {"id": "re_1", "key": "k", "order": "1187"}}`:                  driver.ErrInvalid,
		`{"type": "refund.succeeded", "data": {"key": "k", "order": "1187", "amount": 2}}`:                   driver.ErrInvalid,
		`{"type": "refund.succeeded", "data": {"id": "re_1", "key": "k", "order": "1187", "amount": 1e400}}`: driver.ErrInvalid,
		`<html>`: driver.ErrInvalid,
	} {
		if o, err := fields().Read([]byte(body)); driver.ClassOf(err) != class || err == nil && o.OperationID != "" {
			t.Errorf("%s: got the operation %q, error %v, want class %q", body, o.OperationID, err, class)
		}
	}
}

// Anyone can send large unsigned bodies. They must use little memory, and small webhooks must still arrive.
func TestLargeBodiesDoNotBlockSmallWebhooks(t *testing.T) {
	w := newFixture(t)
	handler := webhook.New(w.gate, func(http.Header, []byte) error { return errors.New("no match") }, nil,
		&webhook.Options{Logger: slog.New(slog.DiscardHandler)})
	status := func(body io.Reader, size int64) int {
		r, answer := httptest.NewRequest("POST", "/", body), httptest.NewRecorder()
		r.ContentLength = size
		handler.ServeHTTP(answer, r)
		return answer.Code
	}
	slow, end := io.Pipe()
	var sending sync.WaitGroup
	var refused atomic.Int32
	for i := range 100 {
		size := int64(1 << 20)
		if i%2 == 0 {
			size = -1 // unknown
		}
		sending.Go(func() {
			if status(slow, size) == http.StatusServiceUnavailable {
				refused.Add(1)
			}
		})
	}
	for refused.Load() < 68 {
		time.Sleep(time.Millisecond)
	}
	if got := status(strings.NewReader("{}"), 2); got != http.StatusForbidden {
		t.Errorf("a small webhook gets the status %d", got)
	}
	_ = end.Close()
	sending.Wait()
	if got := status(strings.NewReader("{}"), -1); got != http.StatusForbidden || refused.Load() != 68 {
		t.Errorf("after them, the status is %d; %d were refused", got, refused.Load())
	}
}

func TestPanicReleasesTheSlotOfALargeBody(t *testing.T) {
	const requests = 100 // more than there are slots
	verified := 0
	handler := webhook.New(newFixture(t).gate, func(http.Header, []byte) error {
		verified++
		panic("a bug in the verifier")
	}, nil, &webhook.Options{Logger: slog.New(slog.DiscardHandler)})
	post := func() {
		defer func() { _ = recover() }() // as net/http does
		r := httptest.NewRequest("POST", "/", http.NoBody)
		r.ContentLength = -1
		handler.ServeHTTP(httptest.NewRecorder(), r)
	}
	for range requests {
		post()
	}
	if verified != requests {
		t.Errorf("%d of %d webhooks reached the verifier", verified, requests)
	}
}

func refundFields(kind string) webhook.Reader {
	return webhook.Fields{
		OperationID: "data.key",
		Kind:        kind,
		Details:     map[string]string{"order": "data.order", "amount": "data.amount"},
		Status:      "type",
		Succeeded:   []string{"refund.succeeded"},
		Failed:      []string{"refund.declined"},
		Result:      "data.id",
	}.Read
}

func TestReceiverIgnoresOtherKinds(t *testing.T) {
	w := newFixture(t)
	got := w.post(refundFields("payout.send"), w.event("refund.succeeded", "250.00"), true)
	if got != http.StatusNoContent {
		t.Errorf("got %d, want 204", got)
	}
	w.want(pawl.StatusUnknown, false)
}

// The failure has another amount, so only its result links it to the success [M3].
func TestFailureWithTheRecordedResultRaisesTheAlert(t *testing.T) {
	for id, alert := range map[string]bool{"re_1": true, "re_2": false} {
		w, read := newFixture(t), refundFields("refund.create")
		w.post(read, w.event("refund.succeeded", "250.00"), true)
		w.post(read, strings.Replace(w.event("refund.declined", "0.00"), "re_1", id, 1), true)
		w.want(pawl.StatusSucceeded, alert)
	}
}
