package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/uuid"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/porttest"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/sqlitestore"
)

const (
	newSecret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
	oldSecret = "whsec_c2VjcmV0IG9mIGFub3RoZXI="
)

// receiver counts valid webhooks by their IDs. It responds as respond says, or with 204.
type receiver struct {
	*httptest.Server
	mu      sync.Mutex
	got     map[string]int
	bodies  []string
	respond http.HandlerFunc
	changed chan struct{} // has an item after a request
}

func newReceiver(t *testing.T) *receiver {
	t.Helper()
	verify, err := Signature("webhook-signature", oldSecret) // it doesn't know the new one yet
	if err != nil {
		t.Fatal(err)
	}
	r := &receiver{got: map[string]int{}, changed: make(chan struct{}, 1)}
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		body, err := io.ReadAll(q.Body)
		if err == nil {
			err = verify(q.Header, body)
		}
		if err != nil {
			t.Errorf("the webhook isn't valid: %v", err)
		}
		r.mu.Lock()
		r.got[q.Header.Get("webhook-id")]++
		r.bodies = append(r.bodies, string(body))
		respond := r.respond
		r.mu.Unlock()
		select {
		case r.changed <- struct{}{}:
		default:
		}
		if respond != nil {
			respond(w, q)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	t.Cleanup(r.Close)
	return r
}

// want checks how often each webhook has arrived.
func (r *receiver) want(t *testing.T, when string, want map[string]int) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if diff := cmp.Diff(want, r.got); diff != "" {
		t.Errorf("webhooks %s (-want +got):\n%s", when, diff)
	}
}

func (r *receiver) respondWith(f http.HandlerFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.respond = f
}

// sender returns a sender for a URL of this host.
func sender(t *testing.T, s driver.Store, url string, events ...string) *Sender {
	t.Helper()
	sender, err := NewSender(s, url+"/pawl?token=hush", []string{newSecret, "v1," + oldSecret}, &SenderOptions{
		Events:         events,
		AllowAddresses: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")},
		Logger:         slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(sender.client.CloseIdleConnections)
	return sender
}

// newMemStore returns a store whose clock the test moves.
func newMemStore(t *testing.T) (s *memstore.Store, advanceClock func(time.Duration)) {
	t.Helper()
	now := time.Date(2026, 3, 14, 15, 9, 26, 0, time.UTC)
	s, err := memstore.New(&memstore.Options{Now: func() time.Time { return now }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s, func(d time.Duration) { now = now.Add(d) }
}

func openSQLite(t *testing.T, path string) *sqlitestore.Store {
	t.Helper()
	s, err := opentest.OpenOrCreate(t.Context(), sqlitestore.Open, sqlitestore.Create, path, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// createOperation admits an operation, and gives it a status.
func createOperation(t *testing.T, s driver.Store, status driver.Status, marks driver.Marks) (id string) {
	t.Helper()
	n := driver.NewOperation{
		StoreID: s.Identity().StoreID, ID: uuid.New(), Use: driver.Use{Name: uuid.NewString()}, Terms: driver.TermsNone,
		Intent: driver.Intent{Kind: "refund.create", Details: `{"iban":"secret"}`},
		Caller: driver.Caller{Tenant: "acme", Principal: "secret"},
	}
	if _, ok, err := s.Admit(t.Context(), n); !ok || err != nil {
		t.Fatalf("admitted = %v, error = %v", ok, err)
	}
	err := s.Change(t.Context(), n.ID, func(o driver.Operation, now time.Time) (driver.Change, error) {
		o.Status, o.Marks, o.RecoverAt = status, marks, time.Time{}
		if status.Settled() {
			o.SettledAt = now
		}
		return driver.Change{Write: true, Next: o}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return n.ID.String()
}

func TestSender_SendsSelectedEvents(t *testing.T) {
	s, _ := newMemStore(t)
	r := newReceiver(t)
	all := sender(t, s, r.URL)
	send := func(s *Sender, want int) {
		t.Helper()
		if n, err := s.sendBatch(t.Context()); n != want || err != nil {
			t.Errorf("%d webhooks were accepted, error %v; want %d", n, err, want)
		}
	}
	send(all, 0)
	waiting := createOperation(t, s, driver.Conflict, driver.Mismatched)
	settled := createOperation(t, s, driver.Succeeded, 0)
	send(sender(t, s, r.URL, driver.EventWaiting), 1)
	var got map[string]any
	if err := json.Unmarshal([]byte(r.bodies[0]), &got); err != nil {
		t.Fatal(err)
	}
	if at, err := time.Parse(time.RFC3339, got["timestamp"].(string)); err != nil || time.Since(at) > time.Hour {
		t.Errorf("the timestamp is %v, %v", at, err)
	}
	delete(got, "timestamp")
	want := map[string]any{"type": "operation.waiting", "data": map[string]any{
		"id": waiting, "kind": "refund.create", "tenant": "acme", "status": "conflict",
	}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the body (-want +got):\n%s", diff)
	}
	send(all, 2)
	send(all, 0)
	r.want(t, "of all events",
		map[string]int{"waiting_" + waiting: 1, "duplicate_suspected_" + waiting: 1, "settled_" + settled: 1})
}

// These receivers fail at first. The webhook stays queued, and is delivered later.
func TestSender_RetriesFailedDelivery(t *testing.T) {
	elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("the sender followed a redirect")
	}))
	defer elsewhere.Close()
	for _, c := range []struct {
		problem string
		respond http.HandlerFunc
	}{
		{"the response has the status 503", func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "hush", http.StatusServiceUnavailable) }},
		{"the response has the status 307", func(w http.ResponseWriter, q *http.Request) {
			http.Redirect(w, q, elsewhere.URL, http.StatusTemporaryRedirect)
		}},
		{"no response within", func(_ http.ResponseWriter, q *http.Request) { <-q.Context().Done() }},
		{"the connection ended", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }},
		{"the connection ended", func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := http.NewResponseController(w).Hijack()
			fmt.Fprint(conn, "hush\r\n\r\n")
			conn.Close()
		}},
	} {
		s, advanceClock := newMemStore(t)
		r := newReceiver(t)
		r.respondWith(c.respond)
		sender := sender(t, s, r.URL)
		network := sender.client.Transport
		if c.problem == "no response within" {
			sender.client.Timeout /= 100
			sender.client.Transport = directTransport{r.Config.Handler}
		}
		id := "waiting_" + createOperation(t, s, driver.NeedsReconciliation, 0)
		n, err := sender.sendBatch(t.Context())
		if n != 0 || err == nil || !strings.Contains(err.Error(), c.problem) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%d webhooks were accepted, error %v; want %s", n, err, c.problem)
		}
		if listed, err := s.Notices(t.Context(), 10); err != nil || len(listed) != 1 ||
			!strings.HasPrefix(listed[0].Problem, c.problem) {
			t.Errorf("%s: what is listed is %+v, %v", c.problem, listed, err)
		}
		r.respondWith(nil)
		sender.client.Timeout, sender.client.Transport = sendTimeout, network
		advanceClock(2 * time.Second)
		if n, err := sender.sendBatch(t.Context()); n != 0 || err != nil {
			t.Errorf("%s: immediately, %d more were sent, error %v", c.problem, n, err)
		}
		advanceClock(3 * time.Second)
		if n, err := sender.sendBatch(t.Context()); n != 1 || err != nil {
			t.Errorf("%s: later, %d were accepted, error %v", c.problem, n, err)
		}
		r.want(t, "after "+c.problem, map[string]int{id: 2})
	}
}

// directTransport calls a handler without a network, so that a request arrives even if its timeout has already expired.
type directTransport struct{ http.Handler }

func (d directTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	d.ServeHTTP(response, q)
	if err := q.Context().Err(); err != nil {
		return nil, err
	}
	return response.Result(), nil
}

func TestSender_RetryAfter(t *testing.T) {
	for value, wait := range map[string]time.Duration{
		"600": 10 * time.Minute, "Sat, 14 Mar 2026 15:20:00 GMT": 20 * time.Minute, "86400": time.Hour,
	} {
		s, advanceClock := newMemStore(t)
		r := newReceiver(t)
		r.respondWith(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", "Sat, 14 Mar 2026 15:00:00 GMT")
			w.Header().Set("Retry-After", value)
			w.WriteHeader(http.StatusTooManyRequests)
		})
		id := "waiting_" + createOperation(t, s, driver.NeedsReconciliation, 0)
		for i, d := range []time.Duration{0, wait - time.Second, time.Second} {
			advanceClock(d)
			_, _ = sender(t, s, r.URL).sendBatch(t.Context())
			r.want(t, "with Retry-After: "+value, map[string]int{id: max(i, 1)})
		}
	}
}

func TestSender_StopsRetryingAfter410(t *testing.T) {
	s, r := openSQLite(t, filepath.Join(t.TempDir(), "pawl.db")), newReceiver(t)
	r.respondWith(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) })
	createOperation(t, s, driver.NeedsReconciliation, 0)
	if _, err := sender(t, s, r.URL).sendBatch(t.Context()); err == nil || !strings.Contains(err.Error(), "--retry") {
		t.Errorf("the error is %v, want advice to retry", err)
	}
	if listed := must.Value(s.Notices(t.Context(), 10)); len(listed) != 1 ||
		listed[0].DueAt.Before(time.Now().AddDate(50, 0, 0)) {
		t.Errorf("the list is %+v, want a notice that doesn't become due", listed)
	}
	r.respondWith(nil)
	must.Value(s.RetryNotices(t.Context()))
	if n, err := sender(t, s, r.URL).sendBatch(t.Context()); n != 1 || err != nil {
		t.Errorf("after a retry, %d were accepted, error %v", n, err)
	}
}

// A webhook must not or can't reach these receivers.
func TestSender_Unreachable(t *testing.T) {
	public, err := NewSender(must.Value(memstore.New(nil)), "https://example.com", []string{newSecret}, nil)
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("a webhook arrived")
	}))
	defer r.Close()
	r.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	goneURL := "http://" + porttest.Reserve(t)
	private := sender(t, must.Value(memstore.New(nil)), r.URL)
	for _, c := range []struct {
		from      *Sender
		url, want string
	}{
		{public, r.URL, "127.0.0.1 isn't a public address"},
		{public, strings.Replace(r.URL, "127.0.0.1", "localhost", 1), "1 isn't a public address"}, // also by name
		{private, r.URL, "certificate"},
		{private, goneURL, "refused"},
	} {
		c.from.url = c.url + "/?token=hush"
		problem := c.from.post(t.Context(), c.from.endpoint, "", nil).problem
		if !strings.Contains(problem, c.want) || strings.Contains(problem, "hush") {
			t.Errorf("the problem with %s is %q, want %q", c.url, problem, c.want)
		}
	}
}

func TestLoopbackErrorsSayWhatToAllow(t *testing.T) {
	const hint = "allow_addresses: [127.0.0.1/32]"
	for receiver, want := range map[string]bool{
		"http://127.0.0.1:9/a": true, "http://localhost/a": true, "http://chat.example/a": false,
	} {
		if _, err := newHTTPClient(receiver, &SenderOptions{}); err == nil ||
			strings.Contains(err.Error(), hint) != want {
			t.Errorf("with %s, the error is %v", receiver, err)
		}
	}
	if err := checkAddress("127.0.0.1:443", nil); err == nil || !strings.Contains(err.Error(), hint) {
		t.Errorf("the error is %v", err)
	}
}

// No connection leaves this host: the checks come before the dial, and the proxy is the test's own.
func TestPlainHTTPNeedsAListedAddress(t *testing.T) {
	other := []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}
	for _, allowed := range [][]netip.Prefix{nil, {}, other} {
		_, err := newHTTPClient("http://192.0.2.1/hook", &SenderOptions{AllowAddresses: allowed})
		if !errors.Is(err, driver.ErrMisconfigured) {
			t.Errorf("with the list %v, the error is %v", allowed, err)
		}
	}
	for _, c := range []struct {
		scheme, address string
		want            bool
	}{{"http", "10.1.2.3:80", true}, {"http", "192.0.2.1:80", false}, {"https", "192.0.2.1:443", true}} {
		if err := checkDial(c.scheme, c.address, other); (err == nil) != c.want {
			t.Errorf("%+v: the error is %v", c, err)
		}
	}

	proxy := httptest.NewServer(http.NotFoundHandler())
	defer proxy.Close()
	loopback := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}
	for want, allowed := range map[bool][]netip.Prefix{true: loopback, false: other} {
		client, err := newHTTPClient("http://localhost/hook", &SenderOptions{AllowAddresses: allowed, Proxy: proxy.URL})
		if err != nil {
			t.Fatal(err)
		}
		response, err := client.Get("http://localhost/hook")
		if err == nil {
			response.Body.Close()
		}
		client.CloseIdleConnections()
		if (err == nil) != want {
			t.Errorf("through a proxy with the list %v, the error is %v", allowed, err)
		}
	}
}

func TestCheckAddress(t *testing.T) {
	allowed := []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16"), netip.MustParsePrefix("fd00::/64")}
	for address, want := range map[string]bool{
		"93.184.215.14:443": true, "[2606:2800:21f:cb07::1]:443": true, "[::ffff:93.184.215.14]:443": true,
		"10.1.2.3:443": true, "[::ffff:10.1.2.3]:443": true, "[fd00::1]:443": true,
		"10.2.2.3:443": false, "127.0.0.1:443": false, "169.254.169.254:80": false, "100.100.100.200:80": false, "172.31.0.1:80": false,
		"192.168.1.1:80": false, "0.0.0.0:80": false, "224.0.0.1:80": false, "255.255.255.255:80": false, "198.18.0.1:80": false,
		"[::1]:443": false, "[::]:443": false, "[::ffff:127.0.0.1]:443": false, "[fe80::1%eth0]:443": false, "[fd00:0:0:1::1]:443": false,
		"[ff02::1]:443": false, "[64:ff9b::7f00:1]:443": false, "[2002:7f00:1::]:443": false, "[2001::1]:443": false, "x": false,
	} {
		if err := checkAddress(address, allowed); (err == nil) != want {
			t.Errorf("%s: the error is %v, want accepted %v", address, err, want)
		}
	}
}

// Two senders share one SQLite file.
func TestSender_TwoSendersDeliverEachWebhookOnce(t *testing.T) {
	path, r := filepath.Join(t.TempDir(), "pawl.db"), newReceiver(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	want := map[string]int{}
	s := openSQLite(t, path)
	for range 100 {
		want["waiting_"+createOperation(t, s, driver.NeedsReconciliation, 0)] = 1
	}
	var running sync.WaitGroup
	for range 2 {
		other := sender(t, openSQLite(t, path), r.URL)
		running.Go(func() { other.Run(ctx) })
	}
	for arrived := 0; arrived < len(want); {
		<-r.changed
		r.mu.Lock()
		arrived = len(r.got)
		r.mu.Unlock()
	}
	for left := 1; left > 0; {
		listed, err := s.Notices(t.Context(), 10)
		if err != nil {
			t.Fatal(err)
		}
		left = len(listed)
	}
	stop()
	running.Wait()
	r.want(t, "from two senders", want)
}

// A sender stops while its receiver hangs. Another one resends the webhook without a delay.
func TestSender_InterruptedDeliveryIsResent(t *testing.T) {
	s, _ := newMemStore(t)
	r := newReceiver(t)
	r.respondWith(func(_ http.ResponseWriter, q *http.Request) { <-q.Context().Done() })
	id := "waiting_" + createOperation(t, s, driver.NeedsReconciliation, 0)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { sender(t, s, r.URL).Run(ctx); close(ended) }()
	<-r.changed
	stop()
	<-ended
	r.respondWith(nil)
	if n, err := sender(t, s, r.URL).sendBatch(t.Context()); n != 1 || err != nil {
		t.Errorf("%d were accepted, error %v", n, err)
	}
	r.want(t, "after a stop", map[string]int{id: 2})
}

// hangingStore is a store that hangs instead of recording that a webhook was accepted.
type hangingStore struct{ *sqlitestore.Store }

func (hangingStore) AnswerNotice(_ context.Context, _ driver.Notice, problem string, _ time.Duration) error {
	fmt.Printf("problem=%q\n", problem)
	select {} // until the process is killed
}

// TestSender_Killed kills a sender's process after the receiver accepted a webhook, and before the store knows that.
func TestSender_Killed(t *testing.T) {
	if path := needtest.Getenv("PAWL_TEST_STORE"); path != "" { // this is the other process
		sender(t, hangingStore{openSQLite(t, path)}, needtest.Getenv("PAWL_TEST_URL")).Run(t.Context())
	}
	path, r := filepath.Join(t.TempDir(), "pawl.db"), newReceiver(t)
	s := openSQLite(t, path)
	id := "waiting_" + createOperation(t, s, driver.NeedsReconciliation, 0)
	other := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestSender_Killed$")
	other.Env = append(os.Environ(), "PAWL_TEST_STORE="+path, "PAWL_TEST_URL="+r.URL)
	out, err := other.StdoutPipe()
	if err == nil {
		err = other.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Fscanf(out, "problem=\"\"\n"); err != nil {
		t.Fatalf("the other process didn't send the webhook: %v", err)
	}
	_ = other.Process.Kill()
	_ = other.Wait()
	r.want(t, "before the kill", map[string]int{id: 1})

	next := sender(t, s, r.URL)
	if n, err := next.sendBatch(t.Context()); n != 0 || err != nil {
		t.Errorf("before the lease ends, %d were sent, error %v", n, err)
	}
	if n, err := s.RetryNotices(t.Context()); n != 1 || err != nil { // or the test would wait for the end of the lease
		t.Errorf("%d are due again, error %v", n, err)
	}
	if n, err := next.sendBatch(t.Context()); n != 1 || err != nil {
		t.Errorf("%d were accepted, error %v", n, err)
	}
	r.want(t, "after the kill", map[string]int{id: 2})
}

func TestNewSender_RejectsInvalidArguments(t *testing.T) {
	s := must.Value(memstore.New(nil))
	local := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	for _, c := range []struct {
		store   driver.Store
		url     string
		secrets []string
		o       *SenderOptions
	}{
		{s, "http://hush.example", []string{newSecret}, nil},
		{s, "hush", []string{newSecret}, &SenderOptions{AllowAddresses: local}},
		{s, "https://a.example", nil, nil},
		{s, "https://a.example", []string{newSecret, ""}, nil},
		{s, "https://a.example", []string{"hush!"}, nil},
		{s, "https://a.example", []string{newSecret}, &SenderOptions{Events: []string{"wait"}}},
		{s, "https://a.example", []string{newSecret}, &SenderOptions{Console: "/console"}},
		{s, "https://a.example", []string{newSecret}, &SenderOptions{Approvals: &approvals.Desk{}}},
		{s, "https://a.example", []string{newSecret}, &SenderOptions{Proxy: "user:hush@proxy.example:3128"}},
		{s, "https://a.example", []string{newSecret}, &SenderOptions{Proxy: "ftp://user:hush@proxy.example"}},
		{s, "https://127.0.0.1/hush", []string{newSecret}, &SenderOptions{Proxy: "http://proxy.example"}},
	} {
		if _, err := NewSender(c.store, c.url, c.secrets, c.o); driver.ClassOf(err) != driver.ErrMisconfigured ||
			strings.Contains(err.Error(), "hush") {
			t.Errorf("%+v: the error is %v, want misconfigured", c, err)
		}
	}
}
