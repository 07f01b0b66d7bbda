package providerfile

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

const payPalFile = "testdata/paypal-refund.yaml"

// payPal is a mock of PayPal's refunds. It follows the documents that payPalFile cites, and knows nothing of that file.
type payPal struct {
	mu sync.Mutex
	payPalState
}

type payPalState struct {
	status        string // of all refunds
	rateLimitNext int    // so many of the next requests get 429
	dropNext      int    // so many of the next responses to a refund are lost
	token         string // the one that is valid

	tokensIssued int
	refundCalls  int
	refunds      []object
	byKey        map[string]object
}

func (m *payPal) change(do func(*payPalState)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do(&m.payPalState)
}

func (m *payPal) state() (s payPalState) {
	m.change(func(now *payPalState) { s = *now })
	return s
}

func payPalError(w http.ResponseWriter, status int, name, issue string) {
	body := object{"name": name, "message": "Free text.", "debug_id": "90957fca61718"}
	if issue != "" {
		body["details"] = []object{{"issue": issue, "description": "Free text."}}
	}
	sendJSON(w, status, body)
}

func (m *payPal) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	route := r.Method + " " + r.URL.Path
	switch {
	case route == "POST /v1/oauth2/token":
		m.issueToken(w, r)
	case m.token == "" || r.Header.Get("Authorization") != "Bearer "+m.token:
		payPalError(w, 401, "AUTHENTICATION_FAILURE", "")
	case m.rateLimitNext > 0:
		m.rateLimitNext--
		payPalError(w, 429, "RATE_LIMIT_REACHED", "")
	case route == "POST /v2/payments/captures/2GG279541U471931P/refund":
		m.refund(w, r)
	case route == "GET /v2/payments/refunds/1JU08902781691411" && m.refunds != nil:
		m.writeRefund(w, 200, m.refunds[0], true)
	default:
		payPalError(w, 404, "RESOURCE_NOT_FOUND", "INVALID_RESOURCE_ID")
	}
}

func (m *payPal) issueToken(w http.ResponseWriter, r *http.Request) {
	id, secret, _ := r.BasicAuth()
	if id != "CLIENT-ID" || secret != "the-secret" || r.PostFormValue("grant_type") != "client_credentials" {
		sendJSON(w, 401, object{"error": "invalid_client", "error_description": "Free text."})
		return
	}
	m.tokensIssued++
	m.token = fmt.Sprint("A21-", m.tokensIssued)
	sendJSON(w, 200, object{"access_token": m.token, "token_type": "Bearer", "expires_in": 9 * 3600})
}

// refund refunds a part of one payment of 100.00 USD.
func (m *payPal) refund(w http.ResponseWriter, r *http.Request) {
	m.refundCalls++
	var refund object
	_ = json.NewDecoder(r.Body).Decode(&refund)
	amount, _ := refund["amount"].(object)
	value, err := strconv.ParseFloat(fmt.Sprint(amount["value"]), 64)
	key, fullRecord := r.Header.Get("PayPal-Request-Id"), r.Header.Get("Prefer") == "return=representation"
	note, hasNote := refund["note_to_payer"]
	switch {
	case m.byKey[key] != nil:
		m.writeRefund(w, 200, m.byKey[key], fullRecord)
	case err != nil || hasNote && (note == nil || note == ""):
		payPalError(w, 400, "INVALID_REQUEST", "INVALID_PARAMETER_SYNTAX")
	case value > 100:
		payPalError(w, 422, "UNPROCESSABLE_ENTITY", "REFUND_AMOUNT_EXCEEDED")
	default:
		refund["id"] = fmt.Sprint("1JU0890278169141", len(m.refunds)+1)
		amount["value"] = fmt.Sprintf("%.2f", value)
		m.refunds = append(m.refunds, refund)
		if key != "" {
			m.byKey[key] = refund
		}
		if m.dropNext > 0 {
			m.dropNext--
			panic(http.ErrAbortHandler)
		}
		m.writeRefund(w, 201, refund, fullRecord)
	}
}

func (m *payPal) writeRefund(w http.ResponseWriter, status int, refund object, fullRecord bool) {
	if !fullRecord {
		refund = object{"id": refund["id"]}
	}
	refund["status"] = m.status
	delete(refund, "status_details")
	if m.status == "PENDING" || m.status == "FAILED" {
		refund["status_details"] = object{"reason": "ECHECK"}
	}
	sendJSON(w, status, refund)
}

func startPayPal(t *testing.T, s payPalState) (*fixture, *payPal) {
	s.byKey = map[string]object{}
	m := &payPal{payPalState: s}
	return newFixture(t, copyEdited(t, payPalFile), m.ServeHTTP), m
}

func refundOf(value string) string {
	return `{"capture": "2GG279541U471931P", "amount": {"value": "` + value + `", "currency_code": "USD"}}`
}

func TestPayPalRefundsReachExpectedOutcomes(t *testing.T) {
	const id = "1JU08902781691411"
	const succeeded, failed, unknown, admitted = pawl.StatusSucceeded, pawl.StatusFailed,
		pawl.StatusUnknown, pawl.StatusAdmitted
	for name, c := range map[string]struct {
		mock      payPalState
		details   string
		first     pawl.Status // the expected status after Execute
		firstText string      // a part of the expected result or reason
		later     string      // the status of the refund after the first response
		last      pawl.Status // the expected status after recovery
		lastText  string
		refunds   int
	}{
		"success":               {first: succeeded, firstText: id, last: succeeded, refunds: 1},
		"success without note":  {details: refundOf("1.00"), first: succeeded, firstText: id, last: succeeded, refunds: 1},
		"refusal":               {details: refundOf("100.01"), first: failed, firstText: "422 (code REFUND_AMOUNT_EXCEEDED)", last: failed},
		"rate limit":            {mock: payPalState{rateLimitNext: 3}, first: admitted, firstText: "429 (code RATE_LIMIT_REACHED)", last: succeeded, refunds: 1},
		"rate limit, a refusal": {mock: payPalState{rateLimitNext: 1}, details: refundOf("100.01"), first: admitted, last: failed, lastText: "EXCEEDED"},
		"lost response":         {mock: payPalState{dropNext: 1}, first: unknown, last: succeeded, lastText: id, refunds: 1},
		"pending": {
			mock: payPalState{status: "PENDING"}, details: refundOf("10.5"), first: unknown,
			firstText: "pending, with the status PENDING (code ECHECK); the provider's ID is " + id,
			last:      succeeded, lastText: id, refunds: 1,
		},
		"pending, and then failed": {
			mock: payPalState{status: "PENDING"}, first: unknown, later: "FAILED",
			last: failed, lastText: "status FAILED (code ECHECK); the provider's ID is " + id, refunds: 1,
		},
		"lost response, and pending": {
			mock: payPalState{status: "PENDING", dropNext: 1}, first: unknown, last: succeeded, lastText: id,
			refunds: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if c.mock.status == "" {
				c.mock.status = "COMPLETED"
			}
			r, m := startPayPal(t, c.mock)
			r.want(r.execute("k", c.details), c.first, c.firstText)
			r.restart()
			r.recoverIn(time.Minute)
			m.change(func(s *payPalState) { s.status = cmp.Or(c.later, "COMPLETED") })
			r.want(r.recoverAll(), c.last, c.lastText)
			if s := m.state(); len(s.refunds) != c.refunds || s.tokensIssued != 1 {
				t.Errorf("PayPal made %d refunds and %d tokens, want %d and 1",
					len(s.refunds), s.tokensIssued, c.refunds)
			}
			for _, private := range []string{ // [S2]
				"Free text", "A21-", "the-secret", id, "RATE_LIMIT", "level=ERROR",
			} {
				if strings.Contains(r.log.String(), private) {
					t.Errorf("the log has %q:\n%s", private, r.log.String())
				}
			}
		})
	}
}

// TestPendingForDays: lookups use the provider's ID, keep it through their failures, and make no further call [G5, G7].
func TestPendingForDays(t *testing.T) {
	const providerIDText = "the provider's ID is 1JU08902781691411"
	r, m := startPayPal(t, payPalState{status: "PENDING"})
	r.execute("k", "")
	r.want(r.recoverIn(72*time.Hour), pawl.StatusUnknown, "pending", providerIDText)
	m.change(func(s *payPalState) { s.rateLimitNext = 1 })
	r.want(r.recoverIn(time.Hour), pawl.StatusUnknown, "429", providerIDText)
	r.want(r.recoverIn(time.Hour), pawl.StatusUnknown, "pending", providerIDText)

	m.change(func(s *payPalState) { s.rateLimitNext = 2 })
	r.recoverIn(time.Hour)
	r.want(r.recoverIn(time.Hour), pawl.StatusNeedsReconciliation, "lookups still fail", providerIDText)
	m.change(func(s *payPalState) { s.status = "COMPLETED" })
	r.restart() // a new gate looks up the waiting operations immediately
	r.want(r.recoverIn(0), pawl.StatusSucceeded)
	if calls := m.state().refundCalls; calls != 1 {
		t.Errorf("PayPal got %d calls", calls)
	}
}

func TestTokenEndsEarly(t *testing.T) {
	r, m := startPayPal(t, payPalState{status: "COMPLETED"})
	r.execute("first", "")
	m.change(func(s *payPalState) { s.token = "" })
	must.Value(r.provider.accessToken(t.Context())).fetchedAt = time.Now().Add(-time.Hour)
	r.want(r.execute("second", ""), pawl.StatusAdmitted, "401")
	r.want(r.recoverIn(time.Minute), pawl.StatusSucceeded)
	if s := m.state(); s.tokensIssued != 2 || len(s.refunds) != 2 || r.authAlerts() != 0 {
		t.Errorf("%d tokens, %d refunds, and %d alarms; want 2, 2, and none",
			s.tokensIssued, len(s.refunds), r.authAlerts())
	}
}

// TestNewTokenIsRejected: the provider gives tokens, but accepts none.
func TestNewTokenIsRejected(t *testing.T) {
	r := newFixture(t, copyEdited(t, payPalFile),
		newScript(respond(200, `{"access_token": "t"}`), respond(401, "{}")).ServeHTTP)
	r.want(r.execute("k", ""), pawl.StatusAdmitted, "401", "an operator must")
	if r.authAlerts() != 1 {
		t.Errorf("want one alarm in:\n%s", r.log.String())
	}
}

func TestWrongClientSecret(t *testing.T) {
	r, _ := startPayPal(t, payPalState{status: "COMPLETED"})
	write(t, r.provider.file.OAuth.ClientSecretFile, "an-old-secret")
	r.want(r.execute("k", ""), pawl.StatusAdmitted, "401 (code invalid_client)", "an operator must")
	if r.authAlerts() != 1 || strings.Contains(r.log.String(), "Free text") {
		t.Errorf("want one alarm, without the provider's text:\n%s", r.log.String())
	}
	write(t, r.provider.file.OAuth.ClientSecretFile, "the-secret")
	r.want(r.recoverIn(time.Minute), pawl.StatusSucceeded)
}
