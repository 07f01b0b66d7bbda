package needtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestPlainGoTestRunsOnlyWhatSetupHasInstalled(t *testing.T) {
	if testing.Short() {
		t.Skip("-short disables every topic; run go test without it")
	}
	for name, tt := range map[string]struct {
		env                   map[string]string
		afterSetup            bool
		wantPostgres, wantAll bool
	}{
		"a fresh clone":    {},
		"after make setup": {afterSetup: true, wantPostgres: true},
		"make test in CI":  {env: map[string]string{"PAWL_TIER": "1", "PAWL_REQUIRE_ALL": "1"}, afterSetup: true},
		"the second tier":  {env: map[string]string{"PAWL_TIER": "2"}, wantPostgres: true, wantAll: true},
		"long tests":       {env: map[string]string{"PAWL_LONG": "1"}, wantPostgres: true, wantAll: true},
	} {
		t.Run(name, func(t *testing.T) {
			for _, variable := range []string{"PAWL_TIER", "PAWL_LONG", "PAWL_NEWEST", "PAWL_REQUIRE_ALL"} {
				t.Setenv(variable, tt.env[variable])
			}
			t.Setenv("PAWL_CACHE", t.TempDir())
			if tt.afterSetup {
				must.Succeed(t, os.WriteFile(filepath.Join(CacheDir(), "installed"), nil, 0o600))
			}
			if got := Enabled(Postgres); got != tt.wantPostgres {
				t.Errorf("PostgreSQL: enabled = %v", got)
			}
			for _, topic := range []Topic{Browser, OlderVersions, Deployment, PlantedBugs, Slow} {
				if got := Enabled(topic); got != tt.wantAll {
					t.Errorf("%s: enabled = %v", topic, got)
				}
			}
		})
	}
}

// The changed file is outside the test's module, as the command is for the tests in bench.
func TestChangedSourceInvalidatesACachedPass(t *testing.T) {
	SecondTier(t, Slow)
	const test = `package needtest

import "testing"

func TestProgram(t *testing.T) { DependOnSource(t) }
`
	root := t.TempDir()
	must.Succeed(t, os.CopyFS(root, fstest.MapFS{
		"test/setup":             {},
		"cmd/program/main.go":    {},
		"nested/go.mod":          {Data: []byte("module nested\n\ngo 1.26\n")},
		"nested/source.go":       {Data: must.Value(os.ReadFile("source.go"))},
		"nested/program_test.go": {Data: []byte(test)},
	}))
	isCached := func() bool {
		command := exec.CommandContext(t.Context(), "go", "test", "-C", filepath.Join(root, "nested"), "-vet=off", ".")
		command.Env = append(os.Environ(), "GOFLAGS=-buildvcs=false", "GOWORK=off")
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return strings.Contains(string(out), "(cached)")
	}
	isCached()
	if !isCached() {
		t.Fatal("without a change, the test ran again")
	}
	must.Succeed(t, os.WriteFile(filepath.Join(root, "cmd/program/main.go"), []byte("package main"), 0o600))
	if isCached() {
		t.Error("after a change, the pass is still cached")
	}
}

func TestIsolateEnvironmentKeepsOnlyTheVariablesOfTests(t *testing.T) {
	want := map[string]string{
		"PAWL_STORE": "", "PAWL_TOKEN_FILE": "", "PAWL_A_FUTURE_KEY": "", "PGHOST": "", "XDG_DATA_HOME": "",
		"OTEL_EXPORTER_OTLP_ENDPOINT": "", "PAWL_BASE": "set", "PAWL_ROWS": "set", "PAWL_TEST_KIND": "set",
		"https_proxy": "set", "no_proxy": "127.0.0.1,localhost,::1,set",
	}
	for name := range want {
		t.Setenv(name, "set")
	}
	for _, variable := range os.Environ() { // so that the end of the test restores each
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
		t.Setenv(hiddenPrefix+name, "")
	}
	IsolateEnvironment()
	for name, value := range want {
		if got := Getenv(name); got != value {
			t.Errorf("%s is %q, want %q", name, got, value)
		}
		if strings.HasPrefix(name, "PAWL_") && os.Getenv(name) != "" {
			t.Errorf("a child process gets %s", name)
		}
	}
}

func TestMain(m *testing.M) {
	IsolateEnvironment()
	m.Run()
}
