package examples

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// TestLanguages runs the same life in Python and in TypeScript, on a real server: a program is killed while it
// calls its provider, and another one finishes its work.
func TestLanguages(t *testing.T) {
	if testing.Short() {
		t.Skip("waits half a minute, until the lease of the killed program ends")
	}
	pawl := filepath.Join(t.TempDir(), "pawl")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-o", pawl, "../cmd/pawl").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Run("python", func(t *testing.T) {
		needtest.Programs(t, "python3")
		t.Parallel()
		program, err := filepath.Abs("python/credit.py")
		if err != nil {
			t.Fatal(err)
		}
		live(t, newProgram(t, pawl, "python3", program))
	})
	t.Run("typescript", func(t *testing.T) {
		needtest.Programs(t, "node", "npm")
		t.Parallel()
		p := newProgram(t, pawl, "node", "credit.js")
		if err := os.CopyFS(p.folder, os.DirFS("typescript")); err != nil {
			t.Fatal(err)
		}
		if out, err := p.command("npm", "ci", "--prefer-offline", "--no-audit", "--no-fund").CombinedOutput(); err != nil {
			needtest.Missing(t, "npm ci failed: %v\n%s", err, out)
		}
		if out, err := p.command("npm", "run", "build").CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		live(t, p)
	})
}

// TestLanguagesGuide: the code in the guide is from the programs that TestLanguages runs.
func TestLanguagesGuide(t *testing.T) {
	guide := read(t, "../docs/guides/other-languages.md")
	for language, path := range map[string]string{"python": "python/credit.py", "ts": "typescript/credit.ts"} {
		snippets := regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(guide, -1)
		if len(snippets) == 0 {
			t.Errorf("the guide has no code from %s", path)
		}
		for _, s := range snippets {
			if line := missing(s[1], read(t, path)); line != "" {
				t.Errorf("this line isn't in %s, or not in this order: %s", path, line)
			}
		}
	}
}

// program is an example that runs in a folder of its own, with a server of its own.
type program struct {
	t      *testing.T
	folder string
	args   []string
	env    []string
}

func newProgram(t *testing.T, pawl string, args ...string) *program {
	t.Helper()
	p := &program{t: t, folder: t.TempDir(), args: args}
	p.env = append(os.Environ(), "XDG_DATA_HOME="+t.TempDir(), "PAWL_DEV_TOKEN=")
	server := p.command(pawl, "serve", "--dev", "--json", "--listen", "127.0.0.1:0")
	out, err := server.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // it ends with the test's context
	var access struct{ URL, Token string }
	if err := json.NewDecoder(out).Decode(&access); err != nil {
		t.Fatal(err)
	}
	p.env = append(p.env, "PAWL_SERVER="+access.URL, "PAWL_TOKEN="+access.Token)
	return p
}

func (p *program) command(name string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(p.t.Context(), 5*time.Minute)
	p.t.Cleanup(cancel)
	c := exec.CommandContext(ctx, name, args...)
	c.Dir, c.Env = p.folder, p.env
	return c
}

// answer is what the programs print.
type answer struct{ Grant, Title, Status, Result string }

func (p *program) run(args ...string) (a answer) {
	p.t.Helper()
	c := p.command(p.args[0], append(p.args[1:], args...)...)
	var errors strings.Builder
	c.Stderr = &errors
	out, err := c.Output()
	if err != nil {
		p.t.Fatalf("%v: %v\n%s", args, err, errors.String())
	}
	var object map[string]any
	if err := json.Unmarshal(out, &object); err != nil {
		p.t.Fatalf("%v: %v in %s", args, err, out)
	}
	text := func(name string) string { s, _ := object[name].(string); return s }
	return answer{text("grant"), text("title"), text("status"), text("result")}
}

// credits returns the credits that billing has.
func (p *program) credits() []string {
	files, _ := filepath.Glob(filepath.Join(p.folder, "credit-*.json"))
	return files
}

// killedInCall starts the program, and kills it as soon as billing has the credit, which the program doesn't know
// yet. It reports false if the program ended without a credit.
func (p *program) killedInCall(args ...string) bool {
	p.t.Helper()
	c := p.command(p.args[0], append(p.args[1:], args...)...)
	if err := c.Start(); err != nil {
		p.t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- c.Wait() }()
	for len(p.credits()) == 0 {
		select {
		case err := <-ended:
			if err != nil {
				p.t.Fatalf("%v: %v", args, err)
			}
			return false
		case <-time.After(10 * time.Millisecond):
		}
	}
	if err := c.Process.Kill(); err != nil {
		p.t.Fatal(err)
	}
	<-ended
	return true
}

// loseFirstResponses puts a proxy before the server, which loses the first response to each path with one of these ends.
func (p *program) loseFirstResponses(ends ...string) {
	const variable = "PAWL_SERVER="
	at := slices.IndexFunc(p.env, func(v string) bool { return strings.HasPrefix(v, variable) })
	server, err := url.Parse(strings.TrimPrefix(p.env[at], variable))
	if err != nil {
		p.t.Fatal(err)
	}
	var lost sync.Map
	proxy := httputil.NewSingleHostReverseProxy(server)
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	proxy.ModifyResponse = func(r *http.Response) error {
		end := "/" + path.Base(r.Request.URL.Path)
		if _, before := lost.LoadOrStore(end, true); !before && slices.Contains(ends, end) {
			return errors.New("lost")
		}
		return nil
	}
	front := httptest.NewServer(proxy)
	p.t.Cleanup(front.Close)
	p.env[at] = variable + front.URL
}

func live(t *testing.T, p *program) {
	for _, ticket := range []string{"ticket-42", "unused"} {
		if got := p.run("approve", ticket, "A-1187", "250.00", "10s"); got != (answer{Grant: ticket}) {
			t.Fatalf("approve: got %+v", got)
		}
	}
	p.loseFirstResponses("/tasks", "/confirm")
	if !p.killedInCall("apply", "ticket-42") { // [G3]
		t.Fatal("after lost responses, the program made no call")
	}

	if got := p.run("apply", "ticket-42"); got != (answer{Status: "admitted"}) {
		t.Errorf("the second click: got %+v", got)
	}
	want := answer{Status: "succeeded", Result: "cr_" + strings.TrimPrefix(filepath.Base(p.credits()[0]), "credit-")[:8]}
	if got := p.run("recover"); got != want {
		t.Errorf("recover: got %+v, want %+v", got, want)
	}
	if got := p.run("apply", "unused"); got.Title != "expired" {
		t.Errorf("the other approval: got %+v", got)
	}
	if got := p.run("status", "ticket-42"); got != want {
		t.Errorf("status after the approval expired: got %+v, want %+v", got, want)
	}
	if credits := p.credits(); len(credits) != 1 {
		t.Errorf("billing has %d credits", len(credits))
	}
}
