package sdk

import (
	"bufio"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/pawl-go/pawl/internal/keyset"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// A rotation is a server that accepts short-lived JWTs, and the file in which one of them is always current.
type rotation struct {
	*testing.T
	*server
	project, file string
	signer        jose.Signer
}

func newRotation(t *testing.T, s tools) *rotation {
	kinds := map[string]kindConfig{
		"python.job": {}, "node.job": {}, "command.run": {}, "deploy": {rule: "none"}, "mcp.call": {rule: "free: true"},
	}
	r := &rotation{T: t, project: s.newProject(t), file: filepath.Join(t.TempDir(), "token")}
	r.server = must.Value(configureServer(releasedtest.BuildCurrent(t), t.TempDir(), "sqlite:pawl.db", kinds))
	key := jose.JSONWebKey{Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
	r.signer = must.Value(jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, nil))
	keys := must.Value(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}}))
	must.Succeed(t, os.WriteFile(filepath.Join(r.dir, "cluster.json"), keys, 0o600))
	config := filepath.Join(r.dir, "pawl.yaml")
	const provider = "identity_providers: {cluster: {audience: pawl, keys: cluster.json, scopes: sub, " +
		allIssuers +
		"rights: {worker: [execute, on_behalf, evidence, audit]}}}\n"
	must.Succeed(t, os.WriteFile(config, []byte(read(t, config)+provider), 0o600))
	s.run(t, r.dir, nil, r.binary, "migrate", "--create", "--store", "sqlite:pawl.db")
	must.Succeed(t, r.start())
	t.Cleanup(r.kill)
	return r
}

// rotate replaces the token each second until the test ends. The server accepts each token for eight seconds.
func (r *rotation) rotate() {
	replace := func() {
		expiry := time.Now().Add(8*time.Second - keyset.ClockLeeway)
		claims := map[string]any{"iss": "cluster", "aud": "pawl", "sub": "worker", "exp": expiry.Unix()}
		token := must.Value(jwt.Signed(r.signer).Claims(claims).Serialize())
		must.Succeed(r, os.WriteFile(r.file+".new", []byte(token+"\n"), 0o600))
		must.Succeed(r, os.Rename(r.file+".new", r.file))
	}
	replace()
	var rotating sync.WaitGroup
	r.Cleanup(rotating.Wait)
	rotating.Go(func() {
		for {
			select {
			case <-r.Context().Done():
				return
			case <-time.After(time.Second):
				replace()
			}
		}
	})
}

// awaitExpiry returns when the server rejects the token that is current now.
func (r *rotation) awaitExpiry() {
	request := must.Value(http.NewRequestWithContext(r.Context(), http.MethodGet, r.url()+"/v1/operations", nil))
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(read(r.T, r.file)))
	for status := 0; status != http.StatusUnauthorized; time.Sleep(250 * time.Millisecond) {
		response := must.Value(http.DefaultClient.Do(request))
		must.Succeed(r, response.Body.Close())
		status = response.StatusCode
	}
}

// A rotatingClient is a process that has only PAWL_TOKEN_FILE.
type rotatingClient struct {
	*exec.Cmd
	t      *testing.T
	input  io.WriteCloser
	output *bufio.Scanner // standard output and standard error
}

func (r *rotation) startClient(args ...string) rotatingClient {
	c := rotatingClient{Cmd: exec.CommandContext(r.Context(), args[0], args[1:]...), t: r.T}
	c.Dir = r.project
	c.Env = []string{"PAWL_SERVER=" + r.url(), "PAWL_TOKEN_FILE=" + r.file, "HOME=" + r.TempDir()}
	c.input = must.Value(c.StdinPipe())
	c.output = bufio.NewScanner(must.Value(c.StdoutPipe()))
	c.Stderr = c.Stdout
	must.Succeed(r, c.Start())
	timeout := time.AfterFunc(3*time.Minute, func() { _ = c.Process.Kill() })
	r.Cleanup(func() {
		timeout.Stop()
		_ = c.Wait() // the test's context has killed it
	})
	return c
}

func (c rotatingClient) await(text string) {
	c.t.Helper()
	var lines []string
	for c.output.Scan() {
		if lines = append(lines, c.output.Text()); strings.Contains(c.output.Text(), text) {
			return
		}
	}
	c.t.Fatalf("%q ended without printing %q:\n%s", c.Args, text, strings.Join(lines, "\n"))
}

func (c rotatingClient) send(line string) { must.Value(fmt.Fprintln(c.input, line)) }

func (c rotatingClient) wantSuccess() {
	c.t.Helper()
	must.Succeed(c.t, c.input.Close())
	var lines []string
	for c.output.Scan() {
		lines = append(lines, c.output.Text())
	}
	if err := c.Wait(); err != nil {
		c.t.Errorf("%q: %v\n%s", c.Args, err, strings.Join(lines, "\n"))
	}
}

func TestClientsOutliveTheirTokens(t *testing.T) {
	t.Parallel()
	s := requireTools(t)
	r := newRotation(t, s)
	r.rotate()
	run := []string{r.binary, "run", "--for", "alice", "--timeout", "4m"}
	workers := []rotatingClient{
		r.startClient(s.python, "token_file.py", "work"), r.startClient(s.node, "token_file.mjs", "work"),
	}
	const script = "echo ready; read _"
	deploy := r.startClient(append(run, "--key", "k", "--details", "{}", "--kind", "deploy",
		"--", "/bin/sh", "-c", script)...)
	asking := r.startClient(append(run, "--ask", "--grant", "command.run", "--", "/bin/echo", "performed")...)
	proxy := r.startClient(r.binary, "mcp", "--name", "billing", "--", s.python, "token_file.py", "mcp")
	proxy.send(`{"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": {"protocolVersion": "2025-06-18", ` +
		`"capabilities": {}, "clientInfo": {"name": "agent", "version": "1"}}}`)
	proxy.await("protocolVersion")
	proxy.send(`{"jsonrpc": "2.0", "method": "notifications/initialized"}`)
	asking.await("waiting for approval")
	for _, c := range append(workers, deploy) {
		c.await("ready")
	}

	r.awaitExpiry()
	r.awaitExpiry()

	pawl := func(token, script string) string {
		env := []string{"PATH=" + filepath.Dir(r.binary), "PAWL_SERVER=" + r.url(), "PAWL_TOKEN=" + token}
		return s.run(t, r.project, env, "/bin/sh", "-c", script)
	}
	pawl(appToken, `for id in python.job node.job; do pawl ask $id --for alice --kind $id --details {}; done; true`)
	for _, id := range []string{"python.job", "node.job", "command.run"} {
		var review struct{ Seen string }
		shown := pawl(adminToken, "pawl approvals --json --by bob --role lead "+id)
		must.Succeed(t, json.Unmarshal([]byte(shown), &review))
		pawl(adminToken, "pawl approve --by bob --role lead --seen "+review.Seen+" "+id)
	}
	deploy.send("")
	proxy.send(`{"jsonrpc": "2.0", "id": 2, "method": "tools/call", "params": {"name": "refund", "arguments": {}}}`)
	for _, c := range append(workers, asking, proxy) {
		c.await("performed")
	}
	for _, c := range append(workers, asking, proxy, deploy) {
		c.wantSuccess()
	}
	if list := pawl(adminToken, "pawl operations --status succeeded"); strings.Count(list, "succeeded") != 5 {
		t.Errorf("want five recorded successes:\n%s", list)
	}
}

func TestPackagesReadTheTokenFile(t *testing.T) {
	t.Parallel()
	s := requireTools(t)
	r := newRotation(t, s)
	env := []string{"PAWL_SERVER=" + r.url(), "PAWL_TOKEN_FILE=" + r.file, "GOOD_TOKEN=" + appToken}
	s.run(t, r.project, env, s.python, "token_file.py", "check")
	s.run(t, r.project, env, s.node, "token_file.mjs", "check")
}
