package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// command returns a pawl process whose data and temporary files are in a directory.
func command(t *testing.T, dir string, args ...string) *exec.Cmd {
	t.Helper()
	c := exec.CommandContext(t.Context(), "pawl", args...)
	c.Env = append(os.Environ(), "XDG_DATA_HOME="+dir, "TMPDIR="+dir, "PAWL_DEV_TOKEN=")
	c.Stderr = &bytes.Buffer{}
	return c
}

func TestDemoPreventsDuplicateCredit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	demo := command(t, dir, "demo")
	out, err := demo.Output()
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, out, demo.Stderr)
	}
	without, with, _ := strings.Cut(string(out), "2. With Pawl")
	if !strings.Contains(without, "Credited: 2 ×") || !strings.Contains(with, "Credited: 1 ×") {
		t.Errorf("the demo doesn't show two credits and then one:\n%s", out)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the demo left %v, %v", left, err)
	}
	checkDemoInManual(t, string(out))
}

// Scripts read the URL and the token by line and column.
func TestServe_DevOutputKeepsItsLayout(t *testing.T) {
	t.Parallel()
	server := command(t, t.TempDir(), "serve", "--dev", "--listen", "127.0.0.1:0")
	var out bytes.Buffer
	stderrReader, stderr := io.Pipe()
	server.Stdout, server.Stderr = &out, stderr
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(20*time.Second, func() { stderrReader.Close() }).Stop()
	linked := false
	for lines := bufio.NewScanner(stderrReader); !linked && lines.Scan(); {
		linked = strings.Contains(lines.Text(), "/console/sign-in?link=")
	}
	_, _, _ = stderrReader.Close(), server.Process.Kill(), server.Wait()
	if !linked || !regexp.MustCompile(`^url    http://\S+\ntoken  \S+\n$`).Match(out.Bytes()) {
		t.Errorf("a link on standard error: %t; standard output:\n%s", linked, &out)
	}
}

// devServer is a running "pawl serve --dev".
type devServer struct {
	*exec.Cmd `json:"-"`
	URL       string
	Token     string
	Console   string
}

func serve(t *testing.T, dir string, flags ...string) *devServer {
	t.Helper()
	s := &devServer{Cmd: command(t, dir,
		append([]string{"serve", "--dev", "--json", "--listen", "127.0.0.1:0"}, flags...)...)}
	out, err := s.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	if err := json.NewDecoder(out).Decode(s); err != nil {
		t.Fatalf("%v: %s", err, s.Stderr)
	}
	return s
}

// call sends a request and decodes the response into v.
func (s *devServer) call(ctx context.Context, method, path, body string, v any) error {
	r, err := http.NewRequestWithContext(ctx, method, s.URL+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+s.Token)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(v)
}

// Each signal stops the server with exit code 0, even during a long poll.
func TestServe_ExitsCleanlyOnSignal(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows can't send signals to another process")
	}
	for _, signal := range []os.Signal{os.Interrupt, syscall.SIGTERM} {
		s := serve(t, t.TempDir())
		var started struct{ Operation struct{ ID string } }
		var ignored any
		grant := `{"id": "ticket-42", "for": {"principal": "dev"}, "intent": {"kind": "k", "details": {}}}`
		if err := s.call(t.Context(), "POST", "/v1/grants", grant, &ignored); err != nil {
			t.Fatal(err)
		}
		if err := s.call(t.Context(), "POST", "/v1/tasks",
			`{"under": {"grant": "ticket-42"}}`, &started); err != nil || started.Operation.ID == "" {
			t.Fatalf("no operation: %v", err)
		}
		sent := make(chan struct{})
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
			WroteRequest: func(httptrace.WroteRequestInfo) { close(sent) },
		})
		var polling sync.WaitGroup
		polling.Go(func() { _ = s.call(ctx, "GET", "/v1/operations/"+started.Operation.ID+"?wait=1m", "", &ignored) })
		<-sent
		if err := s.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		if err := s.Wait(); err != nil {
			t.Errorf("after %v: %v: %s", signal, err, s.Stderr)
		}
		polling.Wait()
	}
}

func TestServe_KeepsTokenAndReportsBusyPort(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first, second := serve(t, dir), serve(t, dir)
	if first.Token == "" || first.Token != second.Token {
		t.Errorf("tokens %q and %q", first.Token, second.Token)
	}
	address := strings.TrimPrefix(first.URL, "http://")
	third := command(t, dir, "serve", "--dev", "--listen", address)
	err := third.Run()
	text := third.Stderr.(*bytes.Buffer).String()
	if third.ProcessState.ExitCode() != 78 || !strings.Contains(text, address) || !strings.Contains(text, "--listen") {
		t.Errorf("%v: %s", err, text)
	}
}

// The command hangs here because it reads from a named pipe.
func TestSecondSignalForcesExit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := dir + "/pipe"
	if err := exec.CommandContext(t.Context(), "mkfifo", "-m", "600", path).Run(); err != nil {
		t.Skipf("this system has no named pipes: %v", err)
	}
	c := command(t, dir, "keys", "list", path)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	pipe, err := os.OpenFile(path, os.O_WRONLY, 0) // waits until the command reads
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	ended := make(chan error, 1)
	go func() { ended <- c.Wait() }()
	for range 200 {
		_ = c.Process.Signal(os.Interrupt)
		select {
		case <-ended:
			if code := c.ProcessState.ExitCode(); code != exitInterrupted &&
				c.ProcessState.String() != "signal: interrupt" {
				t.Errorf("exit code %d: %s", code, c.Stderr)
			}
			return
		case <-time.After(50 * time.Millisecond):
		}
	}
	t.Error("the command doesn't end")
}
