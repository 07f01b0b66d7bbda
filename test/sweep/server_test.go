package sweep

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
	"github.com/pawl-go/pawl/internal/testkit/servetest"
)

const (
	requesterToken = "alice-0123456789abcdef0123456789abcdef"
	approverToken  = "bob-0123456789abcdef0123456789abcdef"
)

// The kinds of action.
const (
	clientKind   = "credit.create" // requires approval, and the client calls the provider
	serverKind   = "credit.server" // requires approval, and the server calls the provider
	expiringKind = "credit.expiring"
	keyedKind    = "credit.keyed" // runs under an idempotency key, without approval
)

// The leases outlast a run, so that recovery doesn't change the stored state while the oracle reads it.
const config = `
store: sqlite:pawl.db
listen: 127.0.0.1:0
credentials:
  alice: {token_file: alice.token, principal: alice, rights: [execute, on_behalf, evidence], requests_per_second: 100000}
  bob: {token_file: bob.token, principal: bob, rights: [approve, operate, revoke], requests_per_second: 100000}
kinds:
  credit.create: {call_timeout: 5m}
  credit.keyed: {call_timeout: 5m}
  credit.expiring: {call_timeout: 5m}
  credit.server: {provider_file: provider.yaml}
  claude.tool: {call_timeout: 5m}
  mcp.call: {call_timeout: 5m}
strict_kinds: false
approvals:
  - {kind: credit.create, max_waiting: 1000}
  - {kind: credit.server}
  - {kind: credit.expiring, answer_within: 1s}
  - {kind: claude.tool}
  - {kind: mcp.call}
`

const providerFile = `
host: %s
call_timeout: 1m
example: {run: run-1}
request: {path: "/{{details.run}}", idempotency_key: none, json: {run: "{{details.run}}"}, succeeded: [200], refused: [400]}
record: {status: none, result: id, details: {run: run}}
`

// server is a pawl serve that runs can share, with the files that the clients need.
type server struct {
	root, binary, dir, url string

	transport           *http.Transport
	requester, approver *client.Client // bypass the fault proxy
	runs                atomic.Int32

	compile sync.Once
	project string // of the TypeScript clients
}

func startServer(t *testing.T, binary string) *server {
	s := &server{root: releasedtest.Root(t), dir: t.TempDir(), transport: &http.Transport{MaxIdleConnsPerHost: 64}}
	t.Cleanup(s.transport.CloseIdleConnections)
	s.binary = binary
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id := filepath.Base(r.URL.Path)
		credit(t, filepath.Join(s.dir, id))
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"id": "cr_1", "run": %q}`, id)
	}))
	t.Cleanup(provider.Close)
	for name, text := range map[string]string{
		"pawl.yaml":     config,
		"provider.yaml": fmt.Sprintf(providerFile, provider.URL),
		"alice.token":   requesterToken,
		"bob.token":     approverToken,
	} {
		must.Succeed(t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
	}
	s.serve(t)
	s.requester = openClient(t, s.url, requesterToken)
	s.approver = openClient(t, s.url, approverToken)
	return s
}

func (s *server) serve(t *testing.T) {
	command := func(name string) *exec.Cmd {
		c := exec.CommandContext(t.Context(), s.binary, name, "--config", "pawl.yaml")
		c.Dir = s.dir
		c.Env = []string{}
		return c
	}
	create := command("migrate")
	create.Args = append(create.Args, "--create")
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("pawl migrate: %v\n%s", err, out)
	}
	s.url = servetest.Start(t, command("serve")).URL
}

// ledger is the counting provider: a file in the run's directory, with one line per call. It ignores idempotency keys.
// The billing modules of the agent examples append to the same file.
const ledger = "credits.log"

func credit(t *testing.T, dir string) {
	file, err := os.OpenFile(filepath.Join(dir, ledger), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Error(err)
		return
	}
	defer file.Close()
	if _, err := file.WriteString("credit\n"); err != nil {
		t.Error(err)
	}
}

func countCredits(t *testing.T, dir string) int {
	text, err := os.ReadFile(filepath.Join(dir, ledger))
	if err != nil {
		t.Error(err)
	}
	return strings.Count(string(text), "\n")
}
