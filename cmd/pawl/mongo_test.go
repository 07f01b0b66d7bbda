package main

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/internal/testkit/mongotest"
)

// TestScripts_MongoDB runs the scripts that need no file, and a server.
func TestScripts_MongoDB(t *testing.T) {
	t.Parallel()
	server := mongotest.Launcher{TB: t}.StartReplicaSet("set", 1).Members[0]
	runScriptsDespiteStalls(t, func(e *testscript.Env) { e.Setenv("PAWL_STORE", mongotest.URI(server)) },
		"absent", "approvals", "audit", "cancel", "grant", "migrate", "names", "pause", "resolve", "revoke", "run",
		"task")

	server.RetryCommand(`{"createUser": "pawl", "pwd": "p@ss/word", "roles": []}`)
	d := &deployment{T: t, dir: t.TempDir()}
	d.write("token", "the-token-of-the-operator")
	d.write("password", "p@ss/word\n")
	d.write("pawl.yaml", fmt.Sprintf(`{store: "mongodb://pawl@%s/shop?authSource=admin", store_password_file: password, schema: once, listen: "127.0.0.1:0",
  credentials: {ops: {token_file: token, principal: ops, rights: [operate]}}}`, server.Address))
	d.start()
	if out := d.run("pawl bench --time 50ms; pawl purge; pawl check"); !strings.Contains(out,
		"collection = shop.once") {
		t.Errorf("check doesn't show the collection:\n%s", out)
	}
	if left, err := server.Client.Database("shop").
		ListCollectionNames(t.Context(), bson.M{"name": bson.Regex{Pattern: "bench"}}); err != nil || len(left) > 0 {
		t.Errorf("bench left the collections %v; error = %v", left, err)
	}
	if out := d.run(`pawl check --print-config --store ` +
		`"mongodb://127.0.0.1:1,127.0.0.1:2/?tlsCertificateKeyFilePassword=hunter2" ` +
		`|| true`); strings.Contains(out, "hunter2") || !strings.Contains(out, "xxxxx") {
		t.Errorf("check doesn't hide the password of a key:\n%s", out)
	}
}

// runScriptsDespiteStalls is like runScripts, but starts a script over if MongoDB has timed out. The command has no
// setting for that timeout, which a busy machine can reach. setEnv must select a new store each time.
func runScriptsDespiteStalls(t *testing.T, setEnv func(*testscript.Env), names ...string) {
	const maxAttempts = 3
	for _, name := range names {
		params := scriptParams(t, setEnv, name)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for number := 1; ; number++ {
				attempt := &scriptAttempt{}
				testscript.RunT(attempt, params)
				t.Log(attempt.log.String())
				switch {
				case !attempt.hasFailed:
					return
				case number == maxAttempts || !strings.Contains(attempt.log.String(), "MongoDB didn't respond"):
					t.FailNow()
				}
			}
		})
	}
}

// A scriptAttempt is a testscript.T that records a failure, instead of failing the test.
type scriptAttempt struct {
	log       strings.Builder
	hasFailed bool
}

func (a *scriptAttempt) Run(_ string, script func(testscript.T)) {
	var running sync.WaitGroup
	running.Go(func() { script(a) }) // FailNow ends this goroutine
	running.Wait()
}

func (a *scriptAttempt) Log(args ...any) { fmt.Fprintln(&a.log, args...) }

func (a *scriptAttempt) FailNow() {
	a.hasFailed = true
	runtime.Goexit()
}

func (a *scriptAttempt) Fatal(args ...any) {
	a.Log(args...)
	a.FailNow()
}

func (a *scriptAttempt) Skip(args ...any) { a.Fatal(args...) } // these scripts skip nothing
func (*scriptAttempt) Parallel()          {}
func (*scriptAttempt) Verbose() bool      { return false }
