package sdk

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/porttest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// requireDotnet returns the dotnet command, and the environment that it and NSwag need.
func (s tools) requireDotnet(t *testing.T) (dotnet string, env []string) {
	needtest.LongOnly(t, needtest.Languages)
	dir := filepath.Join(needtest.CacheDir(), "dotnet")
	if _, err := os.Stat(filepath.Join(dir, "installed")); err != nil {
		needtest.Missing(t, ".NET isn't installed; run test/sdk/dotnet/setup")
	}
	root := filepath.Join(dir, "lib/dotnet")
	return filepath.Join(root, "dotnet"), []string{
		"PATH=" + strings.Join([]string{root, dir + "/npm/node_modules/.bin", filepath.Dir(s.node), "/usr/bin:/bin"}, ":"),
		"HOME=" + t.TempDir(), "DOTNET_ROOT=" + root, "DOTNET_CLI_TELEMETRY_OPTOUT=true", "DOTNET_NOLOGO=true",
		"MSBUILDDISABLENODEREUSE=1", "UseSharedCompilation=false", // build servers would outlive the test
	}
}

// TestASPNETExampleUsesAGrantOnce generates the client and builds the example as the guide says.
func TestASPNETExampleUsesAGrantOnce(t *testing.T) {
	t.Parallel()
	s := requireTools(t)
	dotnet, env := s.requireDotnet(t)
	clone := t.TempDir()
	for _, file := range []string{
		"service/openapi.yaml",
		"examples/aspnet/Credits.csproj", "examples/aspnet/Program.cs", "examples/aspnet/PawlClientSettings.cs",
	} {
		must.Succeed(t, os.MkdirAll(filepath.Join(clone, path.Dir(file)), 0o700))
		copyFile(t, filepath.Join(clone, file), "../../"+file)
	}
	generate := read(t, "../../examples/aspnet/generate-client.sh")
	script := strings.Replace(generate, "npx --yes nswag@14", "nswag", 1)
	s.run(t, filepath.Join(clone, "examples/aspnet"), env, "sh", "-ec", script)

	playOnTwoServers(t, releasedtest.BuildCurrent(t), language{}, func(w *fixture, serverURL string) instance {
		billing := httptest.NewServer(billingAPI{w})
		t.Cleanup(billing.Close)
		a := &aspnetInstance{fixture: w, url: "http://" + porttest.Reserve(t)}
		process := exec.Command(dotnet, "bin/Debug/net10.0/Credits.dll", "--urls", a.url)
		process.Dir = filepath.Join(clone, "examples/aspnet")
		process.Env = append([]string{
			"PAWL_SERVER=" + serverURL, "PAWL_TOKEN=" + appToken, "BILLING_URL=" + billing.URL,
		}, env...)
		var log syncBuffer
		process.Stdout, process.Stderr = &log, &log
		w.check(process.Start())
		a.stop = sync.OnceFunc(func() {
			_ = process.Process.Kill()
			_ = process.Wait()
		})
		t.Cleanup(func() {
			a.stop()
			if t.Failed() {
				t.Logf("the log of %s:\n%s", a.url, &log)
			}
		})
		for limit := time.Now().Add(w.stepTimeout); !isListening(a.url); w.sleep(50 * time.Millisecond) {
			if time.Now().After(limit) {
				w.failf("the example didn't start")
			}
		}
		return a
	})
}

func isListening(url string) bool {
	response, err := http.Get(url)
	return err == nil && response.Body.Close() == nil
}

// aspnetInstance is a process of examples/aspnet.
type aspnetInstance struct {
	*fixture
	url  string
	stop func()
}

func (a *aspnetInstance) kill() { a.stop() }

// do posts a grant until the outcome is known, and translates the response to the result that a package returns.
func (a *aspnetInstance) do(c command) message {
	body := must.Value(json.Marshal(details{
		"grant": c.SignedGrant, "user": cmp.Or(c.User, a.user()),
		"order": c.ID, "amount": cmp.Or(c.Details["amount"], any(amount)),
	}))
	for limit := time.Now().Add(a.stepTimeout); time.Now().Before(limit); a.sleep(100 * time.Millisecond) {
		response, err := a.http.Post(a.url+"/credits", "application/json", bytes.NewReader(body))
		a.check(err)
		var fields struct{ Result, Detail string }
		a.check(errors.Join(json.NewDecoder(response.Body).Decode(&fields), response.Body.Close()))
		switch response.StatusCode {
		case http.StatusOK:
			return message{Status: "done", Value: fields.Result}
		case http.StatusConflict:
			return message{Status: "refused", Text: fields.Detail}
		case http.StatusForbidden:
			return message{Error: "NotAllowed", Text: fields.Detail}
		case http.StatusAccepted, http.StatusServiceUnavailable:
		default:
			a.failf("the example responds with %s: %s", response.Status, fields.Detail)
		}
	}
	return message{Status: "unknown"}
}
