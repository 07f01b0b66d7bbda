package clients

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/idempotency"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/pawltest"
)

// stripeError writes the error format that stripe-node recognizes. That client treats any other JSON as a result.
func stripeError(w http.ResponseWriter, _ *http.Request, p idempotency.Problem) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(p.Status)
	details := map[string]string{"type": "idempotency_error", "code": p.Title, "message": p.Detail}
	_ = json.NewEncoder(w).Encode(map[string]any{"error": details})
}

// api is a server with the middleware. The header Trouble names a request, and says what goes wrong at its first try.
type api struct {
	*httptest.Server
	protected  http.Handler
	background sync.WaitGroup
	slowBegan  chan struct{}
	slowMayEnd chan struct{}

	mu      sync.Mutex
	tries   map[string]int
	actions map[string]int
}

func newAPI(t *testing.T) *api {
	a := &api{
		slowBegan: make(chan struct{}), slowMayEnd: make(chan struct{}),
		tries: map[string]int{}, actions: map[string]int{},
	}
	gate := pawltest.NewGate(t, &pawl.Config{Logger: slog.New(slog.DiscardHandler)}).Gate
	caller := func(*http.Request) pawl.Caller { return pawl.Caller{Principal: "alice"} }
	middleware := idempotency.New(gate, caller, &idempotency.Options{
		MaxBody: 64 << 20,
		Timeout: time.Minute,
		Hooks:   &idempotency.Hooks{Fingerprint: idempotency.Canonical, WriteError: stripeError},
	})
	a.protected = middleware(http.HandlerFunc(a.handle))
	t.Cleanup(a.background.Wait)
	a.Server = httptest.NewServer(http.HandlerFunc(a.injectFaults))
	t.Cleanup(a.Close)
	return a
}

func (a *api) add(counts map[string]int, name string, n int) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	counts[name] += n
	return counts[name]
}

// injectFaults is what happens between the client and the middleware.
func (a *api) injectFaults(w http.ResponseWriter, r *http.Request) {
	trouble := r.Header.Get("Trouble")
	try := a.add(a.tries, trouble, 1)
	switch {
	case trouble == "lost" && try == 1:
		a.protected.ServeHTTP(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	case trouble == "slow" && try == 1: // a load balancer gives up while the handler runs
		body, _ := io.ReadAll(r.Body)
		detached := r.Clone(context.Background())
		detached.Body = io.NopCloser(bytes.NewReader(body))
		a.background.Go(func() { a.protected.ServeHTTP(httptest.NewRecorder(), detached) })
		<-a.slowBegan
		w.WriteHeader(http.StatusGatewayTimeout)
	case trouble == "slow" && try == 2:
		a.protected.ServeHTTP(w, r)
		close(a.slowMayEnd)
		a.background.Wait()
	default:
		a.protected.ServeHTTP(w, r)
	}
}

func (a *api) handle(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		http.ServeFile(w, r, "upload.html")
		return
	}
	trouble := r.Header.Get("Trouble")
	if trouble == "busy" && a.add(a.tries, trouble, 0) == 1 {
		idempotency.NotSent(r.Context())
		w.Header().Set("Retry-After", "1")
		http.Error(w, `{"error": {"code": "busy"}}`, http.StatusServiceUnavailable)
		return
	}
	n := a.add(a.actions, trouble, 1)
	switch trouble {
	case "error":
		http.Error(w, `{"error": {"code": "broken"}}`, http.StatusInternalServerError)
		return
	case "panic":
		panic(http.ErrAbortHandler)
	case "slow":
		close(a.slowBegan)
		select {
		case <-a.slowMayEnd:
		case <-r.Context().Done():
		}
	case "upload":
		file, _, err := r.FormFile("file")
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		defer file.Close()
	}
	fmt.Fprintf(w, `{"id": "action %d"}`, n)
}

// wantTries compares how often each request came. Each must have acted once.
func (a *api) wantTries(t *testing.T, want map[string]int) {
	t.Helper()
	for name, tries := range want {
		got, actions := a.add(a.tries, name, 0), a.add(a.actions, name, 0)
		if got != tries || actions != 1 {
			t.Errorf("%s: %d tries made %d actions; want %d tries, and one action", name, got, actions, tries)
		}
	}
}

// run returns the output of a program. It gets no proxy and no configuration from the environment.
func run(t *testing.T, env []string, name string, args ...string) string {
	t.Helper()
	c := exec.CommandContext(t.Context(), name, args...)
	c.Env = append(env, "PATH="+os.Getenv("PATH"), "SystemRoot="+os.Getenv("SystemRoot"), "HOME="+t.TempDir())
	var stderr bytes.Buffer
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", name, err, out, &stderr)
	}
	return string(out)
}

func need(t *testing.T, program string) {
	needtest.SecondTier(t, needtest.Languages)
	needtest.Programs(t, program)
	t.Parallel()
}

func TestStripeNodeRetriesActOnce(t *testing.T) {
	need(t, "node")
	dir, err := filepath.Abs(filepath.Join(cmp.Or(needtest.Getenv("PAWL_CACHE"), "../../.cache"), "clients"))
	must.Succeed(t, err)
	if _, err := os.Stat(filepath.Join(dir, "installed")); err != nil {
		needtest.Missing(t, "stripe-node isn't installed; run make setup")
	}
	a := newAPI(t)
	_, port, err := net.SplitHostPort(a.Listener.Addr().String())
	must.Succeed(t, err)
	var got map[string]string
	out := run(t, []string{"NODE_PATH=" + filepath.Join(dir, "node_modules")}, "node", "stripe.cjs", port)
	must.Succeed(t, json.Unmarshal([]byte(out), &got))
	want := map[string]string{
		"lost":   "action 1, replayed",
		"busy":   "action 1",
		"slow":   "action 1, replayed",
		"error":  "StripeAPIError 500: broken",
		"panic":  "StripeAPIError 500: outcome unknown",
		"reused": "StripeAPIError 422: key reused",
		"upload": "action 1, replayed",
	}
	if diff := gocmp.Diff(want, got); diff != "" {
		t.Errorf("the calls ended differently (-want +got):\n%s", diff)
	}
	a.wantTries(t, map[string]int{"lost": 2, "busy": 2, "slow": 3, "error": 3, "panic": 3, "reused": 2, "upload": 2})
}

func TestCurlRetriesActOnce(t *testing.T) {
	need(t, "curl")
	invoice := filepath.Join(t.TempDir(), "invoice.txt")
	// large enough for Expect: 100-continue
	must.Succeed(t, os.WriteFile(invoice, bytes.Repeat([]byte("book"), 1<<19), 0o600))
	for trouble, c := range map[string]struct {
		commands, tries int
		want            string
	}{
		"lost":   {commands: 1, tries: 2, want: "200"},
		"busy":   {commands: 1, tries: 2, want: "200"},
		"slow":   {commands: 1, tries: 3, want: "200"},
		"panic":  {commands: 1, tries: 3, want: "500"},
		"upload": {commands: 2, tries: 2, want: "200"},
	} {
		t.Run(trouble, func(t *testing.T) {
			t.Parallel()
			a := newAPI(t)
			for range c.commands {
				// Only --fail with --retry-all-errors makes curl retry after a 409 or a closed connection.
				args := []string{
					"--disable", "--silent", "--show-error", "--retry", "2", "--retry-delay", "1", "--retry-all-errors",
					"--header", "Idempotency-Key: k", "--header", "Trouble: " + trouble, "--form", "file=@" + invoice,
					"--output", filepath.Join(t.TempDir(), "response"), "--write-out", "%{http_code}", a.URL,
				}
				if c.want == "200" {
					args = append(args, "--fail")
				}
				if got := run(t, nil, "curl", args...); got != c.want {
					t.Errorf("got the status %s", got)
				}
			}
			a.wantTries(t, map[string]int{trouble: c.tries})
		})
	}
}

// A browser gives each upload a new boundary, even of the same FormData.
func TestBrowserUploadRetryActsOnce(t *testing.T) {
	if !needtest.Long() {
		t.Skip("starts Chromium; set PAWL_LONG=1")
	}
	need(t, "chromium")
	a := newAPI(t)
	page := run(t, nil, "chromium", "--headless", "--no-sandbox",
		"--disable-background-networking", "--no-proxy-server",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir="+t.TempDir(), "--dump-dom", a.URL)
	if want := "<p>200 null; 200 true; 422 null; </p>"; !strings.Contains(page, want) {
		t.Errorf("the page lacks %q:\n%s", want, page)
	}
	a.wantTries(t, map[string]int{"upload": 3})
}
