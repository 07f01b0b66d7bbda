package sdk

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/porttest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
	"github.com/pawl-go/pawl/sqlitestore"
)

// A callFault is one way in which a provider call goes wrong.
type callFault struct {
	name   string
	status int // zero if the provider never responds
	body   string
	causes [4]string // as reported by Go, a provider file, Python, and TypeScript
}

const (
	refusedConnection = "a refused connection"
	killedProcess     = "a killed process"
	hungAction        = "a hung action"
	hungLookup        = "a hung lookup"
	viaGate           = "a Go handler"
	viaProviderFile   = "a provider file"
)

func callFaults() []callFault {
	const problem = `{"code": "amount_too_large", "message": "confidential"}`
	return []callFault{
		{refusedConnection, 200, `{"id": "confidential"}`, [4]string{"no connection", "connect", "no connection", "no connection"}},
		{"a timeout", 0, "", [4]string{"timed out after", "time", "TimeoutError", "TimeoutError"}},
		{"a 400 with a code", 400, problem, [4]string{"returned an error", "400.*amount_too_large", "HTTPError", "HTTPError"}},
		{"a 500", 500, problem, [4]string{"returned an error", "status 500", "HTTPError", "HTTPError"}},
		{"an exception", 200, "confidential", [4]string{"panicked", "JSON", "JSONDecodeError", "SyntaxError"}},
		{name: killedProcess},
		{name: hungAction},
		{hungLookup, 500, problem, [4]string{"Find didn't return", "", "find didn't return", "find didn't return"}},
	}
}

// After recovery, the history has the cause of each fault, and the server or the gate has counted the failed call once.
func TestEveryClientKeepsTheCauseOfAFailedCall(t *testing.T) { // [M12, S2]
	t.Parallel()
	s := requireTools(t)
	project, binary := s.newProject(t), releasedtest.BuildCurrent(t)
	program := releasedtest.BuildProgram(t, releasedtest.Root(t), "./test/sdk/testdata/causes", "causes")
	var running sync.WaitGroup // the subtests mostly wait for a lease
	defer running.Wait()
	for name, client := range map[string]struct {
		column  int
		command []string
	}{
		viaGate:         {0, []string{program, "gate"}},
		"the Go client": {0, []string{program, "client"}},
		viaProviderFile: {1, []string{program, "server"}},
		"Python":        {2, []string{s.python, project + "/causes.py"}},
		"TypeScript":    {3, []string{s.node, project + "/causes.mjs"}},
	} {
		running.Go(func() {
			for _, fault := range callFaults() {
				if name == viaProviderFile && (fault.name == hungAction || fault.name == hungLookup) {
					continue // it runs none of the application's code
				}
				t.Run(name+"/"+fault.name, func(t *testing.T) {
					f := newCauseFixture(t, binary, name, fault)
					f.check(f.play(client.command), fault.causes[client.column])
				})
			}
		})
	}
}

// A causeFixture has the store and the processes for one client and one fault. They share one log file.
type causeFixture struct {
	*testing.T
	binary, client, dir    string
	fault                  callFault
	api, metrics, provider string // addresses
	timeout                string // of a call, in seconds
	store                  driver.Store
	log                    *os.File
	wasCalled              atomic.Bool
}

func newCauseFixture(t *testing.T, binary, client string, fault callFault) *causeFixture {
	f := &causeFixture{
		T: t, binary: binary, client: client, fault: fault, dir: t.TempDir(), timeout: "100",
		api: porttest.Reserve(t), metrics: porttest.Reserve(t), provider: porttest.Reserve(t),
	}
	if fault.status == 0 || fault.name == hungLookup {
		f.timeout = "4"
	}
	kind := "call_timeout: " + f.timeout + "s"
	providerFile := kind + `
host: http://` + f.provider + `
example: {order: "17"}
code_at: [code]
request: {path: /refunds, json: {order: "{{details.order}}", key: "{{operation_id}}"}, succeeded: [200]}
record: {result: id, status: none}
`
	if client == viaProviderFile {
		kind = "provider_file: provider.yaml"
	}
	config := fmt.Sprintf(`{store: "sqlite:pawl.db", listen: %q, monitoring_listen: %q, kinds: {refund.create: {%s}},
credentials: {app: {token_file: token, principal: shop, rights: [execute, on_behalf]}}}`, f.api, f.metrics, kind)
	for name, text := range map[string]string{"pawl.yaml": config, "provider.yaml": providerFile, "token": appToken} {
		must.Succeed(t, os.WriteFile(filepath.Join(f.dir, name), []byte(text), 0o600))
	}
	store := must.Value(sqlitestore.Create(t.Context(), f.dir+"/pawl.db", &sqlitestore.Options{Timings: shortBounds()}))
	f.store = store
	f.log = must.Value(os.Create(filepath.Join(f.dir, "log")))
	t.Cleanup(func() {
		must.Succeed(t, store.Close())
		must.Succeed(t, f.log.Close())
	})
	return f
}

func (f *causeFixture) command(args ...string) *exec.Cmd {
	c := exec.CommandContext(f.Context(), args[0], args[1:]...)
	c.Dir, c.Stderr = f.dir, f.log
	return c
}

// start starts a process, and returns the function that kills it.
func (f *causeFixture) start(env []string, args ...string) (kill func()) {
	c := f.command(args...)
	c.Env = env
	must.Succeed(f, c.Start())
	kill = sync.OnceFunc(func() {
		_ = c.Process.Kill() // the test's context may have killed it
		_ = c.Wait()
	})
	f.Cleanup(kill)
	return kill
}

func (f *causeFixture) startServer() (kill func()) {
	const ready = "pawl: ready"
	before := strings.Count(read(f.T, f.log.Name()), ready)
	kill = f.start([]string{}, f.binary, "serve", "--config", "pawl.yaml")
	f.await("the server", func() bool { return strings.Count(read(f.T, f.log.Name()), ready) > before })
	return kill
}

func (f *causeFixture) startProvider() {
	respond := func(w http.ResponseWriter, _ *http.Request) {
		f.wasCalled.Store(true)
		if f.fault.status == 0 {
			<-f.Context().Done()
			return
		}
		w.WriteHeader(f.fault.status)
		fmt.Fprint(w, f.fault.body)
	}
	provider := &httptest.Server{
		Listener: must.Value(net.Listen("tcp", f.provider)),
		Config:   &http.Server{Handler: http.HandlerFunc(respond)},
	}
	provider.Start()
	f.Cleanup(provider.Close)
}

func (f *causeFixture) await(what string, holds func() bool) {
	f.Helper()
	for limit := time.Now().Add(time.Minute); !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(limit) {
			f.Fatalf("timed out waiting for %s; the log has:\n%s", what, read(f.T, f.log.Name()))
		}
	}
}

func (f *causeFixture) awaitLog(text string) {
	f.Helper()
	f.await(text, func() bool { return strings.Contains(read(f.T, f.log.Name()), text) })
}

func (f *causeFixture) awaitOperation(holds func(driver.Operation) bool) driver.Operation {
	var page driver.Page[driver.Operation]
	f.await("the operation", func() bool {
		page, _ = f.store.Operations(f.Context(), driver.Filter{}) // retry after a timeout
		return slices.ContainsFunc(page.Items, holds)
	})
	return page.Items[0]
}

// play runs the client into the fault, and returns the operation once recovery has settled or escalated it.
func (f *causeFixture) play(command []string) driver.Operation {
	startClient := func() (kill func()) {
		env := []string{"PAWL_SERVER=http://" + f.api, "PAWL_TOKEN=" + appToken, "METRICS=" + f.metrics}
		return f.start(env, slices.Concat(command, []string{"http://" + f.provider, f.timeout, f.fault.name})...)
	}
	if f.fault.name != refusedConnection {
		f.startProvider()
	}
	var killServer func()
	if f.client != viaGate {
		killServer = f.startServer()
	}
	killOwner, restartOwner := startClient(), startClient
	if f.client == viaProviderFile {
		killOwner, restartOwner = killServer, f.startServer
	}
	switch f.fault.name {
	case refusedConnection:
		f.awaitOperation(func(op driver.Operation) bool { return op.Reason != "" })
		f.startProvider()
	case killedProcess:
		f.await("the call", f.wasCalled.Load)
		killOwner()
		restartOwner()
	case hungAction:
		f.awaitLog("still running after its timeout")
		if strings.Contains(read(f.T, f.log.Name()), "Execute:") {
			f.Error("the caller got a result while its action was running")
		}
		killOwner()
		restartOwner()
	case hungLookup: // the next lookup succeeds
		f.awaitLog("didn't return in time")
	}
	return f.awaitOperation(func(op driver.Operation) bool { return !op.Status.Open() })
}

func (f *causeFixture) check(op driver.Operation, cause string) {
	history := f.command(f.binary, "history", "--config", "pawl.yaml", op.ID.String())
	history.Env = []string{}
	text := must.Value(history.Output())
	if regexp.MustCompile("last recorded reason: .*"+cause).Match(text) != (cause != "") {
		f.Errorf("want the cause %q in the history:\n%s", cause, text)
	}
	// One takeover follows each failed call. Only a refused connection can have several, on a busy machine.
	failedCalls := op.Takeovers
	if f.fault.name == hungLookup {
		failedCalls = 1
	}
	count := fmt.Sprintf(`_count{kind="refund.create",result="error",step="call"} %d`+"\n", failedCalls)
	f.await(count, func() bool {
		response, err := httpclient.New().Get("http://" + f.metrics + "/metrics")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		return strings.Contains(string(must.Value(io.ReadAll(response.Body))), count)
	})
	log := read(f.T, f.log.Name())
	if strings.Contains(log, "confidential") || strings.Contains(log, "amount_too_large") {
		f.Errorf("the log has details, a result, or the provider's text:\n%s", log)
	}
	isUnknownInGo := strings.Contains(f.client, "Go") && cause != "" && f.fault.name != refusedConnection &&
		f.fault.name != hungLookup
	if isUnknownInGo && !regexp.MustCompile("Execute: .*"+cause).MatchString(log) {
		f.Errorf("the error of Execute doesn't say %q:\n%s", cause, log)
	}
}
