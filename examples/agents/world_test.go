package agents

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	check(t, err)
	return string(text)
}

func absolute(t *testing.T, path ...string) string {
	t.Helper()
	whole, err := filepath.Abs(filepath.Join(path...))
	check(t, err)
	return whole
}

// installed returns the folder in which the script setup installed an environment.
func installed(t *testing.T, name string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("starts Python and Node.js")
	}
	folder := absolute(t, cmp.Or(os.Getenv("PAWL_CACHE"), "../../.cache"), "agents", name)
	if _, err := os.Stat(filepath.Join(folder, "installed")); err != nil {
		needtest.Missing(t, "the agent frameworks aren't installed; run make examples")
	}
	return folder
}

// typescript returns a copy of the folder typescript that has the installed packages.
func typescript(t *testing.T) string {
	t.Helper()
	folder := t.TempDir()
	check(t, os.Symlink(filepath.Join(installed(t, "npm"), "node_modules"), filepath.Join(folder, "node_modules")))
	files, err := os.ReadDir("typescript")
	check(t, err)
	for _, f := range files {
		if f.Type().IsRegular() {
			check(t, os.WriteFile(filepath.Join(folder, f.Name()), []byte(read(t, "typescript", f.Name())), 0o600))
		}
	}
	return folder
}

// command inherits no variables, so no framework finds the key of a model or of a tracing service.
func command(t *testing.T, folder string, env []string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	c := exec.CommandContext(ctx, args[0], args[1:]...)
	c.Dir, c.Env = folder, append([]string{"HOME=" + t.TempDir()}, env...)
	return c
}

func succeed(t *testing.T, c *exec.Cmd) []byte {
	t.Helper()
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", c.Args, err, out)
	}
	return out
}

func token(name string) string { return name + "-0123456789abcdef0123456789abcdef" }

// server is pawl serve with the configuration of the guide.
type server struct {
	pawl string
	url  *url.URL
}

func serve(t *testing.T, pawl string) server {
	t.Helper()
	folder, env := t.TempDir(), []string{"PAWL_CONFIG=pawl.yaml"}
	for name, text := range map[string]string{"pawl.yaml": read(t, "pawl.yaml"), "agent.token": token("agent"), "bob.token": token("bob")} {
		check(t, os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600))
	}
	succeed(t, command(t, folder, env, pawl, "migrate"))
	c := command(t, folder, env, pawl, "serve", "--listen", "127.0.0.1:0")
	log, err := c.StderrPipe()
	check(t, err)
	check(t, c.Start())
	var reading sync.WaitGroup
	t.Cleanup(func() { reading.Wait(); _ = c.Wait() }) // it ends with the test's context
	var ready struct{ URL string }
	for lines := bufio.NewScanner(log); ready.URL == ""; {
		if !lines.Scan() || json.Unmarshal(lines.Bytes(), &ready) != nil {
			t.Fatalf("the server didn't start: %s", lines.Text())
		}
	}
	reading.Go(func() { _, _ = io.Copy(io.Discard, log) })
	address, err := url.Parse(ready.URL)
	check(t, err)
	return server{pawl, address}
}

// bob runs the command pawl as the approver.
func (s server) bob(t *testing.T, args ...string) []byte {
	t.Helper()
	c := command(t, ".", []string{"PAWL_SERVER=" + s.url.String(), "PAWL_TOKEN=" + token("bob")}, append([]string{s.pawl}, args...)...)
	c.Stdin = strings.NewReader("yes\n")
	return succeed(t, c)
}

type request struct {
	ID, Status, Result string
	OperationID        string `json:"operation_id"`
}

// oldest returns the request that isn't waiting, or else the first that was asked.
func (s server) oldest(t *testing.T) request {
	t.Helper()
	var list struct{ Approvals []request }
	check(t, json.Unmarshal(s.bob(t, "approvals", "--json"), &list))
	if len(list.Approvals) == 0 {
		t.Fatal("the agent didn't ask for approval")
	}
	return list.Approvals[len(list.Approvals)-1]
}

// within passes requests to the server, and changes how long a permission lasts. With the real second, a test
// would depend on the machine's load.
func (s server) within(d time.Duration) http.Handler {
	proxy := httputil.NewSingleHostReverseProxy(s.url)
	proxy.ModifyResponse = func(r *http.Response) error {
		body, err := io.ReadAll(r.Body)
		err = errors.Join(err, r.Body.Close())
		body = regexp.MustCompile(`("call_within_ms": ?)\d+`).ReplaceAll(body, fmt.Appendf(nil, "${1}%d", d.Milliseconds()))
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.Header.Del("Content-Length")
		return err
	}
	return proxy
}

// withoutPawl stands for an approval that is only a flag: after the yes, each resume may call the tool.
func withoutPawl(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v1/tasks" {
		w.WriteHeader(http.StatusCreated)
	}
	fmt.Fprint(w, `{"status": "succeeded", "operation": {"id": "1"}, "task": {"token": "1", "call_within_ms": 3600000}}`)
}

// together holds a resume at its last step before billing, until a second resume is there too. On a very busy machine,
// it stops waiting before the resume's request times out.
func together(next http.Handler) http.HandlerFunc {
	meet := make(chan struct{})
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/tasks" {
			select {
			case meet <- struct{}{}:
			case <-meet:
			case <-time.After(5 * time.Second):
			}
		}
		next.ServeHTTP(w, r)
	}
}

// losing loses the first response for a path with this suffix.
func losing(suffix string, next http.Handler) http.HandlerFunc {
	var lost atomic.Bool
	return func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, suffix) && !lost.Swap(true) {
			next.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		next.ServeHTTP(w, r)
	}
}

func outage(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, `{"detail": "the store is unavailable"}`, http.StatusServiceUnavailable)
}
