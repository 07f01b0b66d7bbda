package webhook

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
)

// requestFixture has an approvals.Desk whose notifications go to a receiver.
type requestFixture struct {
	*testing.T
	*receiver
	store        driver.Store
	advanceClock func(time.Duration)
	desk         *approvals.Desk
	sender       *Sender
}

func newRequestFixture(t *testing.T, events ...string) *requestFixture {
	o := &requestFixture{T: t, receiver: newReceiver(t)}
	o.store, o.advanceClock = newMemStore(t)
	gate, err := pawl.New(t.Context(), o.store, &pawl.Config{Passive: true})
	if err == nil {
		o.desk, err = approvals.New(t.Context(), gate,
			approvals.Rule{Kind: "deploy"}, approvals.Rule{Kind: "read", Free: true, StartWithin: 99 * time.Hour})
	}
	if err != nil {
		t.Fatal(err)
	}
	o.sender = sender(t, o.store, o.URL, events...)
	return o
}

// ask requests approval with text as the ID, the requester, and the reason. It returns what bob sees.
func (o *requestFixture) ask(kind, text string) approvals.Review {
	intent, _ := pawl.NewIntent(kind, []byte(`{"iban":"secret"}`))
	o.desk.Ask(o.Context(), approvals.Request{
		ID: text, For: pawl.Caller{Principal: text}, Intent: intent, Why: text + "\n\n" + text,
	})
	r, _ := o.desk.Get(o.Context(), pawl.Caller{Principal: "bob"}, text)
	return r
}

// wantSent sends what is due, checks the types and statuses, and returns the bodies.
func (o *requestFixture) wantSent(want string) string {
	o.Helper()
	for n := 1; n > 0; {
		n, _ = o.sender.sendBatch(o.Context())
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	bodies, got := strings.Join(o.bodies, "\n"), []string{}
	for _, m := range regexp.MustCompile(`"(?:type|status)":"(.*?)"`).FindAllStringSubmatch(bodies, -1) {
		got = append(got, m[1])
	}
	if o.bodies = nil; strings.Join(got, " ") != want || strings.Contains(bodies, "secret") {
		o.Errorf("got %s, want %q", bodies, want)
	}
	return bodies
}

func TestRequestNotificationsArriveInOrder(t *testing.T) {
	o := newRequestFixture(t)
	o.ask("deploy", "before any sender")
	o.advanceClock(8 * 24 * time.Hour)
	o.ask("read", "free")
	o.ask("deploy", "secret")
	o.wantSent("request.waiting waiting")
	o.advanceClock(24 * time.Hour)
	o.wantSent("request.expired expired")

	o.respondWith(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) })
	r := o.ask("deploy", "secret")
	o.wantSent("request.waiting waiting")
	o.desk.Approve(t.Context(), pawl.Caller{Principal: "bob"}, r.Seen, "secret")
	o.wantSent("") // the decision's notification is queued behind the request's
	if failed, err := access.Notices(t.Context(), o.store, 10); err != nil || len(failed) != 1 ||
		failed[0].Event != driver.EventRequestWaiting {
		t.Errorf("the failed notices are %v, error = %v", failed, err)
	}
	o.respondWith(nil)
	access.RetryNotices(t.Context(), o.store)
	o.wantSent("request.waiting approved request.answered approved")

	o.advanceClock(time.Hour)
	o.sender.claimMessages(t.Context()) // and then this sender dies
	o.wantSent("")
	o.advanceClock(sendLease)
	o.wantSent("request.expired expired")
	o.advanceClock(sendLease)
	o.wantSent("")
	id := "_" + r.OperationID + "_"
	o.want(t, "in all", map[string]int{
		"request_waiting" + id + "1": 1, "request_expired" + id + "2": 1, "request_waiting" + id + "3": 2, "request_answered" + id + "4": 1, "request_expired" + id + "5": 1,
	})
}

func TestRequestNotificationsAreFilteredByEvent(t *testing.T) {
	o := newRequestFixture(t, driver.EventRequestAnswered)
	o.desk.Deny(t.Context(), pawl.Caller{Principal: "bob"}, o.ask("deploy", "d").Seen, "")
	o.wantSent("request.answered denied")
}

// A receiver gets no reminders, unless Events lists them.
func TestReminderWebhookIsOptIn(t *testing.T) {
	withDefaults := newRequestFixture(t)
	withDefaults.ask("deploy", "d")
	withDefaults.wantSent("request.waiting waiting")
	withDefaults.advanceClock(23*time.Hour + time.Minute)
	withDefaults.wantSent("")

	o := newRequestFixture(t, driver.EventRequestWaiting, driver.EventRequestExpiring)
	r := o.ask("deploy", "d")
	o.wantSent("request.waiting waiting")
	o.advanceClock(23*time.Hour - time.Microsecond)
	o.wantSent("")
	o.advanceClock(time.Microsecond)
	o.respondWith(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	o.wantSent("request.expiring waiting")
	failed, err := access.Notices(t.Context(), o.store, 10)
	if err != nil || len(failed) != 1 || failed[0].Event != driver.EventRequestExpiring {
		t.Errorf("the failed notices are %v, error = %v", failed, err)
	}
	o.respondWith(nil)
	o.advanceClock(time.Minute)
	if body := o.wantSent("request.expiring waiting"); !strings.Contains(body, `"approvals":{"given":0,"needed":1}`) {
		t.Errorf("the body is %s", body)
	}
	o.advanceClock(30 * time.Minute)
	o.wantSent("")
	o.want(t, "in all", map[string]int{
		"request_waiting_" + r.OperationID + "_1":  1,
		"request_expiring_" + r.OperationID + "_1": 2,
	})
}
