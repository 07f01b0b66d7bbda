package sdk

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

func kindsOfLanguageTests() map[string]kindConfig {
	return map[string]kindConfig{
		"python.once":    {rule: "none"},
		"python.worker":  {rule: "none"},
		"python.gevent":  {rule: "none"},
		"python.outcome": {rule: "none"},
		"node.once":      {rule: "none"},
		"refund.create":  {rule: "free: true"},
	}
}

// languageTests returns the tests that concern only one language.
func (r *harness) languageTests() map[string]func(*testing.T) {
	return map[string]func(*testing.T){
		"only Python":        func(t *testing.T) { r.run(t, r.clientProjectDir, r.serverEnv(t), r.python, "python_test.py") },
		"only Node.js":       func(t *testing.T) { r.run(t, r.clientProjectDir, r.serverEnv(t), r.node, "node_test.cjs") },
		"Python frameworks":  func(t *testing.T) { r.run(t, r.clientProjectDir, r.serverEnv(t), r.pinnedPython, "frameworks_test.py") },
		"schemas":            func(t *testing.T) { r.run(t, r.clientProjectDir, r.serverEnv(t), r.node, "schema_test.cjs") },
		"provider responses": r.testProviderResponses,
		"an ESM bundle":      r.testBundle,
		"OpenTelemetry":      r.testTracing,
		"types":              r.testTypes,
		"the manual":         r.testReferenceExamples,
		"gevent":             r.testGevent,
		"a pg-boss job":      r.testPgBossJob,
		"a job queue":        r.testJobQueue,
	}
}

// serverEnv returns the variables that tell a program where the server is, also behind TLS.
func (r *harness) serverEnv(t *testing.T) []string {
	target, err := url.Parse(r.server.url())
	must.Succeed(t, err)
	front := httptest.NewUnstartedServer(httputil.NewSingleHostReverseProxy(target))
	front.Config.ErrorLog = log.New(io.Discard, "", 0) // a client refuses its certificate
	front.StartTLS()
	t.Cleanup(front.Close)
	return []string{
		"PAWL_SERVER=" + target.String(),
		"PAWL_TOKEN=" + appToken,
		"TLS_SERVER=" + front.URL,
		"TLS_CERTIFICATE=" + string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw})),
		"COMPARISONS=" + comparisons(t),
	}
}

// comparisons returns JSON with a list of values and, for each pair, whether the server considers them equal in a
// success and in a failure.
func comparisons(t *testing.T) string {
	const values = `[null, true, false, "true", "True", 0, 1, "0", "1", "", 250, 250.5, "250", "250.00", "250.50", "250.5", "25", "2.5e2",
		"250.0\n", 100, "100.0", "10", -1.5e-7, "-0.00000015", "-1.5e-7", 9007199254740991, "9007199254740991", "0.0",
		[], [1], ["1"], [true], [null], [1, 1], {}, {"a": 1}, {"a": "1.0"}, {"a": null}, {"b": 1}, {"a": 1, "b": 1},
		"USD", "usd", {"currency": "SEK"}, {"currency": "sek"}, {"currency": "se\u212a"}, {"currency": "EUR"},
		{"amount": "250.00"}, {"amount": "0250.0"}, {"amount": "250"}, {"amount": 250}, {"amount": "25.0"},
		{"amount": "-250.0"}, {"amount": "2500"}, {"amount": "0.0"}, {"amount": "-0.00"}, {"amount": "00.00"},
		{"netAmount": [{"value": "1.50", "currencyCode": "USD"}]},
		{"netAmount": [{"value": "1.5", "currencyCode": "usd"}]}]`
	var list []json.RawMessage
	must.Succeed(t, json.Unmarshal([]byte(values), &list))
	var intents []driver.Intent
	for _, value := range list {
		intent, err := rules.NewIntent("a.b", []byte(`{"x": `+string(value)+`}`))
		must.Succeed(t, err)
		intents = append(intents, intent)
	}
	var agree strings.Builder
	for _, approved := range intents {
		for _, providerIntent := range intents {
			for _, as := range []rules.OutcomeType{rules.OutcomeSucceeded, rules.OutcomeFailed} {
				agree.WriteString(map[bool]string{true: "y", false: "n"}[rules.IntentsMatch(approved, providerIntent,
					as)])
			}
		}
	}
	return `{"values": ` + values + `, "agree": "` + agree.String() + `"}`
}

// testProviderResponses runs sdk/testdata/responses.json through Python's outcome functions.
func (r *harness) testProviderResponses(t *testing.T) {
	env := append(r.serverEnv(t), "RESPONSES="+absolute(t, r.sdk, "testdata/responses.json"))
	r.run(t, r.clientProjectDir, env, r.pinnedPython, "outcome_test.py") // it has requests
}

func (r *harness) testGevent(t *testing.T) {
	needtest.LongOnly(t, needtest.Languages)
	r.run(t, r.clientProjectDir, r.serverEnv(t), r.pinnedPython, "gevent_test.py")
}

// testBundle runs a minified ESM bundle in a directory that has no node_modules.
func (r *harness) testBundle(t *testing.T) {
	dir := t.TempDir()
	r.run(t, r.clientProjectDir, nil, filepath.Join(r.nodeModules, ".bin/esbuild"), "bundled.mjs",
		"--bundle", "--minify", "--format=esm", "--platform=node", "--outfile="+filepath.Join(dir, "bundle.mjs"))
	if got := r.run(t, dir, r.serverEnv(t), r.node, "bundle.mjs"); got != "ran\n" {
		t.Errorf("the bundle printed %q", got)
	}
}

// testTracing runs an action under OpenTelemetry, which starts before or after the package is loaded.
func (r *harness) testTracing(t *testing.T) {
	env := append(r.serverEnv(t), "NODE_PATH="+r.nodeModules)
	for _, loader := range []string{"import", "require"} {
		for _, order := range []string{"before", "after"} {
			r.run(t, r.clientProjectDir, env, r.node, "traced.mjs", loader, order)
		}
	}
}

// testTypes checks programs that mark each expected type error. Both checkers reject a marker without an error.
func (r *harness) testTypes(t *testing.T) {
	r.run(t, r.clientProjectDir, nil, r.pinnedPython, "-m", "mypy", "--strict", "--cache-dir", os.DevNull, "typed.py")
	r.run(t, r.clientProjectDir, nil, filepath.Join(r.nodeModules, ".bin/tsc"),
		"--strict", "--declaration", "--outDir", t.TempDir(), "--module", "nodenext", "--skipLibCheck",
		"--typeRoots", filepath.Join(r.nodeModules, "@types"), "--types", "node", "typed.mts", "schemas.mts")
	// By default, the compiler checks the package's declarations too, and doesn't load @types/node.
	r.run(t, r.clientProjectDir, nil, filepath.Join(r.nodeModules, ".bin/tsc"),
		"--noEmit", "--module", "nodenext", "typed.mts")
}

// testReferenceExamples runs the programs of the reference page. Python performs the action, and TypeScript gets its
// result.
func (r *harness) testReferenceExamples(t *testing.T) {
	page := read(t, "../../docs/reference/clients.md")
	code := func(language string) string {
		return regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(page)[1]
	}
	const pythonBilling = `
from types import SimpleNamespace
class billing:
    refund = lambda key, order, amount, timeout: SimpleNamespace(id="re_17", status="succeeded")
`
	const typescriptBilling = `
declare const billing: {
  refund(key: string, order: string, amount: string, signal: AbortSignal): Promise<{ id: string; status: string }>;
  find(key: string, signal: AbortSignal): Promise<{ id: string; status: string; order: string; amount: string } | undefined>;
};
`
	project := t.TempDir()
	must.Succeed(t, os.CopyFS(project, os.DirFS(r.clientProjectDir)))
	must.Succeed(t, os.WriteFile(filepath.Join(project, "page.py"), []byte(pythonBilling+code("python")), 0o600))
	must.Succeed(t, os.WriteFile(filepath.Join(project, "page.mts"), []byte(typescriptBilling+code("ts")), 0o600))
	r.run(t, project, nil, filepath.Join(r.nodeModules, ".bin/tsc"),
		"--strict", "--module", "nodenext", "--skipLibCheck",
		"--typeRoots", filepath.Join(r.nodeModules, "@types"), "--types", "node", "page.mts")
	for _, args := range [][]string{{r.python, "page.py"}, {r.node, "page.mjs"}} {
		if got := r.run(t, project, r.serverEnv(t), args...); !strings.HasSuffix(got, "Done: re_17\n") {
			t.Errorf("%s printed %q", args[1], got)
		}
	}
}

// testJobQueue runs the manual's Celery task and Gunicorn hook against a temporary server.
func (r *harness) testJobQueue(t *testing.T) {
	dir := t.TempDir()
	task := manualBlock(t, "guides/queues.md", "shared_task")
	hook := manualBlock(t, "guides/workers.md", "post_worker_init")
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "tasks.py"), []byte(task), 0o600))
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "gunicorn_hook.py"), []byte(hook), 0o600))
	must.Succeed(t, os.Symlink(r.binary, filepath.Join(dir, "pawl")))
	env := []string{"PATH=" + dir, "PYTHONPATH=" + dir, "KINDS_FILE=" + writeReceiptKind(t, dir)}
	r.run(t, r.clientProjectDir, env, r.pinnedPython, "queue_test.py")
}

// writeReceiptKind saves the queue guide's configuration in dir, and returns its path.
func writeReceiptKind(t *testing.T, dir string) string {
	path := filepath.Join(dir, "kinds.yaml")
	must.Succeed(t, os.WriteFile(path, []byte(manualBlock(t, "guides/queues.md", "best_effort: true")), 0o600))
	return path
}

// testPgBossJob runs the manual's TypeScript job on pg-boss, against a temporary server.
func (r *harness) testPgBossJob(t *testing.T) {
	project := r.newProject(t)
	r.linkModules(t, project, "pg-boss")
	dir := filepath.Join(project, "pgboss")
	job := manualBlock(t, "guides/queues.md", "workOnRefunds")
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "job.ts"), []byte(job), 0o600))
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type": "module"}`), 0o600))
	must.Succeed(t, os.Symlink(r.binary, filepath.Join(dir, "pawl")))
	r.run(t, dir, nil, filepath.Join(r.nodeModules, ".bin/tsc"), "--strict", "--module", "nodenext", "--skipLibCheck",
		"--typeRoots", filepath.Join(r.nodeModules, "@types"), "--types", "node", "job.ts", "run.ts")
	env := []string{"PATH=" + dir, "DSN=" + pgtest.NewDatabase(t), "KINDS_FILE=" + writeReceiptKind(t, dir)}
	r.run(t, dir, env, r.node, "run.js")
}
