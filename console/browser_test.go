package console_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/service"
)

// This test runs the scripts in test/browser in Chromium. If PAWL_SCREENSHOTS names a directory, they save a
// screenshot of each page there.
//
// By default, the test runs a sample, in Chromium's headless shell if that is installed. With 300 requests, it checks
// the layout of two pages, and repeated clicks without JavaScript. Behind nginx, it runs each action with JavaScript,
// in one width and color scheme. With PAWL_LONG=1, it uses the full Chromium, checks seven pages, repeats the clicks
// with JavaScript too, and runs all conditions behind nginx.
func TestConsoleWorksInChromium(t *testing.T) {
	needtest.SecondTier(t, needtest.Browser)
	if runtime.GOOS == "windows" {
		t.Skip("the browser's tests send signals")
	}
	needtest.Programs(t, "chromium", "node", "npm")
	browser := chromium()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("../test/browser")); err != nil {
		t.Fatal(err)
	}
	sites := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := newSite(t)
		switch r.URL.Path {
		case "/busy":
			s.withBusyDay()
		case "/mixed":
			s.withMixedActions()
		case "/queue":
			s.withQueue()
		case "/history":
			s.withHistory()
		case "/month":
			s.withMonth()
		case "/endings":
			s.withEndings()
		case "/corrections":
			s.withDeclinedCredit()
		case "/steps":
			s.withTwoSteps()
		case "/tenants":
			s.tenant = "northwind-traders-europe"
			s.ask("alexandra.montgomery@example.com", "ticket-42", credit(), "The customer was charged twice.")
			s.addUser("bob", "", service.Operate)
		case "/pause":
			s.run("key", "earlier", refund("1.00"), "succeeded")
			s.addUser("shop", "acme", service.Execute)
			s.addUser("audrey", "", service.Audit)
		case "/forms":
			s.addUser("shop", "acme", service.Execute)
			s.addUser("alice", "acme", service.Execute)
			s.addUser("audrey", "", service.Audit)
			s.run("key", "lost", refund("1.00"), "unknown")
			s.ask("alice", "first", moneyIntent("credit.create", "1.00", "A-1"), "")
			s.ask("alice", "second", moneyIntent("credit.create", "2.00", "A-2"), "")
		case "/stages":
			s.withActionsInEachStage().withBothDisputedStatuses()
		case "/unruly":
			s.withSampleData().withHostileText()
		default:
			s.withSampleData()
		}
		_ = json.NewEncoder(w).Encode(map[string]any{
			"origin": s.serve(), "prefix": prefix, "ids": s.ids, "link": s.console.SignInLink("bob"),
		})
	}))
	defer sites.Close()
	run := func(nginx, name string, args ...string) ([]byte, error) {
		c := exec.CommandContext(t.Context(), name, args...)
		c.Dir = dir
		c.Env = append(needtest.Environ(), "SITES="+sites.URL, "CHROMIUM="+browser,
			"REPOSITORY="+must.Value(filepath.Abs("..")))
		c.Env = append(c.Env, "NGINX="+nginx)
		must.Value(c.StdinPipe()) // a script ends when this process does
		return c.CombinedOutput()
	}
	if out, err := run("", "npm", "ci", "--prefer-offline", "--no-audit", "--no-fund", "--ignore-scripts"); err != nil {
		needtest.Missing(t, "npm ci failed: %v\n%s", err, out)
	}
	scripts := func(t *testing.T, nginx string, names ...string) {
		for _, script := range names {
			t.Run(script, func(t *testing.T) {
				out, err := run(nginx, "node", "--test-reporter=spec", script+".js")
				if err != nil {
					t.Fatalf("%v\n%s", err, out)
				}
				t.Logf("%s", out)
			})
		}
	}
	scripts(t, "",
		"pages", "actions", "inbox", "history", "team", "endings", "corrections", "pause", "forms", "search", "signin")
	t.Run("nginx", func(t *testing.T) {
		needtest.Programs(t, "nginx")
		scripts(t, must.Value(exec.LookPath("nginx")), "actions", "signin")
	})
}

// chromium returns the path of the browser. The headless shell is Chromium without its toolbars, and needs half the CPU
// time.
func chromium() string {
	shell, err := exec.LookPath("chromium-headless-shell")
	if err != nil || needtest.Long() {
		return must.Value(exec.LookPath("chromium"))
	}
	return shell
}
