package sdk

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/remote"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/porttest"
)

// A shop is a running example, with its own Pawl server and billing provider.
type shop struct {
	*testing.T
	tools
	example example
	server  *server
	billing *billing
	app     *program
	url     string

	database string // the path of the example's own tables
}

func (r *harness) newShop(t *testing.T, e example) *shop {
	return r.newShopWith(t, e, "## Configure the server")
}

// newShopWith starts an example with the configuration that follows a heading of the guide.
func (r *harness) newShopWith(t *testing.T, e example, heading string) *shop {
	s := &shop{T: t, tools: r.tools, example: e, server: r.productionServer(t, heading), billing: &billing{}}
	s.billing.listen(t, porttest.Reserve(t))
	s.database = filepath.Join(t.TempDir(), "shop.db")
	s.example.env = append(r.env(), "PAWL_SERVER="+s.server.url(), "PAWL_TOKEN="+appToken,
		"BILLING_URL="+s.billing.URL, "PORT=0", "SHOP_DB="+s.database)
	s.startApp()
	return s
}

// productionServer starts a server with a documented configuration. It keeps its address when it restarts.
func (r *harness) productionServer(t *testing.T, heading string) *server {
	_, section, _ := strings.Cut(readWebServiceGuides(t), heading)
	config := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(section)[1]
	s := &server{binary: r.binary, dir: t.TempDir()}
	write := func(name, text string) {
		must.Succeed(t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
	}
	write("shop.token", appToken)
	write("bob.token", adminToken)
	write("carol.token", "carol-"+adminToken)
	write("pawl.yaml", config+"listen: "+porttest.Reserve(t))
	r.run(t, s.dir, nil, r.binary, "migrate", "--create", "--config", "pawl.yaml")
	must.Succeed(t, s.start())
	t.Cleanup(s.kill)
	return s
}

func (s *shop) startApp() {
	var err error
	s.app, err = start(s.Context(), s.example.language)
	must.Succeed(s.T, err)
	s.Cleanup(s.app.kill)
	s.url = s.awaitLog(`running on (http://\S+)\s`)[1]
}

// await polls until observe returns a match for pattern, and returns the submatches.
func (s *shop) await(pattern string, observe func() string) []string {
	s.Helper()
	for limit, tick := time.Now().Add(90*time.Second), time.Tick(50*time.Millisecond); ; <-tick {
		got := observe()
		if match := regexp.MustCompile(pattern).FindStringSubmatch(got); match != nil {
			return match
		}
		if time.Now().After(limit) {
			s.Fatalf("got %s, want %s\n%s", got, pattern, &s.app.log)
		}
	}
}

func (s *shop) awaitLog(pattern string) []string {
	s.Helper()
	return s.await(pattern, s.app.log.String)
}

// awaitRecords waits until order 17's refund has a status and a reason, and the order has a refunded amount.
func (s *shop) awaitRecords(pattern string) {
	s.Helper()
	db := must.Value(sql.Open("sqlite", s.database+"?_pragma=busy_timeout(10000)"))
	defer db.Close()
	s.await("^"+pattern+"$", func() (got string) {
		const query = "SELECT status || ' ' || coalesce(reason, '') || ' ' || coalesce(refunded, '') " +
			"FROM refunds JOIN orders ON orders.id = order_id WHERE order_id = '17'"
		if err := db.QueryRowContext(s.Context(), query).Scan(&got); err != nil {
			return err.Error()
		}
		return got
	})
}

// send returns the response as "STATUS RETRY-AFTER BODY", or the error.
func (s *shop) send(user, route, body string) string {
	return s.sendWith(http.MethodPost, user, route, body)
}

func (s *shop) sendWith(method, user, route, body string) string {
	request, _ := http.NewRequestWithContext(s.Context(), method, s.url+route, strings.NewReader(body))
	request.Header = http.Header{"Content-Type": {"application/json"}, "X-User": {user}}
	request.Close = true
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("%d %s %s", response.StatusCode, response.Header.Get("Retry-After"), text)
}

// post requests a refund. Like a real caller, it retries after 503, which a busy machine can cause.
func (s *shop) post(user, route, amount string) (got string) {
	for range 20 {
		if got = s.send(user, route, `{"amount": "`+amount+`"}`); !strings.HasPrefix(got, "503") {
			break
		}
	}
	return got
}

func (s *shop) want(got, pattern string) {
	s.Helper()
	if !regexp.MustCompile("^" + pattern).MatchString(got) {
		s.Fatalf("got %s, want %s\n%s", got, pattern, &s.app.log)
	}
}

func (s *shop) awaitResponse(route, amount, pattern string) {
	s.Helper()
	s.await("^"+pattern, func() string { return s.post("alice", route, amount) })
}

// decide approves or denies a revision of order 17's refund, as bob.
func (s *shop) decide(revision int, approve bool) {
	s.Helper()
	bob, err := remote.New(s.server.url(), adminToken, &http.Client{}, nil)
	must.Succeed(s.T, err)
	review, err := bob.Review(s.Context(), correctionName(revision), nil)
	must.Succeed(s.T, err)
	_, err = bob.Answer(s.Context(), api.Answer{Seen: review.Seen, Approve: &approve, Why: "checked"})
	must.Succeed(s.T, err)
}

// billing is the examples' provider. It doesn't deduplicate, so each call is another refund.
type billing struct {
	*httptest.Server

	mu    sync.Mutex
	calls []map[string]string
	fault http.HandlerFunc // if set, it responds to calls, and lookups find nothing

	hangAfter int // if set, later calls get no response
}

func (b *billing) listen(t *testing.T, address string) {
	listener, err := net.Listen("tcp", address)
	must.Succeed(t, err)
	b.Server = &httptest.Server{Listener: listener, Config: &http.Server{Handler: b}}
	b.Start()
	t.Cleanup(b.Close)
}

func (b *billing) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	call := map[string]string{"id": refundID, "status": "succeeded", "key": r.Header.Get("Idempotency-Key")}
	body, err := io.ReadAll(r.Body)
	if err != nil { // the service was killed between the headers and the body, so there is nothing to pay
		http.Error(w, "the request is incomplete", http.StatusBadRequest)
		return
	}
	_ = json.Unmarshal(body, &call) // a lookup has no body
	b.mu.Lock()
	if r.Method == http.MethodPost {
		b.calls = append(b.calls, call)
	}
	calls, fault := b.calls, b.fault
	hangs := b.hangAfter > 0 && len(calls) > b.hangAfter
	b.mu.Unlock()
	found := slices.IndexFunc(calls, func(c map[string]string) bool { return c["key"] == path.Base(r.URL.Path) })
	switch {
	case r.Method == http.MethodPost && hangs:
		<-r.Context().Done()
	case r.Method == http.MethodPost && fault != nil:
		fault(w, r)
	case r.Method == http.MethodPost:
		w.WriteHeader(http.StatusCreated)
		_ = json.NewEncoder(w).Encode(call)
	case found >= 0 && fault == nil:
		_ = json.NewEncoder(w).Encode(calls[found])
	default:
		http.NotFound(w, r)
	}
}

func (b *billing) setFault(fault http.HandlerFunc) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fault = fault
}

// amounts returns the amount of each call, separated by spaces.
func (b *billing) amounts() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var amounts []string
	for _, call := range b.calls {
		amounts = append(amounts, call["amount"])
	}
	return strings.Join(amounts, " ")
}

func respondWith(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "/refunds")
		w.WriteHeader(status)
	}
}

func resetConnection(w http.ResponseWriter, _ *http.Request) {
	connection, _, _ := http.NewResponseController(w).Hijack()
	_ = connection.(*net.TCPConn).SetLinger(0)
	_ = connection.Close()
}

// correctionName returns the stored ID of a correction of order 17. Zero is the first request.
func correctionName(number int) string { return rules.RevisionName("refund-17", number+1) }
