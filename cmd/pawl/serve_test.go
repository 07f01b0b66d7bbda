package main

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/porttest"
)

// A deployment is a directory with a server's configuration, and the server's process once it has started.
type deployment struct {
	*testing.T
	dir       string
	variables []string // added to the environment of each process
	*exec.Cmd
	log <-chan string
	url string
}

// setenv sets a variable for the deployment's later processes. Unlike t.Setenv, it works in a parallel test.
func (d *deployment) setenv(name, value string) {
	d.variables = append(d.variables, name+"="+value)
}

func (d *deployment) write(name, text string) {
	d.Helper()
	if err := os.WriteFile(filepath.Join(d.dir, name), []byte(text), 0o600); err != nil {
		d.Fatal(err)
	}
}

// writeCertificate writes a new certificate, and returns a client that trusts only it and also presents it.
func (d *deployment) writeCertificate() *http.Client {
	d.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		d.Fatal(err)
	}
	template := x509.Certificate{
		SerialNumber: big.NewInt(1),
		NotAfter:     time.Now().Add(time.Hour),
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, &template, &template, &key.PublicKey, key)
	if err != nil {
		d.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		d.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	d.write("tls.crt", string(text))
	d.write("tls.key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	own := []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}}
	transport := &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: roots, Certificates: own},
		ForceAttemptHTTP2: true,
	}
	d.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// start creates the store unless it exists, and starts the server.
func (d *deployment) start() {
	d.Helper()
	path := filepath.Join(d.dir, "pawl.yaml")
	migrate := command(d.T, d.dir, "migrate", "--create", "--config", path)
	migrate.Env = append(migrate.Env, d.variables...)
	if err := migrate.Run(); err != nil && !strings.Contains(fmt.Sprint(migrate.Stderr), "already has a store") {
		d.Fatalf("%v: %s", err, migrate.Stderr)
	}
	d.Cmd = command(d.T, d.dir, "serve", "--config", path)
	d.Env = append(d.Env, d.variables...)
	d.Stderr = nil
	log, err := d.StderrPipe()
	if err != nil {
		d.Fatal(err)
	}
	if err := d.Start(); err != nil {
		d.Fatal(err)
	}
	d.log = readLines(d.T, log)
	d.Cleanup(func() { _ = d.Process.Kill(); _ = d.Wait() }) // before its directory is deleted
	d.url = d.awaitLog("pawl: ready")["url"].(string)
}

// readLines reads a server's log until it ends, because a full pipe would block the server. If a test leaves many lines
// unread, the later ones are dropped.
func readLines(t *testing.T, log io.Reader) <-chan string {
	lines := make(chan string, 10_000)
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	reading.Go(func() {
		defer close(lines)
		for scanner := bufio.NewScanner(log); scanner.Scan(); {
			select {
			case lines <- scanner.Text():
			default:
			}
		}
	})
	return lines
}

// awaitLog waits for a message, and returns its line.
func (d *deployment) awaitLog(message string) map[string]any {
	d.Helper()
	for text := range d.log {
		var line map[string]any
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			d.Fatalf("the log has a line that isn't JSON: %s", text)
		}
		if strings.HasPrefix(line["msg"].(string), message) {
			return line
		}
	}
	d.Fatalf("the log ended without %q", message)
	return nil
}

// signal sends a signal to the server.
func (d *deployment) signal(s os.Signal) {
	d.Helper()
	if runtime.GOOS == "windows" && s != os.Kill {
		d.Skip("Windows has no signals")
	}
	if err := d.Process.Signal(s); err != nil {
		d.Fatal(err)
	}
}

// get returns the status of a response, or 0 if there was none.
func (d *deployment) get(ctx context.Context, client *http.Client, path, token string) int {
	d.Helper()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, d.url+path, nil)
	if err != nil {
		d.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	response, err := client.Do(r)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

const baseConfig = `store: sqlite:pawl.db
listen: 127.0.0.1:0
tls_certificate: tls.crt
tls_key: tls.key
shutdown_delay: 2s
credentials:
  carol: {token_file: carol.token, rights: [audit]}
`

// SIGHUP replaces tokens and certificates. They keep working if another part of the configuration is invalid.
func TestServe_ReloadReplacesTokensAndCertificates(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows can't send signals to another process")
	}
	d := &deployment{T: t, dir: t.TempDir()}
	oldClient := d.writeCertificate()
	d.write("carol.token", "the-first-token-1\n")
	d.write("pawl.yaml", baseConfig)
	d.start()
	want := func(client *http.Client, token string, want int) {
		t.Helper()
		if got := d.get(t.Context(), client, "/v1/operations", token); got != want {
			t.Errorf("the status with %s is %d, want %d", token, got, want)
		}
	}
	want(oldClient, "the-first-token-1", 200)
	want(oldClient, "the-second-token-2", 401)

	newClient := d.writeCertificate()
	d.write("carol.token", "the-second-token-2\n")
	d.signal(syscall.SIGHUP)
	d.awaitLog("pawl: the configuration is reloaded")
	want(oldClient, "the-second-token-2", 200) // its connection stays
	want(newClient, "the-second-token-2", 200)
	want(newClient, "the-first-token-1", 401)
	oldClient.CloseIdleConnections()
	want(oldClient, "the-second-token-2", 0)

	for _, breakConfig := range []func(){
		func() { d.write("pawl.yaml", baseConfig+"  dave: {token_fil: x}") },
		func() { d.write("pawl.yaml", baseConfig+"[") },
		func() { d.write("pawl.yaml", baseConfig); d.write("tls.key", "") },
	} {
		breakConfig()
		d.signal(syscall.SIGHUP)
		d.awaitLog("pawl: the configuration can't be reloaded")
		newClient.CloseIdleConnections()
		want(newClient, "the-second-token-2", 200)
	}
	d.write("pawl.yaml", strings.ReplaceAll(baseConfig, "tls_", "#tls_"))
	d.signal(syscall.SIGHUP)
	if keys := fmt.Sprint(d.awaitLog("pawl: restart the server")["keys"]); keys != "[tls_certificate]" {
		t.Errorf("without TLS, the server must be restarted for %s", keys)
	}
	newClient.CloseIdleConnections()
	want(newClient, "the-second-token-2", 200)

	d.writeCertificate()
	d.write("pawl.yaml", strings.Replace(baseConfig, "2s", "0s", 1))
	d.signal(syscall.SIGHUP)
	if keys := d.awaitLog("pawl: restart the server")["keys"].([]any); len(keys) != 1 || keys[0] != "shutdown_delay" {
		t.Errorf("the server must be restarted for %v", keys)
	}
}

// The server first fails its readiness check while it still serves. It then flushes its traces and exits with 0.
func TestServe_ShutsDownGracefully(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows can't send signals to another process")
	}
	var traces atomic.Int64
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/traces" {
			traces.Add(1)
		}
	}))
	defer collector.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "team=a,malformed")
	d := &deployment{T: t, dir: t.TempDir()}
	client := d.writeCertificate()
	d.write("carol.token", "the-first-token-1")
	d.write("pawl.yaml", baseConfig+"tls_client_ca: tls.crt\nmonitoring_listen: "+porttest.Reserve(t)+"\n")
	ready := func(want int) {
		t.Helper()
		c := command(t, d.dir, "check", "--ready", "--config", filepath.Join(d.dir, "pawl.yaml"))
		if _ = c.Run(); c.ProcessState.ExitCode() != want {
			t.Errorf("check --ready ends with %v, want %d: %s", c.ProcessState, want, c.Stderr)
		}
	}
	ready(4)
	d.start()
	ready(0)
	if got := d.get(t.Context(), client, "/readyz", ""); got != 200 {
		t.Errorf("the status is %d", got)
	}
	other := client.Transport.(*http.Transport).Clone()
	other.TLSClientConfig.Certificates = nil
	if got := d.get(t.Context(), &http.Client{Transport: other}, "/readyz", ""); got != 0 {
		t.Errorf("a client without a certificate gets the status %d", got)
	}
	d.signal(syscall.SIGTERM)
	status := 200
	for status == 200 {
		status = d.get(t.Context(), client, "/readyz", "")
	}
	if status != 503 {
		t.Errorf("the server isn't red before it stops: %d", status)
	}
	if got := d.get(t.Context(), client, "/v1/operations", "the-first-token-1"); got != 200 {
		t.Errorf("a red server doesn't answer: %d", got)
	}
	ready(4)
	d.awaitLog("pawl: stopping")
	if err := d.Wait(); err != nil {
		t.Errorf("after SIGTERM: %v", err)
	}
	if traces.Load() == 0 {
		t.Error("the collector got no traces")
	}
}

// A command explains what is wrong with its token, and how to trust a private certificate authority.
func TestServe_ClientExplainsSetupErrors(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("this system may not read SSL_CERT_FILE")
	}
	d := &deployment{T: t, dir: t.TempDir()}
	d.writeCertificate()
	d.write("carol.token", "the-first-token-1")
	d.write("pawl.yaml", baseConfig)
	d.start()
	var running sync.WaitGroup // each command retries for ten seconds
	defer running.Wait()
	for _, c := range []struct{ authority, token, want string }{
		{"tls.crt", "\ufeffthe-first-token-1\r\n", "^$"},
		{"tls.crt", `"the-first-token-1"`, "PAWL_TOKEN has a quote"},
		{"tls.crt", "the-first\n-token-1", "wrapped"},
		{"", "the-first-token-1", "set SSL_CERT_FILE"},
		{"tls.crt\r", "the-first-token-1", "SSL_CERT_FILE can't be used.*a carriage return"},
	} {
		list := command(t, d.dir, "operations", "--server", d.url)
		list.Dir, list.Env = d.dir, append(list.Env, "SSL_CERT_FILE="+c.authority, "PAWL_TOKEN="+c.token)
		running.Go(func() {
			if _ = list.Run(); !regexp.MustCompile(c.want).MatchString(fmt.Sprint(list.Stderr)) {
				t.Errorf("%q: %s", c, list.Stderr)
			}
		})
	}
}
