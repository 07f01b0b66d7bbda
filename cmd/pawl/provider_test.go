package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// billingSystem is the provider of the guide. It ignores keys, so that each repeated call shows.
type billingSystem struct {
	sync.Mutex
	credits []map[string]string
	down    bool // it performs calls, but sends no response
}

func (b *billingSystem) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.Lock()
	defer b.Unlock()
	status, body := http.StatusOK, any(map[string]any{"credits": b.credits})
	credit := map[string]string{"id": "cr_1", "status": "paid", "account": "A-1187"}
	if r.Header.Get("Authorization") != "Bearer the-key-of-your-sandbox" {
		status = http.StatusUnauthorized
	} else if r.URL.Path == "/accounts/A-1187/credits" && json.NewDecoder(r.Body).Decode(&credit) == nil {
		status, body, b.credits = http.StatusCreated, credit, append(b.credits, credit)
	}
	if b.down {
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}

func (b *billingSystem) setDown(down bool) (credits int) {
	b.Lock()
	defer b.Unlock()
	b.down = down
	return len(b.credits)
}

// TestProvidersGuide does what the page says, and then goes on with its server.
func TestProvidersGuide(t *testing.T) {
	t.Parallel()
	billing := &billingSystem{}
	provider := httptest.NewServer(billing)
	defer provider.Close()
	d := &deployment{T: t, dir: t.TempDir()}
	d.setenv("PAWL_LISTEN", "127.0.0.1:0")
	files, output := map[string]string{}, ""
	for _, step := range append(pageSteps(t, "../guides/providers.md"), pageSteps(t, "../guides/webhooks.md")...) {
		switch text := step[1]; {
		case step[0] == "yaml":
			name := regexp.MustCompile(`\w+\.yaml`).FindString(text)
			files[name] += regexp.MustCompile(`host: .*`).ReplaceAllString(text, "host: "+provider.URL)
			d.write(name, files[name])
		case strings.TrimSpace(text) == "pawl serve":
			d.start()
		default:
			output += d.run(strings.ReplaceAll(text, "http://127.0.0.1:7295", d.url))
		}
	}
	wantContains := func(got, want string) {
		t.Helper()
		if !strings.Contains(got, want) {
			t.Fatalf("want %s in:\n%s", want, got)
		}
	}
	for _, shown := range regexp.MustCompile("(?s)```text(.*?)```").
		FindAllStringSubmatch(read(t, "../../docs/guides/providers.md"), -1) {
		wantContains(output, strings.ReplaceAll(shown[1], "\n   ", "\n"))
	}
	wantContains(output, `"result":"cr_1"`)

	curl := func(rest string) string {
		return d.run(`curl -s -H "Authorization: Bearer $(cat support-app.token)" -H "Pawl-Principal: alice" ` +
			d.url + rest)
	}
	const request = ` -d '{"under": {"key": "k"}, ` +
		`"intent": {"kind": "credit.create", "details": {"account": "A-1187", "amount": "1.00"}}}'`
	const noTasks = "itself, so it has no tasks"
	wantContains(curl(`/v1/operations -d '{"under": {"grant": "ticket-42"}}'`), `"result":"cr_1"`)
	wantContains(curl("/v1/tasks"+request), noTasks)
	wantContains(curl(`/v1/tasks/recover -d '{"kinds": ["credit.create"], "limit": 1}'`), noTasks)
	wantContains(curl(`/v1/tasks/recover -d '{"kinds": ["credit.create", "other"], "limit": 1}'`), "[]")
	wantContains(d.run("! pawl task recover --kind credit.create"), noTasks)

	billing.setDown(true)
	lost := curl("/v1/operations" + request)
	wantContains(lost, `"status":"unknown"`)
	billing.setDown(false)
	wantContains(curl("/v1/operations/"+regexp.MustCompile(`[0-9a-f-]{36}`).FindString(lost)+"?wait=60s"),
		`"status":"succeeded"`)
	if n := billing.setDown(false); n != 2 {
		t.Errorf("two operations made %d credits", n)
	}

	editCommand := func(edit string) string { return "sed '" + edit + "' billing.yaml > other.yaml; " }
	wantContains(d.run(editCommand("s/ Idempotency-Key:/ Request-Id:/")+"! pawl provider test other.yaml 2>&1"),
		"doesn't send {{operation_id}} in headers")
	wantContains(d.run(editCommand("/idempotency_key/d")+"pawl provider test other.yaml 2>&1"),
		"set request.idempotency_key")

	wantContains(d.run("rm billing.key; ! pawl check"), "billing.key")
	d.write("pawl.yaml", strings.Replace(files["pawl.yaml"], "billing.yaml", "billing.yaml\n    call_timeout: 5s", 1))
	wantContains(d.run("! pawl check"), "move call_timeout")
}

// The requester only submits the request. The server calls the provider after the approval.
func TestServerCallsProviderAfterApproval(t *testing.T) {
	t.Parallel()
	file := pageSteps(t, "../guides/providers.md")[0][1]
	billing := &billingSystem{}
	provider := httptest.NewServer(billing)
	defer provider.Close()
	d := &deployment{T: t, dir: t.TempDir()}
	d.write("billing.yaml", regexp.MustCompile(`host: .*`).ReplaceAllString(file, "host: "+provider.URL))
	d.write("billing.key", "the-key-of-your-sandbox")
	d.write("alice", "the-long-token-of-alice")
	d.write("bob", "the-long-token-of-bob")
	d.write("pawl.yaml", `{store: "sqlite:pawl.db", listen: "127.0.0.1:0",
  kinds: {credit.create: {provider_file: billing.yaml}}, approvals: [{kind: credit.create}],
  credentials: {alice: {token_file: alice, principal: alice, rights: [execute]}, bob: {token_file: bob, principal: bob, rights: [approve]}}}`)
	d.start()
	curlAs := func(name, rest string) string {
		return d.run(`curl -s -H "Authorization: Bearer $(cat ` + name + `)" ` + d.url + rest)
	}
	const ask = `/v1/approvals -d '{"id": "t", ` +
		`"intent": {"kind": "credit.create", "details": {"account": "A-1187", "amount": "1.00"}}}'`
	if got := curlAs("alice", strings.Replace(ask, "A-1187", "../A", 1)); !strings.Contains(got,
		"fit the provider file") {
		t.Fatalf("a request that can never run got %s", got)
	}
	curlAs("alice", ask)
	seen := regexp.MustCompile(`"seen":"[^"]*"`).FindString(curlAs("bob", "/v1/approvals/t"))
	got := curlAs("bob", `/v1/answers -d '{`+seen+`, "approve": true}'`)
	for end := time.Now().Add(time.Minute); !strings.Contains(got, `"succeeded"`) && time.Now().Before(end); {
		time.Sleep(100 * time.Millisecond)
		got = curlAs("alice", "/v1/approvals/t")
	}
	if n := billing.setDown(false); n != 1 || !strings.Contains(got, `"succeeded"`) {
		t.Errorf("the provider has %d credits, and the request is %s", n, got)
	}
}

// The test runs the shipped provider file and the sample webhook of deploy/pawl.yaml, from an expired key to Stripe's
// event.
func TestShippedStripeFileSettlesRefund(t *testing.T) {
	t.Parallel()
	needtest.Programs(t, "sh", "curl")
	const secret = "whsec_" + "made-up-for-this-test"
	refund := func(status, operation string) string {
		const form = `{"id": "re_1", "object": "refund", "amount": 2500, "currency": "usd", "payment_intent": "pi_1",
			"status": %q, "metadata": {"operation": %q}}`
		return fmt.Sprintf(form, status, operation)
	}
	stripe := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "Bearer the-new-key":
			http.Error(w, `{"error": {"type": "invalid_request_error", "code": "api_key_expired"}}`,
				http.StatusUnauthorized)
		case r.Method == http.MethodPost:
			fmt.Fprint(w, refund("pending", r.PostFormValue("metadata[operation]")))
		default: // so that only the webhook can tell
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer stripe.Close()
	sample := regexp.MustCompile(`(?m)^#webhooks:\n#  payments:.*\n(#    .*\n)+`).
		FindString(read(t, "../../deploy/pawl.yaml"))
	sample = strings.ReplaceAll(regexp.MustCompile(`(?m)^#`).ReplaceAllString(sample, ""), "secrets/", "")
	d := &deployment{T: t, dir: t.TempDir()}
	d.write("stripe.yaml",
		strings.Replace(read(t, "../../deploy/providers/stripe-refund.yaml"), "https://api.stripe.com", stripe.URL, 1))
	d.write("stripe.key", "the-old-key")
	d.write("payments-webhook", secret)
	d.write("alice", "the-long-token-of-alice")
	d.write("pawl.yaml", `store: "sqlite:pawl.db"
listen: "127.0.0.1:0"
kinds: {refund.create: {provider_file: stripe.yaml}}
credentials: {alice: {token_file: alice, principal: alice, rights: [execute]}}
`+sample)
	d.start()
	pollUntil := func(want, rest string) (got string) {
		t.Helper()
		for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			if got = d.run(`curl -s -H "Authorization: Bearer $(cat alice)" ` +
				d.url + rest); strings.Contains(got, want) {
				return got
			}
		}
		t.Fatalf("want %s in %s", want, got)
		return ""
	}
	const request = `/v1/operations -d '{"under": {"key": "k"},
		"intent": {"kind": "refund.create", "details": {"payment_intent": "pi_1", "amount": 2500}}}'`
	id := regexp.MustCompile(`[0-9a-f-]{36}`).FindString(pollUntil("401 (code api_key_expired)", request))
	d.write("stripe.key", "the-new-key")
	pollUntil("the provider's ID is re_1", request)

	event := `{"type": "refund.updated", "data": {"object": ` + refund("succeeded", id) + `}}`
	now := fmt.Sprint(time.Now().Unix())
	signature := hmac.New(sha256.New, []byte(secret))
	signature.Write([]byte(now + "." + event))
	d.write("event", event)
	d.run(fmt.Sprintf(`curl -sf -H "Stripe-Signature: t=%s,v1=%x" --data-binary @event %s/webhooks/payments`,
		now, signature.Sum(nil), d.url))
	pollUntil(`"result":"re_1"`, request)
}

func TestRetainKeysWarnsIfTheProviderRemembersOperations(t *testing.T) {
	t.Parallel()
	const file = `
host: https://billing.example.com
example: {to: A}
request: {path: "/{{operation_id}}", idempotency_key: none, json: {to: "{{details.to}}"}, succeeded: [201]}
record: {status: none, result: id, details: {to: to}}
`
	d := newGuideDir(t)
	d.write("a.yaml", file)
	d.write("b.yaml", file+`lookup: {path: "/{{operation_id}}", absent: [404]}`)
	d.write("pawl.yaml", `
store: sqlite:pawl.db
credentials: {bob: {token_file: bob.token, rights: [audit]}}
kinds: {plain: {provider_file: a.yaml}, finds: {provider_file: b.yaml}}`)
	d.run("pawl migrate --create")
	for args, want := range map[string]bool{
		"finds 24h": true, "unlisted 24h": true, "finds 0": false, "plain 24h": false, "http.request 24h": false,
	} {
		if out := d.run("pawl retain-keys " + args); strings.Contains(out, "same operation ID") != want {
			t.Errorf("retain-keys %s printed:\n%s", args, out)
		}
	}
}
